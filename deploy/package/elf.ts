// Reads what a program needs from its file, because one for another architecture cannot be run.
import { readFileSync } from "node:fs";

/** Maps Debian's architecture names to Node's. */
export const ARCHITECTURES = { amd64: "x64", arm64: "arm64" } as const;
export type Architecture = keyof typeof ARCHITECTURES;

export const OWN_ARCHITECTURE: Architecture = process.arch === "arm64" ? "arm64" : "amd64";

/** Enterprise Linux 9 has glibc 2.34, the oldest that Quorate supports. */
export const GLIBC_MINOR = 34;

const MACHINES: Record<number, Architecture> = { 62: "amd64", 183: "arm64" };

/** Throws unless the program runs on all supported hosts of this architecture. */
export function requireRunsOn(file: string, architecture: Architecture): void {
  const bytes = readFileSync(file);
  const found = bytes.toString("latin1", 0, 4) === "\x7fELF" ? MACHINES[bytes.readUInt16LE(18)] : undefined;
  if (found === undefined) throw new Error(`${file} is not a Linux program for amd64 or arm64. Supply one.`);
  if (found !== architecture) {
    throw new Error(
      `${file} is for ${found}, not ${architecture}. Supply one for ${architecture}, or build only ${found}.`,
    );
  }
  const minors = [...bytes.toString("latin1").matchAll(/\0GLIBC_2\.(\d+)/g)].map(([, minor]) =>
    Number(minor),
  );
  if (Math.max(...minors) > GLIBC_MINOR) {
    throw new Error(
      `${file} needs glibc 2.${Math.max(...minors)}, and EL 9 has 2.${GLIBC_MINOR}. Supply an official release.`,
    );
  }
}
