import { createHash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import type { Program } from "./programs.ts";

/** The environment variable in which the supervisor records the build digest of each process that it starts. */
export const BUILD_VARIABLE = "QUORATE_BUILD";

/** Returns a digest of everything the program would be started from now, or "" if a part of it cannot be read. */
export function buildOf({ prefix, command, args, environment, content }: Program): string {
  try {
    const { size, mtimeMs } = statSync(command);
    const hash = createHash("sha256").update(
      JSON.stringify([prefix, command, size, mtimeMs, args, environment]),
    );
    for (const part of content()) hash.update(part);
    return hash.digest("hex").slice(0, 16);
  } catch {
    return "";
  }
}

/** Whether the running process differs from what would be started now. */
export function isOutdated(program: Program, pid: number): boolean {
  const build = buildOf(program);
  return build !== "" && buildOfRunning(pid) !== build;
}

/** Returns null if the process has just exited. */
function buildOfRunning(pid: number): string | null {
  try {
    const variables = readFileSync(`/proc/${pid}/environ`, "utf8").split("\0");
    const found = variables.find((variable) => variable.startsWith(`${BUILD_VARIABLE}=`));
    return found?.slice(BUILD_VARIABLE.length + 1) ?? null;
  } catch {
    return null;
  }
}
