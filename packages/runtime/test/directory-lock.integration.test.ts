import { rmSync } from "node:fs";
import { temporaryDirectory } from "@quorate/testing";
import { expect, test } from "vitest";
import { lockDirectory } from "../src/storage/directory-lock.ts";

test("a directory can be locked only once at a time, under any path", async () => {
  const directory = temporaryDirectory();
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
