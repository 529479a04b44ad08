import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { holdDirectory } from "../src/folder-lock.ts";

test("a directory can be locked only once at a time, under any path", async () => {
  const directory = mkdtempSync(join(tmpdir(), "quorate-lock-"));
  try {
    const first = await holdDirectory(directory);
    await expect(holdDirectory(`${directory}/.`)).rejects.toMatchObject({ code: "ALREADY_RUNNING" });
    first.release();
    const second = await holdDirectory(directory);
    second.release();
  } finally {
    rmSync(directory, { recursive: true });
  }
});
