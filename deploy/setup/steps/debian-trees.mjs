// Builds the unpacked Debian systems from which tests boot whole hosts (packages/lab/src/debian). All checkouts share
// them in a system-wide cache, which may be deleted whenever no test is running.
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { debianTrees } from "./debian-packages.mjs";
import { stdoutOf, lastLines, runQuietly, withLock } from "./process.mjs";
import { SetupStop, log } from "./report.mjs";

const cache = "/var/cache/quorate";
const script = join(import.meta.dirname ?? new URL(".", import.meta.url).pathname, "debian-tree.sh");

/** @typedef {typeof debianTrees[number]} DebianTree */

/**
 * Links .toolchain/debian-SUITE to a tree of each suite, and builds the tree if the cache has none with these packages.
 * @param {string} root the checkout
 * @param {readonly string[]} suites
 */
export async function ensureDebianTrees(root, suites) {
  const found = debianTrees
    .filter(({ suite }) => suites.includes(suite))
    .map((tree) => ({ ...tree, target: join(cache, nameOf(tree)) }));
  if (found.some(({ target }) => !existsSync(target))) {
    mkdirSync(cache, { recursive: true });
    await withLock(
      join(cache, "lock"),
      () => log("waiting for another set-up that makes Debian trees"),
      async () => {
        const missing = found.filter(({ target }) => !existsSync(target));
        if (missing.length > 0) {
          log(
            `making ${missing.map(({ suite }) => suite).join(" and ")} in ${cache}: minutes, once on this computer`,
          );
          await Promise.all(missing.map(make));
        }
      },
    );
  }
  for (const { suite, target } of found) {
    const link = join(root, ".toolchain", `debian-${suite}`);
    rmSync(link, { force: true });
    symlinkSync(target, link);
  }
}

/**
 * The name contains a hash of the package list and the build script, so a change to either builds a new tree.
 * @param {DebianTree} tree
 */
function nameOf(tree) {
  const hash = createHash("sha256").update(JSON.stringify(tree)).update(readFileSync(script));
  return `debian-${tree.suite}-${hash.digest("hex").slice(0, 12)}`;
}

/**
 * Builds the tree under a temporary name, so that an interrupted build is never used.
 * @param {DebianTree & { target: string }} tree
 */
async function make({ suite, packages, later, target }) {
  const next = `${target}.next`;
  rmSync(next, { recursive: true, force: true });
  // The script runs in its own mount namespace, so its mounts disappear when it exits.
  const result = await runQuietly("unshare", [
    ...["--mount", "--fork", "--kill-child", "sh", script],
    ...[next, suite, packages.join(","), later.join(" "), sources(suite), proxies()],
  ]);
  if (result.exitCode !== 0) {
    rmSync(next, { recursive: true, force: true });
    throw new SetupStop(
      `mmdebstrap could not make Debian ${suite} (exit ${result.exitCode}):\n${lastLines(result.output)}`,
      "Is Debian's mirror reachable? apt-get update tells.",
    );
  }
  renameSync(next, target);
}

/**
 * Returns a sources.list for `suite` with the mirrors that this computer's apt uses.
 * @param {string} suite
 */
export function sources(suite) {
  const targets = stdoutOf("apt-get", [
    "indextargets",
    // Otherwise apt names only the mirrors whose lists it has fetched.
    "--no-release-info",
    "--format",
    "$(COMPONENT) $(REPO_URI)",
    "Created-By: Packages",
  ]);
  const mirrors = (targets ?? "")
    .split("\n")
    .map((line) => /^main (\S+\/debian(-security)?)\/?$/.exec(line))
    .filter((match) => match !== null);
  const mirror = mirrors.find((match) => match[2] === undefined)?.[1];
  const security = mirrors.find((match) => match[2] !== undefined)?.[1];
  if (mirror === undefined) {
    throw new SetupStop(
      "apt on this computer knows no mirror of Debian.",
      "Name one in /etc/apt/sources.list, then: apt-get update",
    );
  }
  return [
    ...[`${mirror} ${suite}`, `${mirror} ${suite}-updates`],
    ...(security === undefined ? [] : [`${security} ${suite}-security`]),
  ]
    .map((source) => `deb ${source} main\n`)
    .join("");
}

/** Returns the proxy settings of this computer's apt. */
export function proxies() {
  const settings = stdoutOf("apt-config", ["dump", "--no-empty", "--format", '%F "%v";%n', "Acquire"]) ?? "";
  return settings
    .split("\n")
    .filter((line) => /^Acquire::https?::/.test(line))
    .join("\n");
}
