import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import type { Processor } from "@quorate/contracts";

/** The fields of /proc/cpuinfo that name a processor's design, on x86 and on ARM. */
const MODEL_FIELDS = ["vendor_id", "cpu family", "model", "CPU implementer", "CPU architecture", "CPU part"];

/**
 * Describes this host's CPU. Its `name` is compared with that from other hosts, which may run 1.1.0, so the format must not change.
 */
export async function hostProcessor(file = "/proc/cpuinfo"): Promise<Processor> {
  const text = await readFile(file, "utf8").catch(() => "");
  const valueOf = (name: string) => new RegExp(`^${name}\\s*: (.*)$`, "m").exec(text)?.[1]?.trim();
  const title = valueOf("model name") ?? valueOf("CPU part") ?? "unknown";
  const flags = (valueOf("flags") ?? valueOf("Features") ?? "").split(" ").sort().join(" ");
  const name = `${title}, features ${createHash("sha256").update(flags).digest("hex").slice(0, 8)}`;
  const model = MODEL_FIELDS.flatMap((field) => valueOf(field) ?? []).join(" ");
  return model === "" || flags === "" ? { name } : { name, model, flags };
}
