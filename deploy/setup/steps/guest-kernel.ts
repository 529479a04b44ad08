// Provides the kernel that the lab's guests boot: Debian's cloud kernel, unpacked into .toolchain/guest-kernel. It is
// not installed, so this computer's own boot is not affected.
import { existsSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { aptUpdate } from "./debian.ts";
import { guestKernelPackage } from "./debian-packages.ts";
import { stdoutOf } from "./process.ts";
import { SetupStop, log } from "./report.ts";
import { unpackPackage } from "./unpacked-package.ts";

/**
 * Ensures that .toolchain/guest-kernel contains vmlinuz and the modules. An existing kernel is kept however old it is,
 * because the guests need no newer one.
 */
export async function ensureGuestKernel(root: string): Promise<void> {
  const target = join(root, ".toolchain/guest-kernel");
  if (existsSync(join(target, "version"))) {
    return;
  }
  if (process.arch !== "x64") {
    throw new SetupStop(`the lab's guests are for x64; this computer is ${process.arch}.`);
  }
  const name = await kernelPackage();
  log(`fetching ${name} for the lab's guests into .toolchain (unpacked, not installed)`);
  const next = `${target}.next`;
  await unpackPackage(name, next);
  const version = name.replace("linux-image-", "");
  renameSync(join(next, "unpacked/boot", `vmlinuz-${version}`), join(next, "vmlinuz"));
  const trees = ["usr/lib/modules", "lib/modules"].map((tree) => join(next, "unpacked", tree, version));
  const tree = trees.find((candidate) => existsSync(candidate));
  if (tree === undefined) {
    throw new SetupStop(`${name} has no modules where they are expected.`);
  }
  renameSync(tree, join(next, "modules"));
  rmSync(join(next, "unpacked"), { recursive: true });
  // The version file is written last, because it marks the directory as complete.
  writeFileSync(join(next, "version"), `${version}\n`);
  rmSync(target, { recursive: true, force: true });
  renameSync(next, target);
}

/** Returns the name of the package that contains the kernel itself, according to the current package lists. */
async function kernelPackage(): Promise<string> {
  const find = () =>
    /^\s*Depends: (linux-image-\S+)$/m.exec(
      stdoutOf("apt-cache", ["depends", guestKernelPackage]) ?? "",
    )?.[1];
  let name = find();
  if (name === undefined && process.getuid?.() === 0) {
    await aptUpdate();
    name = find();
  }
  if (name === undefined) {
    throw new SetupStop(
      `apt does not know ${guestKernelPackage}, whose kernel the lab's guests boot.`,
      "Run as root: apt-get update",
    );
  }
  return name;
}
