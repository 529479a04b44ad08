// Builds the base images for the container tests, because an image registry may not be reachable.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { proxies, sources } from "./apt-mirrors.ts";
import { ensureCached } from "./cached-system.ts";
import { SetupStop } from "./report.ts";

/** Links .toolchain/image-bases to the archives, and builds them if the cache has none for this Dockerfile and this Node. */
export async function ensureImageBases(root: string): Promise<void> {
  const packages = packagesOf(readFileSync(join(root, "deploy/compose/Dockerfile"), "utf8"));
  await ensureCached(root, {
    name: "image-bases",
    scripts: ["image-bases.sh"],
    key: `${packages} ${process.version}\n`,
    args: [packages, sources("bookworm"), proxies(), process.execPath],
  });
}

/** Returns the packages that the Dockerfile installs, separated by commas. */
function packagesOf(dockerfile: string): string {
  const lines = [...dockerfile.matchAll(/apt-get install -y --no-install-recommends ([a-z0-9.+ -]+)/g)];
  if (lines.length === 0) throw new SetupStop("deploy/compose/Dockerfile installs no packages any more.");
  return lines.flatMap(([, names = ""]) => names.trim().split(/ +/)).join(",");
}
