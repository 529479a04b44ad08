import { type Peer, receivedCode } from "@quorate/contracts";
import { expect, it } from "vitest";
import { chooseRings, ringsToReset, type RouteRings } from "../src/index.ts";

const SECOND_US = 1_000_000;

/** Node 4, with each ring working or not. */
function peer(...alive: boolean[]): Peer {
  const links = alive.map((isAlive, ring) => ({ ring, hears: isAlive, heard: isAlive, lossPercent: 0 }));
  const reason = { code: receivedCode("heard"), message: "" };
  const rest = { sinceUs: 0, lastHeardUs: 0, bootId: null, incarnation: null, config: null, reason };
  return { node: 4, state: "joined", links, ...rest };
}

it("dials over the lowest working ring, and returns to it after it has worked for ten seconds", () => {
  let rings: RouteRings = new Map();
  const at = (seconds: number, ...alive: boolean[]) => {
    rings = chooseRings(rings, [peer(...alive)], seconds * SECOND_US);
    return rings.get(4)?.ring;
  };
  expect(at(0, true, true)).toBe(0);
  expect(at(1, false, true)).toBe(1);
  expect(at(2, false, false)).toBe(1);
  expect(at(3, true, true)).toBe(1);
  expect(at(12, true, true)).toBe(1);
  expect(at(12.5, false, true)).toBe(1);
  expect(at(13, true, true)).toBe(1);
  expect(at(22, true, true)).toBe(1);
  expect(at(23, true, true)).toBe(0);
  expect(at(24, false, true)).toBe(1);
  expect(at(25, true, false)).toBe(0);
});

it("dials over the first ring while nothing is known", () => {
  expect(chooseRings(new Map(), [peer(false, false)], 0).get(4)?.ring).toBe(0);
});

/** The rings that are reset at each of these states of the links, which are a second apart. */
function resets(...states: boolean[][]): number[][] {
  let rings: RouteRings = new Map();
  return states.map((alive, seconds) => {
    const before = rings;
    rings = chooseRings(before, [peer(...alive)], seconds * SECOND_US);
    return ringsToReset(before, rings, 4);
  });
}

const BOTH = [true, true];
const NONE = [false, false];
const FIRST = [true, false];
const SECOND = [false, true];

it("resets a ring that fails, also while it dials over another, because the peer may have connected there", () => {
  expect(resets(BOTH, SECOND, NONE, BOTH, SECOND, SECOND)).toEqual([[], [0], [], [], [0], []]);
  expect(resets(BOTH, FIRST, FIRST)).toEqual([[], [1], []]);
});

it("resets nothing while no ring works, and then those that have not returned", () => {
  expect(resets(BOTH, NONE, BOTH, NONE, FIRST)).toEqual([[], [], [], [], [1]]);
});

it("resets the ring that it leaves for a lower one", () => {
  const steady = Array.from({ length: 11 }, () => BOTH);
  expect(resets(SECOND, ...steady).flat()).toEqual([0, 1]);
});
