// Provides promtool, which checks Prometheus alert rules. It is extracted from Debian's package, because installing
// that would add a Prometheus server.
import { existsSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { aptUpdate } from "./debian.ts";
import { stdoutOf } from "./process.ts";
import { log } from "./report.ts";
import { unpackPackage } from "./unpacked-package.ts";

/** Fetches .toolchain/promtool if it is missing. */
export async function ensurePromtool(root: string): Promise<void> {
  const target = join(root, ".toolchain/promtool");
  if (existsSync(target)) {
    return;
  }
  log("fetching Debian's promtool into .toolchain (unpacked, not installed)");
  const isKnown = () => /^Package: prometheus$/m.test(stdoutOf("apt-cache", ["show", "prometheus"]) ?? "");
  if (!isKnown() && process.getuid?.() === 0) {
    await aptUpdate();
  }
  const directory = `${target}.next`;
  await unpackPackage("prometheus", directory);
  renameSync(join(directory, "unpacked/usr/bin/promtool"), target);
  rmSync(directory, { recursive: true, force: true });
}
