import type { VmList } from "@quorate/queries";
import { expect, it } from "vitest";
import { VmFeed } from "../src/vm-feed.ts";

function list(...machines: [vm: string, node: number][]): VmList {
  const lines = machines.map(([vm, node]) => ({ vm, node }) as VmList["machines"][number]);
  return { machines: lines, hosts: [], masterKnown: true };
}

it("sends all VMs once, then only those that changed, appeared or disappeared", () => {
  const feed = new VmFeed();
  expect(feed.update(null)).toBe(null);
  expect(feed.update(list(["a", 1], ["b", 1]))).toMatchObject({
    all: { machines: [{ vm: "a" }, { vm: "b" }] },
  });
  expect(feed.update(list(["a", 1], ["b", 1]))).toBe(null);
  expect(feed.update(list(["a", 1], ["b", 2], ["c", 1]))).toMatchObject({
    change: {
      machines: [
        { vm: "b", node: 2 },
        { vm: "c", node: 1 },
      ],
      gone: [],
    },
  });
  expect(feed.update(list(["b", 2], ["c", 1]))).toMatchObject({ change: { machines: [], gone: ["a"] } });
  expect(feed.update({ ...list(["b", 2], ["c", 1]), masterKnown: false })).toMatchObject({
    change: { machines: [], masterKnown: false },
  });
  expect(feed.update(null)).toEqual({ all: null });
  expect(feed.update(list(["b", 2]))).toMatchObject({ all: { machines: [{ vm: "b" }] } });
});
