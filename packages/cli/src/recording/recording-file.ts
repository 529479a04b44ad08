import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { QuorateError } from "@quorate/contracts";
import {
  VM_CORES,
  QUORATE_VERSION,
  RECORDED_SERVICES,
  RECORDING_FORMAT,
  type RecordingOrigin,
  decodeTagged,
  sealRecording,
  writeFileDurablySync,
} from "@quorate/runtime";
import { z } from "zod";

/**
 * A recording is gzipped JSON lines. It starts with a header. The lines of each service that answered follow unchanged
 * (`service`, then `segment` and `step`, then `end`). The last line is a digest of all lines before it.
 */
const MissingSchema = z.object({ node: z.int(), service: z.string(), why: z.string() });
const HeaderSchema = z.object({
  kind: z.literal("recording"),
  format: z.int(),
  version: z.string(),
  cluster: z.string(),
  recordedAt: z.string(),
  /** The services that did not answer, with the reasons. */
  missing: z.array(MissingSchema),
});
export type Missing = z.infer<typeof MissingSchema>;
export type RecordingHeader = z.infer<typeof HeaderSchema>;

const LineSchema = z.discriminatedUnion("kind", [
  z.object({
    kind: z.literal("service"),
    format: z.int(),
    version: z.string(),
    build: z.string(),
    service: z.enum(RECORDED_SERVICES),
    core: z.enum(VM_CORES).optional(),
    node: z.int(),
    recordedAt: z.string(),
  }),
  z.object({ kind: z.literal("segment"), state: z.unknown() }),
  z.object({ kind: z.literal("step"), input: z.unknown(), decided: z.unknown() }),
  z.object({ kind: z.literal("end"), steps: z.int(), decisions: z.string(), state: z.unknown() }),
]);
const SealSchema = z.object({ kind: z.literal("seal"), lines: z.int(), sha256: z.string() });

type Line = z.infer<typeof LineSchema>;
type Of<Kind extends Line["kind"]> = Extract<Line, { kind: Kind }>;

export interface RecordedSegment {
  state: unknown;
  steps: { input: unknown; decided: unknown }[];
}

export interface ServiceRecording {
  head: Of<"service">;
  segments: RecordedSegment[];
  end: Of<"end">;
}

export interface Recording {
  header: RecordingHeader;
  services: ServiceRecording[];
}

function invalid(path: string, what: string, hint: string): QuorateError {
  return new QuorateError("RECORDING_INVALID", `${path}: ${what}`, hint);
}

const RETRY_HINT = "If it was copied, copy it again. Else make a new one: quorate record";

/** Builds a recording file from the services' gzipped dumps. Throws if a dump is damaged. */
export function recordingBytes(origin: RecordingOrigin, parts: Uint8Array[]): Uint8Array {
  return sealRecording(
    origin,
    parts.map((part) => gunzipSync(part).toString("utf8")),
  );
}

export function writeRecording(path: string, bytes: Uint8Array): void {
  writeFileDurablySync(path, bytes, { mode: 0o600 });
}

/**
 * Reads and validates a recording. `force` also accepts one from another version of Quorate. Throws QuorateError
 * RECORDING_INVALID, with the line number where there is one.
 */
export function readRecording(path: string, force: boolean): Recording {
  const lines = sealedLines(path, inflate(path));
  const header = parseLine(path, lines[0] ?? "", 1, HeaderSchema);
  checkVersion(path, "line 1", header, force);
  const services: ServiceRecording[] = [];
  let open: { head: Of<"service">; segments: RecordedSegment[] } | null = null;
  for (const [index, text] of lines.slice(1).entries()) {
    const number = index + 2;
    const line: Line = parseLine(path, text, number, LineSchema);
    const out = (what: string) => invalid(path, `line ${number}: ${what}`, RETRY_HINT);
    switch (line.kind) {
      case "service":
        if (open !== null) throw out("a service begins before the last one has ended");
        // During an upgrade, a service may run another version than the command that wrote the header.
        checkVersion(path, `line ${number} (${line.service} of node ${line.node})`, line, force);
        open = { head: line, segments: [] };
        break;
      case "segment":
        if (open === null) throw out("a segment outside of a service");
        open.segments.push({ state: line.state, steps: [] });
        break;
      case "step": {
        const segment = open?.segments.at(-1);
        if (segment === undefined) throw out("a step outside of a segment");
        segment.steps.push({ input: line.input, decided: line.decided });
        break;
      }
      case "end":
        if (open === null) throw out("an end without its service");
        services.push({ ...open, end: line });
        open = null;
        break;
    }
  }
  if (open !== null) throw invalid(path, `line ${lines.length}: the last service has no end.`, RETRY_HINT);
  return { header, services };
}

function inflate(path: string): string {
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    throw invalid(
      path,
      `cannot be read: ${(error as Error).message}.`,
      "Name a file that `quorate record` wrote.",
    );
  }
  try {
    return gunzipSync(bytes).toString("utf8");
  } catch (error) {
    const what = bytes[0] === 0x1f && bytes[1] === 0x8b ? "damaged or cut off" : "not a recording (not gzip)";
    throw invalid(path, `is ${what}: ${(error as Error).message}.`, RETRY_HINT);
  }
}

/** Verifies the digest on the last line, and returns the lines before it. */
function sealedLines(path: string, text: string): string[] {
  const lines = text.split("\n");
  if (lines.pop() !== "") throw invalid(path, `line ${lines.length + 1} ends in the middle.`, RETRY_HINT);
  const seal = parseLine(path, lines.pop() ?? "", lines.length + 1, SealSchema);
  const body = `${lines.join("\n")}\n`;
  if (seal.lines !== lines.length || createHash("sha256").update(body).digest("hex") !== seal.sha256) {
    throw invalid(
      path,
      `the ${lines.length} lines do not match the digest on line ${lines.length + 1}.`,
      RETRY_HINT,
    );
  }
  return lines;
}

function parseLine<Schema extends z.ZodType>(
  path: string,
  text: string,
  number: number,
  schema: Schema,
): z.output<Schema> {
  let value: unknown;
  try {
    value = decodeTagged(text);
  } catch (error) {
    throw invalid(path, `line ${number}: ${(error as Error).message}.`, RETRY_HINT);
  }
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  const issue = parsed.error.issues[0];
  throw invalid(
    path,
    `line ${number}: ${issue?.path.join(".") ?? ""}: ${issue?.message ?? "not understood"}.`,
    RETRY_HINT,
  );
}

function checkVersion(
  path: string,
  place: string,
  { format, version }: Pick<RecordingHeader, "format" | "version">,
  force: boolean,
): void {
  const remedy = `Replay it with version ${version}. If its nodes run different versions, run \`quorate record\` on each.`;
  if (format !== RECORDING_FORMAT) {
    throw invalid(
      path,
      `${place}: version ${version} recorded it in format ${format}; this version reads only format ${RECORDING_FORMAT}.`,
      remedy,
    );
  }
  if (version !== QUORATE_VERSION && !force) {
    throw invalid(
      path,
      `${place}: version ${version} recorded it, this is ${QUORATE_VERSION}, which may decide differently.`,
      `${remedy} Or add --force to see what this version would have decided.`,
    );
  }
}
