import type { DiskCopy, Replication } from "@quorate/contracts";
import { expect, it } from "vitest";
import { type RebuildView, whyRebuild } from "../../src/index.ts";

const copy = (node: number): DiskCopy => ({
  ...{ id: `0000000${node}`, node, paths: [], hasOwnFiles: true },
  ...{ stage: "created", isCurrent: true, stamp: null },
});
const [OWN, OTHER, THIRD] = [copy(1), copy(2), copy(3)];
const RECORD: Replication = {
  ...{ id: OWN.id, epoch: 1, vmNumber: 1, port: 17_400, secret: "", disks: [], spared: [] },
  copies: [OWN, OTHER],
};
const VIEW: RebuildView = {
  nodes: [1, 2, 3],
  rebuildAfterMs: 1000,
  awayMs: () => 0,
  stateOf: () => "current",
};
const why = (view: Partial<RebuildView>, record: Partial<Replication> = {}) =>
  whyRebuild({ ...RECORD, ...record }, OWN, { ...VIEW, ...view });
const secondIs = (state: string) => ({ stateOf: (each: DiskCopy) => (each === OWN ? "current" : state) });

it("a second copy is rebuilt if it is missing or lost, or if its host was removed or stays away", () => {
  expect(why({}, { copies: [OWN] })).toBe("it has none");
  expect(why(secondIs("lost"))).toBe("node 2 has lost its copy");
  expect(why({ nodes: [1, 3] })).toBe("node 2 was removed");
  expect(why({ awayMs: () => 1000 })).toContain("node 2 has been away");
});

it("it is kept while its host may return, or can repair it", () => {
  expect([why({}), why({ awayMs: () => 999 }), why(secondIs("failed"))]).toEqual([null, null, null]);
});

it("it is kept while the first copy is not known to be current, because it may be the only good one", () => {
  expect(why({ nodes: [1, 3], stateOf: () => "unverified" })).toBeNull();
});

it("none is built while the replication ends, or while one is ordered on a host that is there", () => {
  const replacement = { keep: OWN.id, copy: THIRD };
  expect(why({}, { copies: [OWN], end: "ending" })).toBeNull();
  expect(why({ nodes: [1, 3] }, { replacement })).toBeNull();
  expect(why({ nodes: [1, 4] }, { replacement })).toBe("node 2 was removed");
});
