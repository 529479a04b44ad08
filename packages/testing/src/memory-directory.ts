import { existsSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/**
 * Creates a temporary directory on tmpfs, for a test that rewrites a file thousands of times: ext4 waits for the disk
 * at each rewrite. The caller removes it.
 */
export function memoryDirectory(prefix: string): string {
  return mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), prefix));
}
