import { execFileSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import path from "node:path";
import { temporaryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { createFakeLockFile, FakeFiles } from "../src/lock-file/fake-lock-file.ts";
import type { LockFile } from "../src/lock-file/lock-file.ts";
import { createRealLockFile } from "../src/lock-file/real-lock-file.ts";

interface World {
  lock(): LockFile;
  /** Writes the file, as another program might. */
  put(text: string): void;
  putLink(): void;
  putUntrusted(text: string): void;
  fill(): void;
  end(): void;
}

function fakeWorld(): World {
  const files = new FakeFiles();
  const where = "/run/quorate/lock";
  return {
    lock: () => createFakeLockFile(files, where),
    put: (text) => files.put(where, text),
    putLink: () => files.put(where, "", "link"),
    putUntrusted: (text) => files.put(where, text, "untrusted"),
    fill: () => {
      files.full = true;
    },
    end: () => {},
  };
}

function realWorld(): World {
  const directory = temporaryDirectory();
  // The directory is its own file system, sticky and world-writable like /tmp.
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=64k,mode=1777", "none", directory]);
  const where = path.join(directory, ".lock.vmmgr.service");
  return {
    lock: () => createRealLockFile(where),
    put: (text) => writeFileSync(where, text),
    putLink: () => symlinkSync(path.join(directory, "elsewhere"), where),
    putUntrusted: (text) => {
      writeFileSync(where, text);
      chownSync(where, 65_534, 65_534);
    },
    fill: () => {
      try {
        writeFileSync(path.join(directory, "big"), Buffer.alloc(1_000_000));
      } catch {
        // The file system is now full, as intended.
      }
    },
    end: () => {
      execFileSync("umount", [directory]);
      rmSync(directory, { recursive: true });
    },
  };
}

describe.each([
  ["fake", fakeWorld],
  ["real", realWorld],
] as const)("the %s lock file", (_name, makeWorld) => {
  let world: World;
  beforeEach(() => {
    world = makeWorld();
  });
  afterEach(() => world.end());

  test("is absent, written, replaced, read back by another process, and removed", async () => {
    expect(await world.lock().read()).toEqual({ kind: "absent" });
    await world.lock().write({ term: 7, node: 4 });
    expect(await world.lock().read()).toEqual({ kind: "ours", content: { term: 7, node: 4 } });
    await world.lock().write({ term: 8, node: 2 });
    expect(await world.lock().read()).toEqual({ kind: "ours", content: { term: 8, node: 2 } });
    await world.lock().remove();
    await world.lock().remove();
    expect(await world.lock().read()).toEqual({ kind: "absent" });
  });

  test.each(["", "relocated\n", "{", "12", "null", '{"term":-1,"node":1}', '{"node":1}'])(
    "another program's text %j counts as present, without a term",
    async (text) => {
      world.put(text);
      expect(await world.lock().read()).toEqual({ kind: "foreign" });
      await world.lock().write({ term: 1, node: 1 });
      expect(await world.lock().read()).toMatchObject({ kind: "ours" });
    },
  );

  test("a symbolic link is refused, for reading, writing and removing", async () => {
    world.putLink();
    const refused = { code: "SYMLINK_REFUSED" };
    await expect(world.lock().read()).rejects.toMatchObject(refused);
    await expect(world.lock().write({ term: 1, node: 1 })).rejects.toMatchObject(refused);
    await expect(world.lock().remove()).rejects.toMatchObject(refused);
  });

  test("another user's file is untrusted", async () => {
    world.putUntrusted('{"term":1,"node":1}');
    expect(await world.lock().read()).toEqual({ kind: "untrusted" });
    await world.lock().write({ term: 2, node: 1 });
    expect(await world.lock().read()).toMatchObject({ kind: "ours" });
  });

  test("a full disk is reported, and the old content stays", async () => {
    await world.lock().write({ term: 1, node: 1 });
    world.fill();
    await expect(world.lock().write({ term: 2, node: 1 })).rejects.toMatchObject({ code: "DISK_FULL" });
    expect(await world.lock().read()).toEqual({ kind: "ours", content: { term: 1, node: 1 } });
  });
});

describe("the real lock file", () => {
  let directory: string;
  beforeEach(() => {
    directory = temporaryDirectory();
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  test("leaves no temporary file behind", async () => {
    await createRealLockFile(path.join(directory, "lock")).write({ term: 1, node: 1 });
    expect(readdirSync(directory)).toEqual(["lock"]);
    expect(readFileSync(path.join(directory, "lock"), "utf8")).toBe('{"term":1,"node":1}\n');
  });

  test("a link in place of a directory is refused, unless only root can have created it", async () => {
    mkdirSync(path.join(directory, "real"));
    mkdirSync(path.join(directory, "open"));
    chmodSync(path.join(directory, "open"), 0o1777);
    symlinkSync(path.join(directory, "real"), path.join(directory, "open", "link"));
    symlinkSync(path.join(directory, "real"), path.join(directory, "link"));
    const planted = createRealLockFile(path.join(directory, "open", "link", "lock"));
    await expect(planted.write({ term: 1, node: 1 })).rejects.toMatchObject({ code: "SYMLINK_REFUSED" });
    expect(existsSync(path.join(directory, "real", "lock"))).toBe(false);
    await createRealLockFile(path.join(directory, "link", "lock")).write({ term: 1, node: 1 });
    expect(existsSync(path.join(directory, "real", "lock"))).toBe(true);
  });

  test("a missing directory, a directory in its place and a relative path are configuration errors", async () => {
    const wrong = { code: "CONFIG_INVALID" };
    await expect(createRealLockFile(path.join(directory, "no", "lock")).read()).rejects.toMatchObject(wrong);
    mkdirSync(path.join(directory, "lock"));
    await expect(
      createRealLockFile(path.join(directory, "lock")).write({ term: 1, node: 1 }),
    ).rejects.toMatchObject(wrong);
    await expect(createRealLockFile("lock").read()).rejects.toMatchObject(wrong);
    await expect(createRealLockFile(`${directory}/../lock`).read()).rejects.toMatchObject(wrong);
  });

  test("a named pipe in its place does not block the reader", async () => {
    execFileSync("mkfifo", [path.join(directory, "lock")]);
    expect(await createRealLockFile(path.join(directory, "lock")).read()).toEqual({ kind: "foreign" });
  });

  test("a link that is repeatedly swapped in for the file is never followed", async () => {
    const where = path.join(directory, "lock");
    const victim = path.join(directory, "victim");
    writeFileSync(victim, "precious");
    const lock = createRealLockFile(where);
    for (let round = 0; round < 50; round += 1) {
      const writing = lock.write({ term: round, node: 1 }).catch(() => undefined);
      symlinkSync(victim, `${where}.new`);
      renameSync(`${where}.new`, where);
      await writing;
      expect(readFileSync(victim, "utf8")).toBe("precious");
      if (existsSync(where)) unlinkSync(where);
    }
  });
});
