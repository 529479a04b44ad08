import { spawnSync } from "node:child_process";
import { chmodSync, rmSync } from "node:fs";
import { temporaryDirectory } from "@quorate/testing";
import { expect, onTestFinished, test } from "vitest";
import { lockDirectory } from "../src/storage/directory-lock.ts";

function directory(): string {
  const path = temporaryDirectory();
  onTestFinished(() => rmSync(path, { recursive: true }));
  return path;
}

test("a directory can be locked only once at a time, under any path", () => {
  const path = directory();
  const first = lockDirectory(path);
  expect(() => lockDirectory(`${path}/.`)).toThrow(expect.objectContaining({ code: "ALREADY_RUNNING" }));
  first.release();
  lockDirectory(path).release();
});

test("a local user cannot take the lock while its process restarts", () => {
  const path = directory();
  const lockAsNobody = () =>
    spawnSync("flock", ["--nonblock", path, "true"], { uid: 65_534, gid: 65_534, cwd: "/" }).status;
  // Docker creates a missing state directory like this.
  chmodSync(path, 0o755);
  expect(lockAsNobody()).toBe(0);
  lockDirectory(path).release();
  expect(lockAsNobody()).not.toBe(0);
});
