// Builds the trees of the hosts that tests configure like other distributions (packages/lab/assets/like-*.sh).
import { realpathSync } from "node:fs";
import { join } from "node:path";
import { ensureCachedSystem } from "./cached-system.ts";
import { variantPackages } from "./debian-packages.ts";

/** The checkout must have its Debian 12 tree already. */
export async function ensureVariants(root: string): Promise<void> {
  const tree = realpathSync(join(root, ".toolchain/debian-bookworm"));
  for (const [variant, packages] of Object.entries(variantPackages)) {
    const files =
      variant === "el"
        ? await ensureCachedSystem(root, {
            name: "el-programs",
            scripts: ["el-programs.sh", "chroot.sh"],
            args: [tree],
          })
        : "";
    await ensureCachedSystem(root, {
      name: `debian-${variant}`,
      scripts: ["debian-variant.sh", "chroot.sh"],
      args: [tree, packages.join(" "), files],
    });
  }
}
