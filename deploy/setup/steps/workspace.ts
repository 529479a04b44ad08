// Installs the workspace's dependencies (pnpm) and builds its bundles (turbo, rolldown). Both are quick if nothing has
// changed.
import { createHash } from "node:crypto";
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { lastLines, runQuietly } from "./process.ts";
import { SetupStop, log } from "./report.ts";
import { toolchainEnvironment } from "./toolchain.ts";
import { buildVersion } from "./version.ts";

/** Hashes every file that determines the contents of node_modules. */
function dependencyHash(root: string): string {
  const files = ["package.json", "pnpm-lock.yaml", "pnpm-workspace.yaml"];
  for (const group of ["packages", "services"]) {
    for (const name of readdirSync(join(root, group)).sort()) {
      files.push(`${group}/${name}/package.json`);
    }
  }
  const hash = createHash("sha256");
  for (const file of files) {
    const path = join(root, file);
    hash.update(`${file}\n${existsSync(path) ? readFileSync(path, "utf8") : "missing"}\n`);
  }
  return hash.digest("hex");
}

/** Runs `pnpm install --frozen-lockfile` if a manifest or the lock file has changed since the last run. */
export async function ensureDependencies(root: string): Promise<void> {
  const stamp = join(root, "node_modules/.quorate-stamp");
  const hash = dependencyHash(root);
  if (existsSync(stamp) && readFileSync(stamp, "utf8") === hash) {
    return;
  }
  log("installing the workspace's dependencies");
  // With CI set, pnpm asks no questions.
  const env = { ...toolchainEnvironment(root), CI: "true" };
  const result = await runQuietly("pnpm", ["install", "--frozen-lockfile", "--ignore-scripts"], {
    cwd: root,
    env,
  });
  if (result.exitCode !== 0) {
    throw new SetupStop(
      `pnpm could not install the dependencies (exit ${result.exitCode}):\n${lastLines(result.output)}`,
      "If a package.json changed, update the lock file: .toolchain/node_modules/.bin/pnpm install",
    );
  }
  writeFileSync(stamp, hash);
}

/**
 * Builds the bundles in dist/ of each service and of the CLI. turbo skips those that are up to date. The bundles
 * read their version from the file VERSION, which is written outside turbo so that it never comes from the cache.
 */
export async function ensureBuild(root: string): Promise<void> {
  const versionFile = join(root, "VERSION");
  const version = `${buildVersion(root)}\n`;
  const isCurrent = existsSync(versionFile) && readFileSync(versionFile, "utf8") === version;
  if (!isCurrent) {
    // A build that fails halfway leaves bundles of two versions, which must claim neither.
    rmSync(versionFile, { force: true });
    // A bundle that only an older version had would otherwise get into the Debian package.
    for (const name of readdirSync(join(root, "services"))) {
      rmSync(join(root, "services", name, "dist"), { recursive: true, force: true });
    }
  }
  const env = toolchainEnvironment(root);
  const args = ["run", "build", "--output-logs=errors-only", "--ui=stream"];
  const result = await runQuietly("turbo", args, { cwd: root, env });
  if (result.exitCode !== 0) {
    throw new SetupStop(`the build failed (exit ${result.exitCode}):\n${lastLines(result.output, 60)}`);
  }
  if (!isCurrent) writeFileSync(versionFile, version);
}

/** Builds Quorate's packages for this computer's architecture. */
export async function ensurePackage(root: string, formats: readonly string[]): Promise<void> {
  const architecture = process.arch === "x64" ? "amd64" : process.arch;
  const args = [join(root, "deploy/package/main.ts"), architecture, ...formats];
  const result = await runQuietly(process.execPath, args, { cwd: root, env: toolchainEnvironment(root) });
  if (result.exitCode !== 0) {
    throw new SetupStop(`the package could not be made:\n${lastLines(result.output)}`);
  }
}

/**
 * Links the launchers so that `npx quorate` and `npx quorate-lab` find them. They are not dependencies of the root
 * package, because turbo would treat those as dependencies of every package and so miss forbidden imports.
 */
export function linkCommands(root: string): void {
  const directory = join(root, "node_modules/.bin");
  mkdirSync(directory, { recursive: true });
  for (const name of readdirSync(join(root, "packages")).sort()) {
    const manifest = join(root, "packages", name, "package.json");
    if (!existsSync(manifest)) {
      continue;
    }
    const { bin = {} } = JSON.parse(readFileSync(manifest, "utf8")) as { bin?: Record<string, string> };
    for (const [command, file] of Object.entries(bin)) {
      const link = join(directory, command);
      const target = join("../../packages", name, file);
      if (lstatSync(link, { throwIfNoEntry: false })?.isSymbolicLink() && readlinkSync(link) === target) {
        continue;
      }
      rmSync(link, { force: true });
      symlinkSync(target, link);
    }
  }
}
