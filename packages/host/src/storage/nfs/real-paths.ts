/** Resolves the symbolic links to images that a running VM has opened since its start, such as a snapshot's overlay. */
import { posix } from "node:path";
import { QuorateError } from "@quorate/contracts";
import type { StorageMark } from "../storage-kind.ts";
import { exportOf } from "./exports.ts";
import type { HostShell } from "./host-shell.ts";

/** The record must follow a snapshot even while the host's mount hangs. */
const TIMEOUT_MS = 2_000;

/** Maps those of the paths that only seem to be on an export to their real ones. */
export async function realPaths(
  shell: HostShell,
  marks: readonly StorageMark[],
  paths: readonly string[],
): Promise<Map<string, string>> {
  const onExports = paths.filter((path) => exportOf(marks, path) !== undefined);
  if (onExports.length === 0) return new Map();
  const output = await shell.run("survey", onExports, TIMEOUT_MS).catch((error: unknown) => {
    if (error instanceof QuorateError) return "";
    throw error;
  });
  const resolved = output.split("\0");
  return new Map(
    onExports.flatMap((path, index) => {
      const real = resolved[index] ?? "";
      return real === "" || real === posix.normalize(path) ? [] : [[path, real]];
    }),
  );
}
