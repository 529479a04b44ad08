// Provides Node to the lab's hosts that have their own kernel. They see nothing of this computer but the checkout.
import { linkSync, rmSync } from "node:fs";
import { join } from "node:path";
import { OWN_ARCHITECTURE } from "../../package/elf.ts";
import { nodeDirectory } from "../../package/node-release.ts";

/**
 * Makes .toolchain/bundled-node the Node of Quorate's packages. A copy of this computer's Node might need shared
 * libraries that those hosts lack.
 */
export function linkBundledNode(root: string): void {
  const link = join(root, ".toolchain/bundled-node");
  rmSync(link, { force: true });
  linkSync(join(nodeDirectory(root, OWN_ARCHITECTURE), "bin/node"), link);
}
