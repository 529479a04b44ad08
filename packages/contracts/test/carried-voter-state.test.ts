import { describe, expect, it } from "vitest";
import {
  type VoterState,
  VOTER_STATE_TEXT_MAX,
  CarriedVoterStateSchema,
  carryVoterState,
  readVoterState,
} from "../src/index.ts";

const VOTER_STATE: VoterState = {
  node: 4,
  name: { bootId: "0".repeat(16), atUs: 5 },
  changed: true,
  tokenMs: 1000,
  term: 3,
  follows: 4,
  master: true,
  released: null,
  preVote: null,
  preVoteFor: null,
  view: { term: 3, number: 1, members: [{ node: 4, bootId: "0".repeat(16) }] },
  out: false,
  clean: null,
  stored: { term: 3, version: 2, digest: "c".repeat(64) },
  committed: null,
  able: { ok: true, code: "OK", message: "" },
  amnesic: false,
  leaving: false,
  echoes: [],
};

describe("a carried voter state", () => {
  it("survives a round trip through JSON", () => {
    const carried = carryVoterState(VOTER_STATE);
    expect(readVoterState(CarriedVoterStateSchema.parse(JSON.parse(JSON.stringify(carried))))).toEqual(
      VOTER_STATE,
    );
  });

  it("takes its node and name from the clear fields, whatever its text claims", () => {
    const carried = carryVoterState(VOTER_STATE);
    const { stored: _stored, ...foreign } = VOTER_STATE;
    const forged = {
      ...carried,
      text: JSON.stringify({ ...foreign, node: 8, name: { bootId: "x", atUs: 9 } }),
    };
    expect(readVoterState(forged)).toEqual(VOTER_STATE);
  });

  it("is rejected if its text does not match the schema", () => {
    const carried = carryVoterState(VOTER_STATE);
    for (const text of ["", "{", "null", "[]", "7", "{}", carried.text.replace('"term":3', '"term":-3')]) {
      expect(readVoterState({ ...carried, text })).toBe(null);
    }
    expect(
      CarriedVoterStateSchema.safeParse({ ...carried, text: "x".repeat(VOTER_STATE_TEXT_MAX + 1) }).success,
    ).toBe(false);
  });
});
