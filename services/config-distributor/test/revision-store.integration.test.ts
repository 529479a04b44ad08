import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { receivedCode } from "@quorate/contracts";
import type { StoredRevision } from "@quorate/core-config";
import { revisionDigest } from "@quorate/corosync-conf";
import { createLogger } from "@quorate/runtime";
import { memoryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { RevisionStore, HISTORY_LIMIT } from "../src/revision-store.ts";
import { createRevisionTools } from "../src/revision-tools.ts";
import { ORIGINAL } from "./fixture.ts";

const tools = createRevisionTools();
const logger = createLogger({ service: "test", node: 2, level: "silent" });

let stateDir: string;
let config: string;

beforeEach(() => {
  stateDir = memoryDirectory("quorate-store-");
  config = join(stateDir, "config");
});

afterEach(() => {
  rmSync(stateDir, { recursive: true, force: true });
});

function initialise(text: string | Uint8Array = ORIGINAL): void {
  mkdirSync(config, { recursive: true });
  writeFileSync(join(config, "running.conf"), text);
}

function open() {
  return RevisionStore.open({ stateDir, configFile: join(stateDir, "cluster.conf") }, tools, logger);
}

function revision(term: number, version: number, note = ""): StoredRevision {
  const text = ORIGINAL.replace("config_version: 1", `config_version: ${version}`).replace(
    "original's",
    `x ${note}`,
  );
  return {
    ref: { term, version, digest: revisionDigest(text) },
    text,
    from: 4,
    reason: { code: receivedCode("TEST"), message: "test" },
    stickinessDue: false,
  };
}

describe("the revision store", () => {
  it("gives the file that `quorate init` wrote term 0", async () => {
    initialise();
    const opened = await open();
    expect(opened.revision).toMatchObject({
      ref: { term: 0, version: 1, digest: revisionDigest(ORIGINAL) },
      from: null,
    });
    expect(JSON.parse(readFileSync(join(config, "running.json"), "utf8").split("\n")[1] ?? "")).toMatchObject(
      {
        term: 0,
        version: 1,
      },
    );
  });

  it("treats an empty directory as missing state, not as a new node", async () => {
    await expect(open()).rejects.toMatchObject({ code: "STATE_MISSING" });
  });

  it("reads back what was written, with its source and whether stickiness is due", async () => {
    initialise();
    const { store } = await open();
    const written = { ...revision(3, 7), stickinessDue: true };
    expect(await store.write(written)).toEqual({ ok: true });
    expect((await open()).revision).toEqual(written);
    expect(readFileSync(join(config, "running.conf"), "utf8")).toBe(written.text);
  });

  it("completes an interrupted write, where the history is ahead of running.conf", async () => {
    initialise();
    const { store } = await open();
    await store.write(revision(1, 2));
    const conf = readFileSync(join(config, "running.conf"));
    const json = readFileSync(join(config, "running.json"));
    await store.write(revision(1, 3));
    // This simulates a crash after the history entry was written, but before the derived files.
    writeFileSync(join(config, "running.json"), json);
    expect((await open()).revision).toEqual(revision(1, 3));
    writeFileSync(join(config, "running.conf"), conf);
    writeFileSync(join(config, "running.json"), json);
    expect((await open()).revision).toEqual(revision(1, 3));
    expect(readFileSync(join(config, "running.conf"), "utf8")).toBe(revision(1, 3).text);
  });

  it("skips a torn entry, and fails when no file can be trusted", async () => {
    initialise();
    const { store } = await open();
    await store.write(revision(1, 2));
    const history = join(config, "history");
    writeFileSync(join(history, "000000000009-000000000009.json"), "quorate-state 1 sha256=00\n{");
    expect((await open()).revision).toEqual(revision(1, 2));
    for (const name of readdirSync(history)) writeFileSync(join(history, name), "torn");
    expect((await open()).revision).toMatchObject(revision(1, 2));
    for (const name of readdirSync(history)) writeFileSync(join(history, name), "torn");
    writeFileSync(join(config, "running.conf"), "torn");
    await expect(open()).rejects.toMatchObject({ code: "STATE_CORRUPT" });
  });

  it("preserves the bytes of a legacy code page", async () => {
    const bytes = Buffer.concat([Buffer.from("# caf\xe9\n", "latin1"), Buffer.from(ORIGINAL)]);
    initialise(bytes);
    const { store, revision: opened } = await open();
    await store.write({ ...opened, ref: { ...opened.ref, term: 1 } });
    expect(readFileSync(join(config, "running.conf"))).toEqual(bytes);
    // The text must survive being sent over the bus as JSON.
    expect(revisionDigest(JSON.parse(JSON.stringify(opened.text)) as string)).toBe(opened.ref.digest);
    expect((await open()).revision.ref.term).toBe(1);
  });

  it("retains the newest revisions, and only the first and last stamp of the same content", async () => {
    initialise();
    const { store } = await open();
    for (let term = 1; term <= 5; term++)
      await store.write({ ...revision(term, 1), text: revision(term, 1).text });
    expect(store.history(100).map(({ ref }) => ref.term)).toEqual([5, 1, 0]);
    for (let version = 2; version <= HISTORY_LIMIT + 20; version++) await store.write(revision(6, version));
    expect(store.history(1000)).toHaveLength(HISTORY_LIMIT + 1);
    expect(readdirSync(join(config, "history"))).toHaveLength(HISTORY_LIMIT + 1);
    expect(store.history(1)[0]?.ref.version).toBe(HISTORY_LIMIT + 20);
    expect(store.hasDigest(revision(6, 150).ref.digest)).toBe(true);
    expect(store.hasDigest(revision(6, 3).ref.digest)).toBe(false);
    expect((await open()).store.history(1000)).toHaveLength(HISTORY_LIMIT + 1);
  });

  it("retains the last revision with a revoked key beyond that limit", async () => {
    initialise();
    const key = "A".repeat(44);
    const withKey = (version: number) => revision(1, version, `\nhost_key: ${key}`);
    const { store } = await open();
    for (const version of [2, 3]) await store.write(withKey(version));
    for (let version = 4; version <= HISTORY_LIMIT + 9; version++)
      await store.write(revision(1, version, `host_key: ${key}`));
    expect(store.history(1000)).toHaveLength(HISTORY_LIMIT + 2);
    expect((await open()).store.digestsWith(key)).toEqual([withKey(3).ref.digest]);
  });

  it("retains the first version and the last applied files beyond that limit", async () => {
    initialise();
    const { store } = await open();
    await store.write(revision(1, 2));
    await store.write({ ...revision(1, 3), reason: { code: "operator_apply", message: "Applied." } });
    for (let version = 4; version <= HISTORY_LIMIT + 9; version++) await store.write(revision(1, version));
    expect(
      store
        .history(1000)
        .slice(-3)
        .map(({ ref }) => ref.version),
    ).toEqual([10, 3, 1]);
  });

  it("reports whether a failed write may still be on disk", async () => {
    initialise();
    const { store } = await open();
    rmSync(join(config, "history"), { recursive: true });
    expect(await store.write(revision(1, 2))).toMatchObject({ ok: false, surelyAbsent: true });
    mkdirSync(join(config, "history"));
    // The history entry can be written, but running.json cannot.
    rmSync(join(config, "running.json"));
    mkdirSync(join(config, "running.json"));
    expect(await store.write(revision(1, 3))).toMatchObject({ ok: false, surelyAbsent: false });
  });
});
