// Builds the disk image and the kernel from which tests boot hosts under QEMU (packages/lab/src/emulated). It is derived
// from a Debian tree, and cached beside it.
import { realpathSync } from "node:fs";
import { join } from "node:path";
import { ensureCachedSystem } from "./cached-system.ts";
import { hostImagePackages } from "./debian-packages.ts";
import { SetupStop } from "./report.ts";

/** The Debian release of the emulated hosts. packages/lab/src/emulated/emulated-host.ts reads the same variable. */
export const emulatedSuite = process.env["QUORATE_LAB_DEBIAN"] === "13" ? "trixie" : "bookworm";
const furtherPackages: Record<string, readonly string[]> = {
  // Debian 13 has Docker's command in a package of its own, and its tree lacks virt-xml.
  trixie: ["docker-cli", "virtinst"],
  el: ["selinux-policy-default", "policycoreutils"],
};

/**
 * Links .toolchain/host-image-SUITE to the image, and builds it if the cache has none of this tree, package list and script.
 */
export async function ensureHostImage(root: string, suite = emulatedSuite): Promise<void> {
  if (process.arch !== "x64") {
    throw new SetupStop(`the emulated hosts are for x64; this computer is ${process.arch}.`);
  }
  const tree = realpathSync(join(root, `.toolchain/debian-${suite}`));
  await ensureCachedSystem(root, {
    name: `host-image-${suite}`,
    scripts: ["host-image.sh", "chroot.sh", ...(suite === "el" ? ["like-el.cil"] : [])],
    args: [tree, [...hostImagePackages, ...(furtherPackages[suite] ?? [])].join(" ")],
  });
}
