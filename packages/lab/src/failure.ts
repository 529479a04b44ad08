import { closeSync, globSync, openSync, readSync, statSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { hostDir } from "./host.ts";
import type { Lab } from "./lab.ts";
import { orNull } from "./or-null.ts";

/** The exit code after Ctrl-C. */
export const INTERRUPTED = 130;

/** Prints an error as `quorate` does, and returns the exit code. */
export function reportFailure(error: unknown): number {
  if (error instanceof QuorateError) {
    process.stderr.write(`quorate-lab: ${error.message}\n  ${error.hint}\n`);
    return error.exitCode;
  }
  process.stderr.write(
    `quorate-lab: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}\n`,
  );
  return 1;
}

const TAIL_BYTES = 2500;

/** Returns the tail of every host's logs, for reporting a failure before the lab is taken down. */
export function hostLogTails(lab: Lab): string {
  const record = lab.record();
  return record.hosts
    .flatMap((host) => {
      const directory = hostDir(record, host.id);
      const logs = globSync(["log/*.log", "log/guests/*.log", "log/libvirt/**/*.log", "state/log/*.log"], {
        cwd: directory,
      }).sort();
      return logs.map((path) => `--- ${host.name} ${path}\n${tail(join(directory, path))}`);
    })
    .join("\n");
}

function tail(path: string): string {
  const read = () => readPart(path, Math.max(0, statSync(path).size - TAIL_BYTES), TAIL_BYTES).toString();
  return orNull(read) ?? "(no log)";
}

/** Reads at most `maxBytes` of a file, starting at `offset`. */
export function readPart(path: string, offset: number, maxBytes: number): Buffer {
  const file = openSync(path, "r");
  try {
    const bytes = Buffer.alloc(maxBytes);
    return bytes.subarray(0, readSync(file, bytes, 0, maxBytes, offset));
  } finally {
    closeSync(file);
  }
}
