import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { lockDirectory } from "../src/storage/directory-lock.ts";

test("a directory can be locked only once at a time, under any path", async () => {
  const directory = mkdtempSync(join(tmpdir(), "quorate-lock-"));
  try {
    const first = await lockDirectory(directory);
    await expect(lockDirectory(`${directory}/.`)).rejects.toMatchObject({ code: "ALREADY_RUNNING" });
    first.release();
    const second = await lockDirectory(directory);
    second.release();
  } finally {
    rmSync(directory, { recursive: true });
  }
});
