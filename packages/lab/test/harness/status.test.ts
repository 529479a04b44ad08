import { expect, it } from "vitest";
import { areNodesRunning, NODE_PROCESSES } from "../../src/status.ts";

it("counts a node as running when all its processes exist, and ignores hosts that are off", () => {
  const all = Object.fromEntries(NODE_PROCESSES.map((name, index) => [name, 100 + index]));
  const { journal, ...most } = all;
  expect(journal).toBeTypeOf("number");
  const running = { power: "on", services: all } as const;
  expect(areNodesRunning([running, { power: "off", services: {} }])).toBe(true);
  expect(areNodesRunning([running, { power: "on", services: most }])).toBe(false);
  expect(areNodesRunning([running, { power: "on", services: {} }])).toBe(false);
});
