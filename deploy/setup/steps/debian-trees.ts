// Builds the unpacked Debian systems from which tests boot whole hosts (packages/lab/src/debian).
import { proxies, sources } from "./apt-mirrors.ts";
import { ensureCached } from "./cached-system.ts";
import { debianTrees } from "./debian-packages.ts";

/** Links .toolchain/debian-SUITE to a tree of each suite, and builds the tree if the cache has none with these packages. */
export async function ensureDebianTrees(root: string, suites: readonly string[]): Promise<void> {
  const wanted = debianTrees.filter(({ suite }) => suites.includes(suite));
  await Promise.all(
    wanted.map((tree) =>
      ensureCached(root, {
        name: `debian-${tree.suite}`,
        scripts: ["debian-tree.sh"],
        key: JSON.stringify(tree),
        args: [tree.suite, tree.packages.join(","), tree.later.join(" "), sources(tree.suite), proxies()],
      }),
    ),
  );
}
