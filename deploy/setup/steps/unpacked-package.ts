// Unpacks Debian packages into this checkout without installing them, so the system stays unchanged.
import { mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { lastLines, runQuietly } from "./process.ts";
import { SetupStop } from "./report.ts";

/** Empties `directory`, downloads the package and extracts its files into `directory`/unpacked. */
export async function unpackPackage(
  name: string,
  directory: string,
  aptOptions: readonly string[] = [],
): Promise<void> {
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  // The download runs as the current user, because apt's sandbox user cannot write here. apt verifies the file against
  // the signed lists.
  await orStop("apt-get", ["-o", "APT::Sandbox::User=root", ...aptOptions, "download", name], directory);
  const [file = ""] = readdirSync(directory).filter((entry) => entry.endsWith(".deb"));
  await orStop("dpkg-deb", ["--extract", file, "unpacked"], directory);
  rmSync(join(directory, file));
}

async function orStop(command: string, args: readonly string[], cwd: string): Promise<void> {
  const result = await runQuietly(command, args, { cwd });
  if (result.exitCode !== 0) {
    throw new SetupStop(
      `${command} could not fetch and unpack a package (exit ${result.exitCode}):\n${lastLines(result.output)}`,
      "Are Debian's package lists here and its mirror reachable? As root: apt-get update",
    );
  }
}
