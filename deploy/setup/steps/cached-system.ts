// Builds a system for tests into the cache that all checkouts share, unless it is there. The cache may be deleted
// whenever no test is running.
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { proxies } from "./apt-mirrors.ts";
import { lastLines, runQuietly, withLock } from "./process.ts";
import { log, SetupStop } from "./report.ts";

const cache = "/var/cache/quorate";

interface System {
  readonly name: string;
  /** The first script builds the system. The others are files that it reads. */
  readonly scripts: readonly [string, ...string[]];
  /** The first script gets these after the directory to create. */
  readonly args: readonly string[];
}

/** For the usual script, which takes apt's proxy settings last, and whose result depends on all other arguments. */
export function ensureCachedSystem(root: string, system: System): Promise<string> {
  return ensureCached(root, { ...system, key: system.args.join(), args: [...system.args, proxies()] });
}

/**
 * Links .toolchain/NAME to the system in the cache, and returns its path there. A change to `key` or to a script builds
 * the system again. The script runs in its own mount namespace, so its mounts disappear when it exits.
 */
export async function ensureCached(
  root: string,
  { name, scripts, args, key }: System & { readonly key: string },
): Promise<string> {
  const paths = scripts.map((script) => join(import.meta.dirname, script));
  const hash = createHash("sha256").update(key);
  for (const path of paths) hash.update(readFileSync(path));
  const target = join(cache, `${name}-${hash.digest("hex").slice(0, 12)}`);
  mkdirSync(cache, { recursive: true });
  const onWait = () => log(`waiting for another set-up that makes ${name}`);
  await withLock(join(cache, `${name}.lock`), onWait, async () => {
    if (existsSync(target)) return;
    log(`making ${name} in ${cache}: minutes, once on this computer`);
    // An interrupted build must never be used.
    const next = `${target}.next`;
    rmSync(next, { recursive: true, force: true });
    const { exitCode, output } = await runQuietly("unshare", [
      "--mount",
      "--fork",
      "--kill-child",
      "sh",
      ...paths.slice(0, 1),
      next,
      ...args,
    ]);
    if (exitCode === 0) return renameSync(next, target);
    rmSync(next, { recursive: true, force: true });
    throw new SetupStop(
      `${name} could not be made (exit ${exitCode}):\n${lastLines(output)}`,
      "Are Debian's mirror and the npm registry reachable? `apt-get update` and `npm ping` tell.",
    );
  });
  const link = join(root, ".toolchain", name);
  rmSync(link, { force: true });
  symlinkSync(target, link);
  return target;
}
