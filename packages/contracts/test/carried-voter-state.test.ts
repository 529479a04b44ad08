import { describe, expect, it } from "vitest";
import {
  type VoterState,
  VOTER_STATE_TEXT_MAX,
  CarriedVoterStateSchema,
  carryVoterState,
  carryShortForm,
  readShortVoterState,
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
  votesSince: [1, 1],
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

describe("the short form of a voter state", () => {
  const { name } = VOTER_STATE;
  const echoOf = (node: number) => ({
    node,
    received: { ...name, ageUs: 7 },
    granted: name,
    sinceLastGrantUs: node,
  });
  const whole: VoterState = {
    ...VOTER_STATE,
    view: { term: 3, number: 1, members: [1, 2, 4].map((node) => ({ node, bootId: name.bootId })) },
    echoes: [1, 2, 3].map(echoOf),
  };
  const form = carryShortForm(whole, [2]);
  const carried = { ...carryVoterState(whole), text: form.text };

  it("names the view, and has the echoes of its receiver and of the nodes outside the view", () => {
    expect(form.echoes.map(({ node }) => node)).toEqual([2]);
    expect(readShortVoterState(carried, form.echoes[0]?.text ?? "")).toEqual({
      ...whole,
      view: { term: 3, number: 1 },
      echoes: [echoOf(3), echoOf(2)],
    });
  });

  it("is rejected if one of its texts does not match the schema, and as a whole voter state", () => {
    for (const echo of ["", "null", "{}"]) expect(readShortVoterState(carried, echo)).toBe(null);
    expect(readShortVoterState({ ...carried, text: "{}" }, JSON.stringify(echoOf(2)))).toBe(null);
    expect(readVoterState(carried)).toBe(null);
  });
});
