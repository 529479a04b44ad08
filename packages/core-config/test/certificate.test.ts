import type { NodeConfig } from "@quorate/contracts";
import { expect, it } from "vitest";
import {
  type CertificateKnowledge,
  isReplacementDue,
  nextCertificateStep,
  withHolders,
} from "../src/certificate.ts";

/** Each argument is the keys of one node. */
const listOf = (...keys: string[]): NodeConfig[] =>
  keys.map((own, index) => ({
    id: index + 1,
    addresses: [],
    prio: 1,
    replication: true,
    votes: 1,
    keys: own.split(" "),
  }));

it.each([
  ["a node was removed", [listOf("a", "b"), listOf("a")], true],
  ["a node came and went", [listOf("a"), listOf("a", "b"), listOf("a")], true],
  ["a key was rotated", [listOf("a"), listOf("c a"), listOf("c")], true],
  ["the common key was retired", [listOf("common"), listOf("a common"), listOf("a")], true],
  ["a rotation is under way", [listOf("a"), listOf("c a")], false],
  ["a node was added", [listOf("a"), listOf("a", "b")], false],
  ["a node got a new disk", [listOf("a"), listOf("c")], false],
])("knows whether a replacement is due after %s", (_, lists, isDue) => {
  const holders = lists.reduce<string[]>((known, list) => withHolders(known, list), []);
  expect(isReplacementDue(holders, lists.at(-1) ?? [])).toBe(isDue);
});

const fine = { generation: 5, table: "t", isDue: false };
const due = { ...fine, isDue: true };
const stepWith = (
  own: CertificateKnowledge["own"],
  other: typeof fine | "silent" | "unsupported",
  nodes = listOf("a", "b"),
) => nextCertificateStep(nodes, { self: 1, own, others: new Map([[2, other]]), nowS: 0 });

it("replaces the certificate only if every member can take the new one", () => {
  expect(stepWith(fine, due)).toEqual({ kind: "replace", generation: 6 });
  for (const other of ["silent", "unsupported", { ...due, table: "older" }] as const)
    expect(stepWith(due, other)).toEqual({ kind: "wait" });
  expect(stepWith(due, due, listOf("a", "b common"))).toEqual({ kind: "done" });
});

it("spreads the newest certificate, unless its own replacement is due", () => {
  expect(stepWith(fine, { ...due, generation: 4 })).toEqual({ kind: "send", to: [2] });
  expect(stepWith(due, { ...fine, generation: 7 })).toEqual({ kind: "fetch", from: 2 });
  expect(stepWith(fine, { ...due, generation: 7 })).toEqual({ kind: "replace", generation: 8 });
});

it("asks a silent member again, but not one that cannot read its certificate", () => {
  expect(stepWith(fine, "silent")).toEqual({ kind: "wait" });
  expect(stepWith(fine, "unsupported")).toEqual({ kind: "done" });
});
