import type { PeersMessage } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { LinkLoss } from "../src/link-loss.ts";
import { bootOf } from "./samples.ts";

const SECOND_US = 1_000_000;

/** A membership status with the link to node 4 at the given second. */
function linkAt(second: number, hears: boolean, lossPercent: number): PeersMessage {
  const link = { ring: 0, hears, heard: hears, lossPercent };
  return {
    stampUs: second * SECOND_US,
    node: 2,
    bootId: bootOf(2),
    incarnation: 1,
    patience: 1,
    peers: [
      {
        node: 4,
        state: hears ? "joined" : "failed",
        sinceUs: 0,
        lastHeardUs: null,
        bootId: bootOf(4),
        incarnation: 1,
        config: null,
        links: [link],
        reason: { code: "heard-both-ways", message: "", facts: {} },
      },
    ],
  };
}

describe("lost packets on a link", () => {
  it("are reported once, and again when the loss ends", () => {
    const losses = new LinkLoss();
    const reasons = [0, 8, 9, 1].flatMap((percent, second) =>
      losses.update(linkAt(second, true, percent), SECOND_US),
    );
    expect(reasons.map(({ code }) => code)).toEqual(["link-lossy", "link-clean"]);
  });

  it.each([1, 10])("are not those of an outage that is over, at a token of %i s", (token) => {
    const losses = new LinkLoss();
    const update = (second: number, hears: boolean, percent: number) =>
      losses.update(linkAt(second * token, hears, percent), token * SECOND_US);
    expect(update(0, true, 0)).toEqual([]);
    expect(update(2, false, 100)).toEqual([]);
    // With four heartbeats per second at a token of 1 s, an outage stays among the last hundred for 25 s.
    for (const second of [3, 10, 26]) expect(update(second, true, 40)).toEqual([]);
    expect(update(28, true, 40).map(({ code }) => code)).toEqual(["link-lossy"]);
  });
});
