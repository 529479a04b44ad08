import { setImmediate as settle } from "node:timers/promises";
import type { ReplicatedVm } from "@quorate/contracts";
import { expect, it } from "vitest";
import { RedundancyEvents } from "../../src/vm/replication/redundancy-events.ts";
import { ResyncLimits } from "../../src/vm/replication/resync-limits.ts";

it("the host of a VM's only current copy publishes that once, and its end", () => {
  const published: string[] = [];
  const events = new RedundancyEvents(({ name, reason }) => published.push(`${name}: ${reason.message}`));
  const web = (...states: (string | null)[]): ReplicatedVm => ({
    ...{ vm: "web", storage: "", port: 1, disks: [] },
    copies: states.map((state, index) => ({ node: index + 1, paths: [], isRecordedCurrent: true, state })),
  });
  for (const vm of [web("current", "current"), web("outdated", "current")]) events.follow(1, [vm]);
  expect(published).toEqual([]);
  for (const second of [null, "resyncing", "current", "failed"]) events.follow(1, [web("current", second)]);
  events.follow(1, []);
  const found = "problem_found: web has only one copy that is known to be current, on node 1.";
  expect(published).toEqual([
    ...[found, "problem_gone: web has two current copies."],
    ...[found, "problem_gone: web is no longer replicated."],
  ]);
});

it("the resyncs that a host receives share its bandwidth, and a limit is set only when it changes", async () => {
  const given: string[] = [];
  const limits = new ResyncLimits({
    limitResync: async (id, kibPerS) => void given.push(`${id} ${kibPerS}`),
  });
  const follow = async (resyncs: Record<string, string | null>) => {
    const copies = Object.entries(resyncs).map(([replication, resync]) => ({ replication, resync }));
    limits.follow(copies, 2);
    await settle();
    return given.splice(0);
  };
  expect(await follow({ a: "target", b: "target", c: "source" })).toEqual(["a 1024", "b 1024"]);
  expect(await follow({ a: "target", b: "target" })).toEqual([]);
  expect(await follow({ a: null, b: "target" })).toEqual(["b 2048"]);
  limits.follow([{ replication: "b", resync: "target", targetVolumes: 4 }], 2);
  expect(given).toEqual(["b 512"]);
});
