// Provides User-Mode Linux, a kernel that runs as a process. It is unpacked into .toolchain, because installing it would
// add a network switch to this computer.
import { existsSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { emulatedSuite } from "./host-image.ts";
import { log } from "./report.ts";
import { unpackPackage } from "./unpacked-package.ts";

/** Ensures that .toolchain/user-mode-linux-SUITE contains the kernel of the emulated hosts' release, and its modules. */
export async function ensureUserModeLinux(root: string): Promise<void> {
  const target = join(root, `.toolchain/user-mode-linux-${emulatedSuite}`);
  if (existsSync(target)) return;
  log("fetching user-mode-linux into .toolchain (unpacked, not installed)");
  const next = `${target}.next`;
  // This computer runs Debian 12, so only the tree has the package lists of another release.
  const tree = join(root, `.toolchain/debian-${emulatedSuite}`);
  const lists = [`Dir::Etc=${tree}/etc/apt`, `Dir::State::Lists=${tree}/var/lib/apt/lists`, "Dir::Cache="];
  const aptOptions = emulatedSuite === "bookworm" ? [] : lists.flatMap((setting) => ["-o", setting]);
  await unpackPackage("user-mode-linux", next, aptOptions);
  const modules = join(next, "unpacked/usr/lib/uml/modules");
  renameSync(join(next, "unpacked/usr/bin/linux.uml"), join(next, "linux"));
  // The directory has the layout of /lib/modules.
  renameSync(modules, join(next, "modules"));
  rmSync(join(next, "unpacked"), { recursive: true });
  renameSync(next, target);
}
