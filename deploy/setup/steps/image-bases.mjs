// What the tests on containers build the image from: no registry of images may be in reach. The archives lie in the
// machine's cache, for every checkout: it may be removed whenever no test runs.
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { proxies, sources } from "./debian-trees.mjs";
import { ask, lastLines, runQuietly, withLock } from "./process.mjs";
import { SetupStop, say } from "./report.mjs";
import { machineEnvironment, toolchainNode } from "./toolchain.mjs";

const cache = "/var/cache/quorate";
const script = join(dirname(fileURLToPath(import.meta.url)), "image-bases.sh");

/** Makes .toolchain/image-bases lead to the archives, made if the cache has none for this Dockerfile. @param {string} root */
export async function ensureImageBases(root) {
  const packages = packagesOf(readFileSync(join(root, "deploy/compose/Dockerfile"), "utf8"));
  const version = ask(toolchainNode(root), ["--version"]) ?? "";
  const hash = createHash("sha256").update(`${packages} ${version}`).update(readFileSync(script));
  const place = join(cache, `image-bases-${hash.digest("hex").slice(0, 12)}`);
  if (!existsSync(place)) {
    mkdirSync(cache, { recursive: true });
    await withLock(
      join(cache, "image-bases.lock"),
      () => say("waiting for another set-up that makes the images' bases"),
      async () => {
        if (!existsSync(place)) await make(root, place, packages);
      },
    );
  }
  const link = join(root, ".toolchain/image-bases");
  rmSync(link, { force: true });
  symlinkSync(place, link);
}

/** What the Dockerfile installs. @param {string} dockerfile */
function packagesOf(dockerfile) {
  const lines = [...dockerfile.matchAll(/apt-get install -y --no-install-recommends ([a-z0-9.+ -]+)/g)];
  if (lines.length === 0) throw new SetupStop("deploy/compose/Dockerfile installs no packages any more.");
  return lines.flatMap(([, names = ""]) => names.trim().split(/ +/)).join(",");
}

/** Whole or not at all: what was interrupted has another name. @param {string} root @param {string} place @param {string} packages */
async function make(root, place, packages) {
  say(`making the images' bases in ${cache}: a minute or two, once on this machine`);
  const next = `${place}.next`;
  rmSync(next, { recursive: true, force: true });
  // Its own mounts, which end with it.
  const result = await runQuietly(
    "unshare",
    [
      ...["--mount", "--fork", "--kill-child", "sh", script],
      ...[next, packages, sources("bookworm"), proxies(), toolchainNode(root)],
    ],
    { env: machineEnvironment(root) },
  );
  if (result.exitCode !== 0) {
    rmSync(next, { recursive: true, force: true });
    throw new SetupStop(
      `mmdebstrap could not make the images' bases (exit ${result.exitCode}):\n${lastLines(result.output)}`,
      "Are Debian's mirror and the npm registry reachable? `apt-get update` and `npm ping` tell.",
    );
  }
  renameSync(next, place);
}
