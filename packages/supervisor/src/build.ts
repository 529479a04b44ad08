import { createHash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import type { Program } from "./programs.ts";

/** The environment variable in which the supervisor records the build digest of each process that it starts. */
export const BUILD_VARIABLE = "QUORATE_BUILD";

/** Returns a digest of everything the program would be started from now, or "" if a part of it cannot be read. */
export function buildOf({ command, args, environment, content }: Program): string {
  try {
    const { size, mtimeMs } = statSync(command);
    const hash = createHash("sha256").update(JSON.stringify([command, size, mtimeMs, args, environment]));
    for (const part of content()) hash.update(part);
    return hash.digest("hex").slice(0, 16);
  } catch {
    return "";
  }
}

/** Whether the running process differs from what would be started now. */
export function isOutdated(program: Program, pid: number): boolean {
  const build = buildOf(program);
  if (build === "") return false;
  const known = buildOfRunning(pid);
  if (known !== null) return known !== build;
  // An older supervisor set no digest. Its services are outdated for certain; for nats-server the executable is
  // compared.
  return program.hasSuccessors || !isSameFile(`/proc/${pid}/exe`, program.command);
}

function buildOfRunning(pid: number): string | null {
  try {
    const variables = readFileSync(`/proc/${pid}/environ`, "utf8").split("\0");
    const found = variables.find((variable) => variable.startsWith(`${BUILD_VARIABLE}=`));
    return found?.slice(BUILD_VARIABLE.length + 1) ?? null;
  } catch {
    return null;
  }
}

function isSameFile(left: string, right: string): boolean {
  try {
    const [one, other] = [statSync(left), statSync(right)];
    return one.dev === other.dev && one.ino === other.ino;
  } catch {
    return true;
  }
}
