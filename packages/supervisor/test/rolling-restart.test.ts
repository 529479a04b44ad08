import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { rollingRestart } from "../src/rolling-restart.ts";
import { mayRestart } from "../src/restart-slot.ts";
import type { SupervisedProcess } from "../src/supervised-process.ts";

/** Creates fake processes that record their replacement, on a fake node whose problems depend on what was replaced. */
function node(problemsAfter: (replaced: readonly string[]) => Record<string, string> = () => ({})) {
  const replaced: string[] = [];
  const waiting = new Set<string>();
  const process = (name: string, fault?: string) =>
    ({
      program: { name },
      load(signal: AbortSignal) {
        if (fault !== undefined) return Promise.reject(new Error(fault));
        waiting.add(name);
        signal.addEventListener("abort", () => waiting.delete(name));
        return Promise.resolve(null);
      },
      replace() {
        waiting.delete(name);
        replaced.push(name);
        return Promise.resolve();
      },
    }) as unknown as SupervisedProcess;
  const deps = {
    problems: () => Promise.resolve(new Map(Object.entries(problemsAfter(replaced)))),
    untilIdle: () => Promise.resolve(),
    settledMs: 0,
    healthyLimitMs: 50,
  };
  return { replaced, waiting, process, deps };
}

const { signal } = new AbortController();

describe("a rolling restart", () => {
  it("replaces one process after another while the node gets no new problem", async () => {
    const { replaced, process, deps } = node(() => ({ quorum: "no lease, as before" }));
    expect(await rollingRestart([process("a"), process("b")], deps, signal)).toBeNull();
    expect(replaced).toEqual(["a", "b"]);
  });

  it("stops at a program that does not start, and leaves the rest alone", async () => {
    const { replaced, process, deps } = node();
    const problem = await rollingRestart([process("a"), process("b", "exit 1"), process("c")], deps, signal);
    expect(problem).toEqual({ process: "b", why: mentioning("old", "exit 1") });
    expect(replaced).toEqual(["a"]);
  });

  it("stops when the node has a new problem, and reports it", async () => {
    const { replaced, waiting, process, deps } = node((done): Record<string, string> => {
      // Loading takes CPU, so no successor loads until the node is known to be healthy after the previous replacement.
      expect([...waiting]).toEqual(done.length === 0 ? ["a"] : []);
      return done.includes("b") ? { b: "b does not answer" } : {};
    });
    const problem = await rollingRestart([process("a"), process("b"), process("c")], deps, signal);
    expect(problem).toEqual({ process: "b", why: mentioning("replaced", "b does not answer") });
    expect(replaced).toEqual(["a", "b"]);
    expect(waiting.size).toBe(0);
  });

  it("leaves a busy process alone if it is aborted while it waits for that", async () => {
    const ending = new AbortController();
    const { replaced, waiting, process, deps } = node();
    const untilIdle = (name: string) => Promise.resolve(name === "b" ? ending.abort() : undefined);
    expect(
      await rollingRestart([process("a"), process("b")], { ...deps, untilIdle }, ending.signal),
    ).toBeNull();
    expect([replaced, waiting.size]).toEqual([["a"], 0]);
  });

  it("can be aborted between two processes", async () => {
    const ending = new AbortController();
    const { replaced, process, deps } = node((done) => {
      if (done.length === 1) ending.abort();
      return {};
    });
    expect(await rollingRestart([process("a"), process("b")], deps, ending.signal)).toBeNull();
    expect(replaced).toEqual(["a"]);
  });
});

describe("a node's slot for a rolling restart", () => {
  const others = (...entries: [number, boolean, number][]) =>
    new Map(entries.map(([node, renews, heardMs]) => [node, { renews, heardMs }]));

  it("comes after listening for a second, if no other node restarts and none with a lower id waits", () => {
    expect(mayRestart(4, others(), 900, 0)).toBe(false);
    expect(mayRestart(4, others(), 1000, 0)).toBe(true);
    expect(mayRestart(4, others([8, false, 900]), 1000, 0)).toBe(true);
    expect(mayRestart(4, others([2, false, 900]), 1000, 0)).toBe(false);
    expect(mayRestart(4, others([8, true, 900]), 1000, 0)).toBe(false);
  });

  it("does not wait for a node that has become silent", () => {
    expect(mayRestart(4, others([2, true, 900], [8, true, 100]), 1899, 0)).toBe(false);
    expect(mayRestart(4, others([2, true, 900], [8, true, 100]), 1900, 0)).toBe(true);
  });
});
