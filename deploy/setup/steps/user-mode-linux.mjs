// Provides User-Mode Linux, a kernel that runs as a process. It is unpacked into .toolchain, because installing it would
// add a network switch to this computer.
import { existsSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { log } from "./report.mjs";
import { unpackPackage } from "./unpacked-package.mjs";

/**
 * Ensures that .toolchain/user-mode-linux contains the kernel and its modules.
 * @param {string} root the checkout
 */
export async function ensureUserModeLinux(root) {
  const target = join(root, ".toolchain/user-mode-linux");
  if (existsSync(target)) return;
  log("fetching user-mode-linux into .toolchain (unpacked, not installed)");
  const next = `${target}.next`;
  await unpackPackage("user-mode-linux", next);
  const modules = join(next, "unpacked/usr/lib/uml/modules");
  renameSync(join(next, "unpacked/usr/bin/linux.uml"), join(next, "linux"));
  // The directory has the layout of /lib/modules.
  renameSync(modules, join(next, "modules"));
  rmSync(join(next, "unpacked"), { recursive: true });
  renameSync(next, target);
}
