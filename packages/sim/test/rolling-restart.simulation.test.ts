import type { NodeId } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { clusterOf } from "../src/index.ts";
import { type FaultAction, type ProcessName, QUIET } from "../src/schedule.ts";
import { Simulation } from "../src/simulation.ts";
import { sampleOf, seedsFor } from "./series.ts";

const TOKEN_MS = 1000;
const VM_COUNT = 3;
const NODES: readonly NodeId[] = [1, 2, 3];
/** By this time a master is elected and every VM runs. */
const SETTLED_MS = 8000;
const POLL_MS = 5;
/**
 * The order in which the supervisor restarts the processes. It restarts each one after the node has been healthy for a
 * token.
 */
const ORDER: readonly ProcessName[] = ["distributor", "membership", "evaluator", "actuator"];
const INTERVAL_MS = 1300;
/** The time from the exit of a process until its preloaded successor has taken over. */
const CHANGE_MS = 60;

const us = (ms: number) => Math.round(ms * 1000);

function restart(node: NodeId, process: ProcessName, atMs: number): FaultAction {
  return { atUs: us(atMs), kind: "crash", node, process, downUs: us(CHANGE_MS) };
}

/** Runs the actions and returns the longest outage of the address and of each VM in ms, and the number of VM starts. */
async function longestOutages(seed: number, actions: FaultAction[], endMs: number) {
  const simulation = new Simulation({
    cluster: clusterOf(seed, NODES.length, TOKEN_MS),
    schedule: { noise: QUIET, machines: VM_COUNT, actions },
    noiseSeed: seed,
    faultUs: us(endMs),
    healUs: us(10_000),
    trace: false,
  });
  const { world } = simulation;
  const longest: Record<string, number> = {};
  const heardMs: Record<string, number> = {};
  const poll = () => {
    const nowMs = world.nowUs / 1000;
    const hosts = [...world.hosts.values()];
    const isServed = (name: string) =>
      hosts.some((host) =>
        name === "address"
          ? host.answers
          : host.up &&
            host.vmKernel?.instances.get(name)?.state === "running" &&
            host.vmKernel.isOpen(name, "network"),
      );
    for (const name of ["address", ...world.vmNames]) {
      longest[name] = Math.max(longest[name] ?? 0, nowMs - (heardMs[name] ?? nowMs));
      if (isServed(name)) heardMs[name] = nowMs;
    }
    world.at(world.nowUs + us(POLL_MS), poll);
  };
  world.at(us(SETTLED_MS), poll);
  await simulation.run();
  expect(world.violations).toEqual([]);
  const starts = world.faults.get("vm-start-instance") ?? 0;
  return { longest, starts };
}

describe("a rolling restart", () => {
  it.each(seedsFor({ short: 1, long: 3 }))(
    "of one host after the other causes no long outage (seed %i)",
    async (seed) => {
      const restarts = NODES.flatMap((node) => ORDER.map((process) => ({ node, process })));
      const atMs = (index: number) => SETTLED_MS + 500 + index * (INTERVAL_MS + seed * 37);
      const actions = restarts.map(({ node, process }, index) => restart(node, process, atMs(index)));
      const { longest, starts } = await longestOutages(seed, actions, atMs(restarts.length));
      expect(Math.max(...Object.values(longest)), JSON.stringify(longest)).toBeLessThan(TOKEN_MS / 10);
      expect(starts).toBe(VM_COUNT);
    },
  );
});

describe("a process whose new program is broken", () => {
  it.each(ORDER)("%s: no outage is longer than after the loss of the host", async (process) => {
    const atUs = us(SETTLED_MS + 500);
    for (const node of sampleOf(NODES, 3)) {
      const broken: FaultAction = { atUs, kind: "crash", node, process, downUs: us(20_000) };
      const { longest } = await longestOutages(3, [broken], SETTLED_MS + 25_000);
      const { address = 0, ...vms } = longest;
      expect(address, JSON.stringify(longest)).toBeLessThan(1.5 * TOKEN_MS);
      expect(Math.max(...Object.values(vms)), JSON.stringify(longest)).toBeLessThan(9 * TOKEN_MS);
    }
  });
});
