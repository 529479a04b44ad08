/**
 * However the files on disk are damaged, the node either starts with a verified config revision or reports why it
 * cannot.
 */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { receivedCode } from "@quorate/contracts";
import type { StoredRevision } from "@quorate/core-config";
import { revisionDigest } from "@quorate/corosync-conf";
import { createLogger, readRunningRevision, writeStateFileSync } from "@quorate/runtime";
import { memoryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { RevisionStore } from "../src/revision-store.ts";
import { createRevisionTools } from "../src/revision-tools.ts";

const tools = createRevisionTools();
const logger = createLogger({ service: "test", node: 2, level: "silent" });
/** The text is short, because the tests flip each of its bits. */
const ORIGINAL = `totem {
 config_version: 1
 cluster_name: V
 transport: udpu
}
nodelist {
 node {
  ring0_addr: 10.0.0.1
  nodeid: 2
 }
 node {
  ring0_addr: 10.0.0.2
  nodeid: 4
 }
}
`;
const newText = ORIGINAL.replace("config_version: 1", "config_version: 2");
const newest: StoredRevision = {
  ref: { term: 3, version: 2, digest: revisionDigest(newText) },
  text: newText,
  from: 4,
  reason: { code: receivedCode("TEST"), message: "test" },
  stickinessDue: true,
};
const ENTRY = "history/000000000003-000000000002.json";

let stateDir: string;
let configFile: string;

beforeEach(() => {
  stateDir = memoryDirectory("quorate-damaged-");
  configFile = join(stateDir, "cluster.conf");
  mkdirSync(join(stateDir, "config"));
  writeFileSync(join(stateDir, "config", "running.conf"), ORIGINAL);
});
afterEach(() => rmSync(stateDir, { recursive: true, force: true }));

function at(name: string): string {
  return join(stateDir, "config", name);
}

function open() {
  return RevisionStore.open({ stateDir, configFile }, tools, logger);
}

function read() {
  return readRunningRevision({ stateDir, configFile });
}

/** Creates the files that the distributor and the evaluator leave after a configuration change. */
async function written(): Promise<void> {
  const { store } = await open();
  expect(await store.write(newest)).toEqual({ ok: true });
  writeStateFileSync(join(stateDir, "evaluator.json"), { stored: newest.ref });
}

/** Creates the files that `quorate init` leaves. */
function initialised(): void {
  const ref = { term: 0, version: 1, digest: revisionDigest(ORIGINAL) };
  writeStateFileSync(at("running.json"), ref);
  writeStateFileSync(join(stateDir, "evaluator.json"), { stored: ref });
}

function* damages(good: Buffer): Generator<Buffer> {
  for (let length = 0; length < good.length; length++) yield good.subarray(0, length);
  for (let bit = 0; bit < good.length * 8; bit++) {
    const flipped = Buffer.from(good);
    flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
    yield flipped;
  }
}

describe("one damaged file", { timeout: 180_000 }, () => {
  it.each(["running.conf", "running.json", "../evaluator.json"])(
    "each truncation and each flipped bit of %s leaves the document as it was",
    async (name) => {
      await written();
      const good = readFileSync(at(name));
      for (const bad of damages(good)) {
        writeFileSync(at(name), bad);
        const revision = read();
        expect(revision.text).toBe(newText);
        expect(revision.ref).toMatchObject(newest.ref);
      }
    },
  );

  it.each(["running.conf", "running.json", ENTRY])(
    "the distributor puts %s right, and keeps what it refused",
    async (name) => {
      await written();
      const good = readFileSync(at(name));
      const all = [...damages(good)];
      for (let index = 0; index < all.length; index += 101) {
        writeFileSync(at(name), all[index] ?? good);
        const { revision, store } = await open();
        expect(revision).toEqual(newest);
        expect(store.history(1)[0]?.ref).toEqual(newest.ref);
        expect(readFileSync(at("running.conf"), "utf8")).toBe(newText);
        expect(read()).toMatchObject({ source: "running.json", refused: null });
        rmSync(at(`${name}.refused`));
      }
    },
  );

  it("before the first change, the evaluator's stored ref verifies the revision", () => {
    initialised();
    for (const bad of damages(readFileSync(at("running.json")))) {
      writeFileSync(at("running.json"), bad);
      expect(read()).toMatchObject({ source: "evaluator", ref: { term: 0, version: 1 } });
    }
  });
});

it("files that are damaged while the service runs are rewritten from memory", async () => {
  await written();
  const { store, revision } = await open();
  expect(await store.repair(revision)).toBe(false);
  for (const name of ["running.conf", "running.json"]) {
    writeFileSync(at(name), "torn");
    expect(await store.repair(revision)).toBe(true);
    expect(read()).toMatchObject({ source: "running.json", ref: newest.ref, refused: null });
  }
  rmSync(at("running.conf"));
  expect(await store.repair(revision)).toBe(true);
  expect(await store.repair(revision)).toBe(false);
  expect((await open()).revision).toEqual(newest);
});

describe("when no stored file can verify the revision", { timeout: 180_000 }, () => {
  it("the node starts from the operator's file, so that it can find the others", async () => {
    await written();
    writeFileSync(at("running.conf"), "torn");
    writeFileSync(at("running.json"), "torn");
    for (const name of readdirSync(at("history"))) writeFileSync(at(`history/${name}`), "torn");
    expect(() => read()).toThrow(expect.objectContaining({ code: "STATE_CORRUPT" }));
    await expect(open()).rejects.toMatchObject({
      code: "STATE_CORRUPT",
      hint: expect.stringContaining("another node"),
    });
    // The text that the distributor last wrote there matches the evaluator's ref, so nothing is lost.
    writeFileSync(configFile, newText);
    expect(read()).toMatchObject({ source: "operator's file", ref: newest.ref });
    // Any other text gets term 0, which is older than the evaluator's ref, so the config store catches up before it is
    // relied on.
    writeFileSync(configFile, ORIGINAL);
    const { revision } = await open();
    expect(revision).toMatchObject({ ref: { term: 0, version: 1 }, text: ORIGINAL });
    expect(read()).toMatchObject({ source: "running.json", ref: { term: 0 } });
  });

  it("a running.conf without other files counts as placed by hand, and an empty directory is an error", async () => {
    expect(read()).toMatchObject({ source: "placed by hand", ref: null, refused: null });
    rmSync(at("running.conf"));
    writeFileSync(configFile, ORIGINAL);
    expect(() => read()).toThrow(expect.objectContaining({ code: "STATE_MISSING" }));
    await expect(open()).rejects.toMatchObject({ code: "STATE_MISSING" });
  });

  it("a damaged running.conf is rejected if only its digest is stored elsewhere", () => {
    initialised();
    for (const bad of damages(readFileSync(at("running.conf")))) {
      writeFileSync(at("running.conf"), bad);
      expect(() => read()).toThrow(expect.objectContaining({ code: "STATE_CORRUPT" }));
    }
  });
});
