// Installs the pinned version of pnpm in .toolchain, verified against the integrity hashes of the lock file. No install
// scripts run.
import { copyFileSync, existsSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { delimiter, join } from "node:path";
import { lastLines, runQuietly } from "./process.ts";
import { SetupStop, log } from "./report.ts";

const BIN = ".toolchain/node_modules/.bin";

/** Makes .toolchain/node_modules match the lock file. */
export async function ensurePnpm(root: string): Promise<void> {
  const source = join(root, "deploy/setup/toolchain");
  const home = join(root, ".toolchain");
  const lock = join(source, "package-lock.json");
  const stamp = join(home, "node_modules/.quorate-stamp");
  if (existsSync(stamp) && readFileSync(stamp).equals(readFileSync(lock))) return;
  log("fetching pnpm into .toolchain");
  for (const file of ["package.json", "package-lock.json"])
    copyFileSync(join(source, file), join(home, file));
  const args = [
    "ci",
    // This is needed when npm runs the set-up as part of a global install.
    "--no-global",
    "--ignore-scripts",
    "--no-audit",
    "--no-fund",
    // The checkout's .npmrc would hide why it fails.
    "--loglevel=warn",
  ];
  const result = await runQuietly("npm", args, { cwd: home });
  if (result.exitCode !== 0) {
    throw new SetupStop(
      `npm could not fetch pnpm (exit ${result.exitCode}):\n${lastLines(result.output)}`,
      "Is the npm registry reachable from here? `npm ping --loglevel=notice` tells.",
    );
  }
  // The command that npm links is a placeholder, which pnpm's install script would replace with the native binary.
  const link = join(root, BIN, "pnpm");
  rmSync(link, { force: true });
  symlinkSync(`../@pnpm/exe.${process.platform}-${process.arch}/pnpm`, link);
  if (!existsSync(link)) throw new SetupStop(`there is no pnpm for ${process.platform} on ${process.arch}.`);
  copyFileSync(lock, stamp);
}

/** The environment for all tools, with the checkout's own first in PATH and telemetry disabled. */
export function toolchainEnvironment(root: string): NodeJS.ProcessEnv {
  const ours = [join(root, BIN), join(root, "node_modules/.bin")];
  // Debian puts nats-server and corosync in /usr/sbin, which only root has in PATH.
  const path = [...ours, process.env["PATH"] ?? "", "/usr/sbin", "/sbin"].join(delimiter);
  return {
    ...process.env,
    PATH: path,
    DO_NOT_TRACK: "1",
    TURBO_TELEMETRY_DISABLED: "1",
    TURBO_NO_UPDATE_NOTIFIER: "1",
  };
}
