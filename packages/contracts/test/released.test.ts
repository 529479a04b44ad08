import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { breakingChanges, ERROR_TABLE, EXIT_CODES } from "../src/index.ts";

const readJson = (file: string) => JSON.parse(readFileSync(join(import.meta.dirname, file), "utf8"));
const surface = (name: string) => readJson(`released/a7e66e5a/surface/${name}`);
const schema = (name: string) => readJson(`../../../docs/schemas/${name}`);
const SENTENCES = new Set(["description", "title", "summary"]);

describe("compared with the previous release", () => {
  it("every exit code is there, and every error has the same one", () => {
    const errors = Object.fromEntries(Object.entries(ERROR_TABLE).map(([code, { exit }]) => [code, exit]));
    expect(breakingChanges(surface("exit-codes.json"), { exitCodes: EXIT_CODES, errors })).toEqual([]);
  });

  it.each(["events.json", "asyncapi.json"])("every event can be read by its %s", (name) => {
    expect(breakingChanges(surface(name), schema(name), SENTENCES)).toEqual([]);
  });
});

describe("the compatibility check", () => {
  const old = { id: 4, state: "joined", sinceMs: 12, note: null, peers: [{ id: 2 }, { id: 8 }] };
  const changesWith = (now: object) => breakingChanges(old, { ...old, ...now }, new Set(["sinceMs", "note"]));

  it("reports a changed value or type, and a missing key or element", () => {
    expect(changesWith({ state: "alive" })).toEqual(['state was "joined" and is "alive"']);
    expect(changesWith({ sinceMs: "12" })).toEqual(["sinceMs was a number and is a string"]);
    expect(changesWith({ note: undefined })).toEqual(["note is gone"]);
    expect(changesWith({ peers: [{ id: 8 }] })).toEqual(["peers[0].id was 2 and is 8"]);
    expect(changesWith({ peers: [] })).toEqual(["peers[0] is gone", "peers[1] is gone"]);
    expect(changesWith({ peers: { 2: {} } })).toEqual(["peers is no list any more"]);
  });

  it("ignores additions, reordering, and new values of keys that may vary", () => {
    expect(
      changesWith({ sinceMs: 99, note: "said", name: "a", peers: [{ id: 8 }, { id: 1 }, { id: 2, up: 1 }] }),
    ).toEqual([]);
  });
});
