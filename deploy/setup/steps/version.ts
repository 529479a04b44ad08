// Derives the version of a build from the number in the root package.json and the state of the sources.
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { stdoutOf } from "./process.ts";

/** The bundles and the Debian package are made of these. */
const SOURCES = ["deploy", "docs", "package.json", "packages", "pnpm-lock.yaml", "services", "tsconfig.json"];

/** The digest leaves out hidden files and what builds and tests write. */
const NOT_SOURCE = /^(\..*|node_modules|dist|coverage|test-report\.json|.*\.tsbuildinfo)$/;

/** Returns the checked-out commit and its time in seconds, or undefined if `root` is not a git checkout. */
export function headCommit(root: string): { epoch: number; hash: string } | undefined {
  // Without this check, a tarball that was unpacked inside another repository would get that repository's commit.
  if (!existsSync(join(root, ".git"))) return undefined;
  const line = stdoutOf("git", ["-C", root, "log", "-1", "--no-show-signature", "--format=%ct %H"]);
  const [seconds, hash] = line?.trim().split(" ") ?? [];
  return hash === undefined ? undefined : { epoch: Number(seconds), hash: hash.slice(0, 8) };
}

/**
 * Returns a version that is valid for both SemVer and dpkg. The commit time comes first, so that apt treats a later
 * commit as an upgrade. A build without git has no time, and sorts before all commits of its release.
 */
export function buildVersion(root: string): string {
  const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { version: string };
  const commit = headCommit(root);
  if (commit === undefined) return `${version}+0.source.${sourceDigest(root)}`;
  const time = new Date(commit.epoch * 1000).toISOString().replaceAll(/[-:]|\..*/g, "");
  const clean = `${version}+${time.replace("T", ".")}.g${commit.hash}`;
  const status = [
    "--no-optional-locks",
    "status",
    "--porcelain",
    "--untracked-files=normal",
    "--",
    ...SOURCES,
  ];
  return stdoutOf("git", ["-C", root, ...status]) === "" ? clean : `${clean}.dirty.${sourceDigest(root)}`;
}

function sourceDigest(root: string): string {
  const hash = createHash("sha256");
  for (const file of filesIn(root, "", (name) => SOURCES.includes(name)).sort()) {
    const content = readFileSync(join(root, file));
    hash.update(`${file}\0${content.length}\0`).update(content);
  }
  return hash.digest("hex").slice(0, 8);
}

function filesIn(root: string, directory: string, isWanted: (name: string) => boolean): string[] {
  return readdirSync(join(root, directory), { withFileTypes: true })
    .filter(({ name }) => isWanted(name))
    .flatMap((entry) => {
      const path = join(directory, entry.name);
      if (entry.isDirectory()) return filesIn(root, path, (name) => !NOT_SOURCE.test(name));
      return entry.isFile() ? [path] : [];
    });
}
