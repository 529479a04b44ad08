// Builds the base images for the container tests, because an image registry may not be reachable. All checkouts share
// the archives in a system-wide cache, which may be deleted whenever no test is running.
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { proxies, sources } from "./debian-trees.mjs";
import { stdoutOf, lastLines, runQuietly, withLock } from "./process.mjs";
import { SetupStop, log } from "./report.mjs";
import { systemEnvironment, toolchainNode } from "./toolchain.mjs";

const cache = "/var/cache/quorate";
const script = join(dirname(fileURLToPath(import.meta.url)), "image-bases.sh");

/**
 * Links .toolchain/image-bases to the archives, and builds them if the cache has none for this Dockerfile.
 * @param {string} root
 */
export async function ensureImageBases(root) {
  const packages = packagesOf(readFileSync(join(root, "deploy/compose/Dockerfile"), "utf8"));
  const version = stdoutOf(toolchainNode(root), ["--version"]) ?? "";
  const hash = createHash("sha256").update(`${packages} ${version}`).update(readFileSync(script));
  const target = join(cache, `image-bases-${hash.digest("hex").slice(0, 12)}`);
  if (!existsSync(target)) {
    mkdirSync(cache, { recursive: true });
    await withLock(
      join(cache, "image-bases.lock"),
      () => log("waiting for another set-up that makes the images' bases"),
      async () => {
        if (!existsSync(target)) await make(root, target, packages);
      },
    );
  }
  const link = join(root, ".toolchain/image-bases");
  rmSync(link, { force: true });
  symlinkSync(target, link);
}

/**
 * Returns the packages that the Dockerfile installs, separated by commas.
 * @param {string} dockerfile
 */
function packagesOf(dockerfile) {
  const lines = [...dockerfile.matchAll(/apt-get install -y --no-install-recommends ([a-z0-9.+ -]+)/g)];
  if (lines.length === 0) throw new SetupStop("deploy/compose/Dockerfile installs no packages any more.");
  return lines.flatMap(([, names = ""]) => names.trim().split(/ +/)).join(",");
}

/**
 * Builds the archives under a temporary name, so that an interrupted build is never used.
 * @param {string} root
 * @param {string} target
 * @param {string} packages
 */
async function make(root, target, packages) {
  log(`making the images' bases in ${cache}: a minute or two, once on this computer`);
  const next = `${target}.next`;
  rmSync(next, { recursive: true, force: true });
  // The script runs in its own mount namespace, so its mounts disappear when it exits.
  const result = await runQuietly(
    "unshare",
    [
      ...["--mount", "--fork", "--kill-child", "sh", script],
      ...[next, packages, sources("bookworm"), proxies(), toolchainNode(root)],
    ],
    { env: systemEnvironment(root) },
  );
  if (result.exitCode !== 0) {
    rmSync(next, { recursive: true, force: true });
    throw new SetupStop(
      `mmdebstrap could not make the images' bases (exit ${result.exitCode}):\n${lastLines(result.output)}`,
      "Are Debian's mirror and the npm registry reachable? `apt-get update` and `npm ping` tell.",
    );
  }
  renameSync(next, target);
}
