// Installs pinned versions of Node and pnpm in .toolchain, verified against the integrity hashes of the lock file. No
// install scripts run. If this script already runs under the system's Node 26 or later, that Node is used instead.
import {
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { delimiter, join } from "node:path";
import { lastLines, runQuietly } from "./process.mjs";
import { SetupStop, log } from "./report.mjs";

const newEnough = 26;

/**
 * Whether the system has a recent enough Node. The Node in .toolchain does not count, although it may be running this
 * script: it would be mistaken for the system's and left out of the next toolchain.
 * @param {string} root
 */
function systemNodeIsNewEnough(root) {
  const isOurs = realpathSync(process.execPath).startsWith(join(realpathSync(root), ".toolchain", "/"));
  return !isOurs && Number.parseInt(process.versions.node, 10) >= newEnough;
}

/** @param {string} root the checkout */
function paths(root) {
  const home = join(root, ".toolchain");
  return {
    home,
    modules: join(home, "node_modules"),
    bin: join(home, "node_modules/.bin"),
    stamp: join(home, "node_modules/.quorate-stamp"),
  };
}

/**
 * Returns the manifest and the lock file to install, with or without Node.
 * @param {string} root
 * @param {boolean} withNode
 */
function wanted(root, withNode) {
  const directory = join(root, "deploy/setup/toolchain");
  const manifest = JSON.parse(readFileSync(join(directory, "package.json"), "utf8"));
  const lock = JSON.parse(readFileSync(join(directory, "package-lock.json"), "utf8"));
  if (!withNode) {
    delete manifest.optionalDependencies;
    delete lock.packages[""].optionalDependencies;
    for (const path of Object.keys(lock.packages)) {
      if (path.startsWith("node_modules/node-")) {
        delete lock.packages[path];
      }
    }
  }
  return { manifest: JSON.stringify(manifest, null, 2), lock: JSON.stringify(lock, null, 2) };
}

/**
 * Makes .toolchain match the lock file. The new toolchain is built next to the old one and swapped in, so programs that
 * run from the old one keep working.
 * @param {string} root
 * @param {{ needsOwnNode?: boolean }} [options] `needsOwnNode` fetches Node even if the system's is recent enough
 */
export async function ensureToolchain(root, { needsOwnNode = false } = {}) {
  const { home, modules, bin, stamp } = paths(root);
  const withNode = needsOwnNode || !systemNodeIsNewEnough(root);
  const { manifest, lock } = wanted(root, withNode);
  const needed = withNode ? ["node", "pnpm"] : ["pnpm"];
  const isComplete = needed.every((name) => existsSync(join(bin, name)));
  const installed = existsSync(stamp) ? readFileSync(stamp, "utf8") : undefined;
  // A toolchain with an unneeded Node is kept, because it works as well and other terminals may be using it.
  if (isComplete && (installed === lock || installed === wanted(root, true).lock)) {
    return;
  }
  log("fetching Node and pnpm into .toolchain");
  const next = join(home, "next");
  rmSync(next, { recursive: true, force: true });
  mkdirSync(next, { recursive: true });
  writeFileSync(join(next, "package.json"), manifest);
  writeFileSync(join(next, "package-lock.json"), lock);
  // `npm ci` would require every platform's optional package in the lock file. `npm install` verifies the hashes too.
  const args = [
    "install",
    // This is needed when npm runs the set-up as part of a global install.
    "--no-global",
    "--ignore-scripts",
    "--omit-lockfile-registry-resolved",
    "--no-audit",
    "--no-fund",
    // The checkout's .npmrc would hide why it fails.
    "--loglevel=warn",
  ];
  const result = await runQuietly("npm", args, { cwd: next });
  if (result.exitCode !== 0) {
    throw new SetupStop(
      `npm could not fetch the toolchain (exit ${result.exitCode}):\n${lastLines(result.output)}`,
      "Is the npm registry reachable from here? `npm ping --loglevel=notice` tells.",
    );
  }
  linkBinaries(join(next, "node_modules"));
  for (const name of needed) {
    if (!existsSync(join(next, "node_modules/.bin", name))) {
      throw new SetupStop(
        `there is no ${name} for ${process.platform} on ${process.arch} in the toolchain.`,
        `Install Node ${newEnough} or later yourself and run the same command with it.`,
      );
    }
  }
  const nextStamp = join(next, "node_modules/.quorate-stamp");
  writeFileSync(nextStamp, lock);
  const old = join(home, "old");
  rmSync(old, { recursive: true, force: true });
  if (existsSync(modules)) {
    renameSync(modules, old);
  }
  renameSync(join(next, "node_modules"), modules);
  rmSync(old, { recursive: true, force: true });
  rmSync(next, { recursive: true, force: true });
}

/**
 * Links node and pnpm into .bin. npm cannot be relied on for this: version 9 omits the bins of packages that have no
 * URL in the lock file, and pnpm's own bin is a script that only a shell can start until an install script, which is
 * not run here, replaces it with the native binary.
 * @param {string} modules
 */
function linkBinaries(modules) {
  const platform = `${process.platform}-${process.arch}`;
  const targets = { node: `node-${platform}/bin/node`, pnpm: `@pnpm/exe.${platform}/pnpm` };
  const bin = join(modules, ".bin");
  rmSync(bin, { recursive: true, force: true });
  mkdirSync(bin);
  for (const [name, target] of Object.entries(targets)) {
    if (existsSync(join(modules, target))) {
      symlinkSync(`../${target}`, join(bin, name));
    }
  }
}

/** The Node that runs everything after the set-up. @param {string} root */
export function toolchainNode(root) {
  return systemNodeIsNewEnough(root) ? process.execPath : join(paths(root).bin, "node");
}

/**
 * The environment for the system's npm, without the toolchain in PATH. Debian's npm finds its modules only under
 * Debian's Node.
 * @param {string} root
 * @returns {NodeJS.ProcessEnv}
 */
export function systemEnvironment(root) {
  const path = (process.env.PATH ?? "").split(delimiter).filter((entry) => entry !== paths(root).bin);
  return { ...process.env, PATH: path.join(delimiter) };
}

/**
 * The environment for all tools, with the toolchain first in PATH and telemetry disabled.
 * @param {string} root
 * @returns {NodeJS.ProcessEnv}
 */
export function toolchainEnvironment(root) {
  const ours = [paths(root).bin, join(root, "node_modules/.bin")];
  // Debian puts nats-server and corosync in /usr/sbin, which only root has in PATH.
  const path = [...ours, process.env.PATH ?? "", "/usr/sbin", "/sbin"].join(delimiter);
  return {
    ...process.env,
    PATH: path,
    DO_NOT_TRACK: "1",
    TURBO_TELEMETRY_DISABLED: "1",
    TURBO_NO_UPDATE_NOTIFIER: "1",
  };
}
