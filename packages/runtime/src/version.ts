import { readFileSync } from "node:fs";
import { join } from "node:path";

/** This file and every bundle lie three directories below the root of the checkout or installation. */
const ROOT = join(import.meta.dirname, "../../..");

/**
 * Returns the version of the bundles that are on disk now. The build writes it to a file, because as a constant in the
 * bundles it would either go stale in turbo's cache or rebuild them all at each commit.
 */
export function installedVersion(): string {
  try {
    return readFileSync(join(ROOT, "VERSION"), "utf8").trim();
  } catch {
    return "unknown";
  }
}

/** Source files may have changed since the last build, so they do not claim its version. */
function sourceVersion(): string {
  const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { version: string };
  return `${version}+source`;
}

/** The version that this process runs. It is read at start-up, because an upgrade replaces the file. */
export const QUORATE_VERSION = import.meta.filename.endsWith(".ts") ? sourceVersion() : installedVersion();
