import fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  type VoterState,
  VOTER_STATE_TEXT_MAX,
  CarriedVoterStateSchema,
  carryVoterState,
  narrowEchoes,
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

describe("narrowing the echoes", () => {
  const nodes = fc.subarray([1, 2, 11, 12, 21, 4_294_967_295]);
  const name = { bootId: "a1".repeat(8), atUs: 123_456 };
  const echoOf = (node: number, isHeard = true) => ({
    node,
    received: isHeard ? { ...name, ageUs: 7 } : null,
    granted: isHeard ? name : null,
    sinceLastGrantUs: node,
  });

  it("keeps the receiver's and those of nodes outside the view, and changes nothing else", () => {
    const imitation = `,"view":{"term":1,"number":1,"members":[]},"echoes":[${JSON.stringify(echoOf(1))}]`;
    const messages = fc.constantFrom("", imitation, `${imitation},`, "\\", "$& ü");
    fc.assert(
      fc.property(
        nodes,
        nodes,
        nodes,
        fc.constantFrom(1, 12, 5),
        messages,
        (members, echoed, heard, receiver, message) => {
          const whole: VoterState = {
            ...VOTER_STATE,
            view: {
              term: 3,
              number: 1,
              members: members.map((node) => ({ node, bootId: heard.includes(node) ? name.bootId : null })),
            },
            able: { ...VOTER_STATE.able, message },
            echoes: echoed.map((node) => echoOf(node, heard.includes(node))),
            other: "met",
          };
          const carried = carryVoterState(whole);
          const echoes = whole.echoes.filter(({ node }) => node === receiver || !members.includes(node));
          expect(narrowEchoes(carried.text, receiver)).toBe(carryVoterState({ ...whole, echoes }).text);
        },
      ),
    );
  });

  it("leaves a text in another form whole", () => {
    const { text } = carryVoterState({ ...VOTER_STATE, echoes: [echoOf(2), echoOf(4)] });
    expect(narrowEchoes(text, 2)).not.toBe(text);
    for (const other of [
      "",
      text.slice(0, -9),
      text.replace('"sinceLastGrantUs":2', '"via":[1,{"node":4}],"sinceLastGrantUs":2'),
      text.replace('"members":[{"node":4', '"members":[{"node":4,"site":"a"'),
    ])
      expect(narrowEchoes(other, 2)).toBe(other);
  });
});
