import type { NodeId } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { clusterOf } from "../src/index.ts";
import { type FaultAction, type ProcessName, QUIET } from "../src/schedule.ts";
import { Simulation } from "../src/simulation.ts";

const TOKEN_MS = 1000;
const MACHINES = 3;
const NODES: readonly NodeId[] = [1, 2, 3];
/** By this time a master is elected and every VM runs. */
const SETTLED_MS = 8000;
const LOOK_MS = 5;
/**
 * The order in which the supervisor restarts the processes. It restarts each one after the node has been healthy for a
 * token.
 */
const ORDER: readonly ProcessName[] = ["distributor", "membership", "evaluator", "actuator"];
const TURN_MS = 1300;
/** The time from the exit of a process until its preloaded successor has taken over. */
const CHANGE_MS = 60;

const us = (ms: number) => Math.round(ms * 1000);

function renewal(node: NodeId, process: ProcessName, atMs: number): FaultAction {
  return { atUs: us(atMs), kind: "crash", node, process, downUs: us(CHANGE_MS) };
}

/** Runs the actions and returns the longest outage of the address and of each VM in ms, and the number of VM starts. */
async function silences(seed: number, actions: FaultAction[], endMs: number) {
  const simulation = new Simulation({
    cluster: clusterOf(seed, NODES.length, TOKEN_MS),
    schedule: { noise: QUIET, machines: MACHINES, actions },
    noiseSeed: seed,
    faultUs: us(endMs),
    healUs: us(10_000),
    trace: false,
  });
  const { world } = simulation;
  const longest: Record<string, number> = {};
  const heardMs: Record<string, number> = {};
  const look = () => {
    const nowMs = world.nowUs / 1000;
    const hosts = [...world.hosts.values()];
    const isServed = (name: string) =>
      hosts.some((host) =>
        name === "address"
          ? host.answers
          : host.up &&
            host.vmKernel?.copies.get(name)?.state === "running" &&
            host.vmKernel.isOpen(name, "network"),
      );
    for (const name of ["address", ...world.vmNames]) {
      longest[name] = Math.max(longest[name] ?? 0, nowMs - (heardMs[name] ?? nowMs));
      if (isServed(name)) heardMs[name] = nowMs;
    }
    world.at(world.nowUs + us(LOOK_MS), look);
  };
  world.at(us(SETTLED_MS), look);
  await simulation.run();
  expect(world.violations).toEqual([]);
  const starts = world.faults.get("vm-start-copy") ?? 0;
  return { longest, starts };
}

describe("a rolling restart", () => {
  it.each([1, 2, 3])("on one host after the other: nothing is silent for long (seed %i)", async (seed) => {
    const turns = NODES.flatMap((node) => ORDER.map((process) => ({ node, process })));
    const atMs = (index: number) => SETTLED_MS + 500 + index * (TURN_MS + seed * 37);
    const actions = turns.map(({ node, process }, index) => renewal(node, process, atMs(index)));
    const { longest, starts } = await silences(seed, actions, atMs(turns.length));
    expect(Math.max(...Object.values(longest)), JSON.stringify(longest)).toBeLessThan(TOKEN_MS / 10);
    expect(starts).toBe(MACHINES);
  });
});

describe("a process whose new program is broken", () => {
  it.each(ORDER)("%s: nothing is silent for longer than when the host dies", async (process) => {
    const atUs = us(SETTLED_MS + 500);
    for (const node of NODES) {
      const broken: FaultAction = { atUs, kind: "crash", node, process, downUs: us(20_000) };
      const { longest } = await silences(3, [broken], SETTLED_MS + 25_000);
      const { address = 0, ...machines } = longest;
      expect(address, JSON.stringify(longest)).toBeLessThan(1.5 * TOKEN_MS);
      expect(Math.max(...Object.values(machines)), JSON.stringify(longest)).toBeLessThan(9 * TOKEN_MS);
    }
  });
});
