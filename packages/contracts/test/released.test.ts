import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { breakingChanges, ERROR_TABLE, EXIT_CODES } from "../src/index.ts";

const readJson = (file: string) => JSON.parse(readFileSync(join(import.meta.dirname, file), "utf8"));
const surface = (release: string, name: string) => readJson(`released/${release}/surface/${name}`);
const schema = (name: string) => readJson(`../../../docs/schemas/${name}`);
/** The released schemas allowed only lower case in `reason`, although those releases sent codes such as REPAIRED. */
const eventSchema = (release: string, name: string) =>
  JSON.parse(JSON.stringify(surface(release, name)), (key, value) =>
    key === "pattern" && value === "^[a-z][a-z0-9_.-]*$" ? "^[a-zA-Z][a-zA-Z0-9_.-]*$" : value,
  );
const SENTENCES = new Set(["description", "title", "summary"]);

it.each(["998cd12", "7f31c106", "5d979295", "7fccb395", "a7e66e5a"])(
  "every exit code of %s is there, and every error has its own",
  (release) => {
    const errors = Object.fromEntries(Object.entries(ERROR_TABLE).map(([code, { exit }]) => [code, exit]));
    const now = { exitCodes: EXIT_CODES, errors };
    expect(breakingChanges(surface(release, "exit-codes.json"), now)).toEqual([]);
  },
);

it("every event can be read by the schema of 998cd12", () => {
  const released = eventSchema("998cd12", "events.schema.json");
  // CloudEvents has no larger integers, so since that release the few nodes with a higher id are named by a string.
  released.properties.nodeid = { anyOf: [{ type: "integer", minimum: 1, maximum: 2_147_483_647 }] };
  expect(breakingChanges(released, schema("events.json"), SENTENCES)).toEqual([]);
});

describe.each(["7f31c106", "5d979295", "7fccb395", "a7e66e5a"])("release %s", (release) => {
  it.each(["events.json", "asyncapi.json"])("can read every event by its %s", (name) => {
    expect(breakingChanges(eventSchema(release, name), schema(name), SENTENCES)).toEqual([]);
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
