import { once } from "node:events";
import { rmSync, statSync } from "node:fs";
import { connect } from "node:net";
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

test("a lock keeps no connection open", async () => {
  const directory = temporaryDirectory();
  const lock = await lockDirectory(directory);
  const { dev, ino } = statSync(directory);
  const [hadError] = await once(connect(`\0quorate-folder-${dev}-${ino}`).resume(), "close");
  lock.release();
  expect(hadError).toBe(false);
});
