import { rmSync } from "node:fs";
import type { ConsoleToken } from "@quorate/contracts";
import {
  addConsoleToken,
  addNode,
  type ConfDocument,
  setConfigVersion,
  setHostKeys,
  setNodePrio,
  setValue,
  setWitness,
} from "@quorate/corosync-conf";
import { parseConfiguration } from "@quorate/queries";
import { makeHostKey } from "@quorate/runtime";
import { CLUSTER_CONF, mentioning, temporaryDirectory } from "@quorate/testing";
import { afterAll, describe, expect, it } from "vitest";
import {
  applicable,
  refuseRevokedKeys,
  type Replacement,
  restorable,
} from "../src/commands/config/revocations.ts";

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

const KEY = makeHostKey(directory, 9).name;
const ANNA: ConsoleToken = { name: "anna", role: "operator", fingerprint: "a".repeat(64) };
const BERTA: ConsoleToken = {
  name: "berta",
  role: "vm-operator",
  fingerprint: "b".repeat(64),
  expires: "2030-01-31T12:00:00.000Z",
};

type Edit = (document: ConfDocument) => ConfDocument;
const token =
  (added: ConsoleToken): Edit =>
  (document) =>
    addConsoleToken(document, added);
const node9 =
  (key: string | null): Edit =>
  (document) =>
    setValue(
      addNode(document, { id: 9, addresses: ["172.31.223.49"], name: null, prio: 1, key }),
      ["quorum", "expected_votes"],
      "4",
    );
const ownKeys: Edit = (document) =>
  [2, 4, 8].reduce((each, id) => setHostKeys(each, id, [makeHostKey(directory, id).name]), document);
const witness: Edit = (document) =>
  setWitness(document, { id: 20, address: "192.0.2.1", port: 5405, key: KEY });

function version(number: number, ...edits: Edit[]) {
  const first = setConfigVersion(parseConfiguration(CLUSTER_CONF, "file").document, number);
  return parseConfiguration(edits.reduce((document, edit) => edit(document), first).text, "file");
}
const configOf = ({ document }: Replacement) => parseConfiguration(document.text, "result").config;

describe("a restored version", () => {
  it("has the running tokens, and its own priorities", () => {
    const running = version(5, token(BERTA), (document) => setNodePrio(document, 2, 7));
    const config = configOf(restorable(version(1, token(ANNA)), running));
    expect(config.console?.tokens).toEqual([BERTA]);
    expect(config.nodes[0]).toMatchObject({ id: 2, prio: 99 });
  });

  it.each([
    ["removed", version(1, node9(KEY)), version(5)],
    ["added", version(1), version(5, node9(KEY))],
  ])("has the running nodes and votes after a node was %s", (_, earlier, running) => {
    const { nodes, totalVotes } = running.config;
    const restored = restorable(earlier, running);
    expect(configOf(restored)).toMatchObject({ nodes, totalVotes });
    expect(restored.warnings).toHaveLength(1);
  });

  it("lacks a removed witness", () => {
    expect(configOf(restorable(version(1, ownKeys, witness), version(5, ownKeys))).witness).toBeUndefined();
  });

  it("is otherwise unchanged", () => {
    const earlier = version(1, token(ANNA));
    expect(restorable(earlier, version(5, token(ANNA)))).toEqual({
      document: earlier.document,
      warnings: [],
    });
  });
});

describe("an applied file", () => {
  it.each([1, 5, 6])("of version %i does not revive a token", (number) => {
    const applied = applicable(version(number, token(ANNA), token(BERTA)), version(5, token(BERTA)).config);
    expect(configOf(applied).console?.tokens).toEqual([BERTA]);
    expect(applied.warnings).toEqual([mentioning("quorate token create")]);
  });

  it("removes a token only if it is a current copy", () => {
    const running = version(5, token(BERTA)).config;
    expect(configOf(applicable(version(4), running)).console?.tokens).toEqual([BERTA]);
    expect(configOf(applicable(version(5), running)).console?.tokens ?? []).toEqual([]);
  });

  it.each([
    ["a node whose key is in the history", version(6, node9(KEY)), true],
    ["a node of an old file, which the history has lost", version(1, node9(KEY)), false],
    ["a node with the common key", version(5, node9(null)), false],
    ["a witness whose key is in the history", version(6, ownKeys, witness), true],
    ["a witness of an old file", version(1, ownKeys, witness), false],
  ])("is refused with %s", async (_, file, wasListed) => {
    const running = version(5, ownKeys).config;
    const apply = async () =>
      refuseRevokedKeys(configOf(applicable(file, running)), running, async () => wasListed);
    await expect(apply()).rejects.toMatchObject({ code: "UNSAFE" });
  });

  it.each([
    ["adds a node with a new key", version(5, node9(KEY)), version(5, ownKeys)],
    ["adds a node where all have the common key", version(1, node9(null)), version(5)],
    ["removes a node", version(1), version(5, node9(KEY))],
  ])("%s", (_, file, running) => {
    expect(applicable(file, running.config)).toEqual({ document: file.document, warnings: [] });
  });
});
