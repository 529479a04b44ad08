import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { QuorateError } from "@quorate/contracts";
import { z } from "zod";
import { writeFileDurablySync } from "./durable-file.ts";

/**
 * Files in the run directory that other programs read too. They are plain JSON, with a digest of the content as an
 * extra member that other readers can ignore. A file without a digest was written by another program, and is trusted.
 */
const WithDigestSchema = z.looseObject({ digest: z.string().optional() });

function digestOf(content: unknown): string {
  return hash("sha256", JSON.stringify(content));
}

/** Replaces the file atomically, unless it already has this content. Throws QuorateError DISK_FULL. */
export function writeRunFileSync(path: string, content: object, mode: number): void {
  const text = `${JSON.stringify({ ...content, digest: digestOf(content) }, null, 2)}\n`;
  try {
    if (readFileSync(path, "utf8") === text) return;
  } catch {
    // The file is missing or unreadable, so it is written.
  }
  writeFileDurablySync(path, text, { mode });
}

/**
 * Throws QuorateError BUS_UNREACHABLE (missing file), STATE_TORN, STATE_CORRUPT or MESSAGE_INVALID (schema mismatch).
 */
export function readRunFile<Schema extends z.ZodType>(path: string, schema: Schema): z.output<Schema> {
  const again = "Restart the node, which writes it again. While the node runs, that happens automatically.";
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    throw new QuorateError(
      "BUS_UNREACHABLE",
      `Cannot read ${path}: ${(error as Error).message}.`,
      "Start the node (systemctl start quorate), or name its run directory with --run-dir. If there is no cluster yet: quorate up HOST1 HOST2 HOST3",
      { cause: error },
    );
  }
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new QuorateError("STATE_TORN", `${path} is incomplete: ${(error as Error).message}.`, again);
  }
  const stamped = WithDigestSchema.safeParse(value);
  if (stamped.success && stamped.data.digest !== undefined) {
    const { digest, ...content } = stamped.data;
    if (digestOf(content) !== digest) {
      throw new QuorateError("STATE_CORRUPT", `${path} is damaged: its checksum is wrong.`, again);
    }
  }
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  const what = parsed.error.issues[0]?.message ?? "?";
  throw new QuorateError("MESSAGE_INVALID", `${path} has an unexpected format: ${what}.`, again);
}
