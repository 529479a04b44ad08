/** An incident bundle: one gzipped JSON file, for a support engineer who has no access to the cluster. */
import { readFileSync } from "node:fs";
import { gunzipSync, gzipSync } from "node:zlib";
import { DecisionSchema, NodeIdSchema, QuorateError } from "@quorate/contracts";
import { QUORATE_VERSION, writeFileDurablySync } from "@quorate/runtime";
import { z } from "zod";

const FORMAT = 1;
/** This guards against a gzip bomb. The busiest half hour of fifty hosts takes a tenth of it. */
const DECOMPRESSED_BYTES_MAXIMUM = 512 * 1024 * 1024;

const HostSchema = z.object({
  node: NodeIdSchema,
  /** The host's Quorate version. Null if it did not report one. */
  version: z.string().nullable(),
  /** Why the host could not be queried. Null if it answered. */
  problem: z.string().nullable(),
  /** The timestamps are converted to the clock of the host that wrote the bundle. */
  decisions: z.array(DecisionSchema),
});

const BundleSchema = z.object({
  kind: z.literal("incident"),
  format: z.literal(FORMAT),
  /** The Quorate version that wrote the bundle. */
  version: z.string(),
  cluster: z.string(),
  madeAtMs: z.int(),
  madeBy: NodeIdSchema,
  /** The time of the decision that the bundle is about. */
  atMs: z.int(),
  /** The configuration in force when the bundle was written. It contains no secrets. Null if it could not be read. */
  configuration: z.string().nullable(),
  hosts: z.array(HostSchema),
});
export type Bundle = z.infer<typeof BundleSchema>;

export function writeBundle(path: string, content: Omit<Bundle, "kind" | "format" | "version">): number {
  // Parsing strips the extra fields that the local journal's rows have and the peers' rows lack.
  const bundle = BundleSchema.parse({
    kind: "incident",
    format: FORMAT,
    version: QUORATE_VERSION,
    ...content,
  });
  const bytes = gzipSync(`${JSON.stringify(bundle)}\n`);
  // The file is private because it contains the names and addresses of hosts and VMs.
  writeFileDurablySync(path, bytes, { mode: 0o600 });
  return bytes.length;
}

/** Throws QuorateError BUNDLE_INVALID. */
export function readBundle(path: string): Bundle {
  const content = decompress(path);
  const parsed = BundleSchema.safeParse(content);
  if (parsed.success) return parsed.data;
  const head = z
    .object({ kind: z.literal("incident"), format: z.int(), version: z.string() })
    .safeParse(content);
  if (head.success && head.data.format !== FORMAT) {
    const hint = `Use version ${head.data.version} of Quorate, which wrote it.`;
    throw invalid(path, `has format ${head.data.format}; this version reads ${FORMAT}`, hint);
  }
  const [issue] = parsed.error.issues;
  throw invalid(path, `is not an incident file: ${issue?.path.join(".")}: ${issue?.message}`);
}

function decompress(path: string): unknown {
  try {
    return JSON.parse(
      gunzipSync(readFileSync(path), { maxOutputLength: DECOMPRESSED_BYTES_MAXIMUM }).toString("utf8"),
    );
  } catch (error) {
    throw invalid(path, `cannot be read: ${(error as Error).message}`);
  }
}

function invalid(path: string, what: string, hint = DEFAULT_HINT): QuorateError {
  return new QuorateError("BUNDLE_INVALID", `${path} ${what}.`, hint);
}

const DEFAULT_HINT =
  "Name a file that `quorate incident --bundle FILE` wrote. If it was copied, copy it again: it may be damaged.";
