import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { headCommit } from "../setup/steps/version.ts";

export interface Release {
  /** The version of the bundles, exactly as `quorate --version` prints it. */
  version: string;
  /** The commit time in seconds, which is the date of every file in the package. */
  epoch: number;
}

export function describeRelease(root: string): Release {
  const version = readFileSync(join(root, "VERSION"), "utf8").trim();
  // `git archive` gives the files of a tarball the commit time.
  const epoch = headCommit(root)?.epoch ?? Math.floor(statSync(join(root, "package.json")).mtimeMs / 1000);
  return { version, epoch };
}
