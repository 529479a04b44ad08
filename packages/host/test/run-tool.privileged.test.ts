import { getPriority, setPriority } from "node:os";
import { expect, it, onTestFinished } from "vitest";
import { monotonicNowUs } from "../src/tools/host-context.ts";
import { runTool } from "../src/tools/run-tool.ts";

const host = { nowUs: monotonicNowUs };

it("runs a low-priority tool without this process's raised priority", async () => {
  const before = getPriority();
  setPriority(-10);
  onTestFinished(() => setPriority(before));
  // The input ends only after the priority has been set.
  const command = ["sh", "-c", "cat; nice"];
  const results = [await runTool(host, command), await runTool(host, command, { isLowPriority: true })];
  expect(results.map(({ output }) => Number(output))).toEqual([-10, 0]);
});

it("lets the event loop run between the starts of low-priority tools", async () => {
  let turn = 0;
  let ticker = setImmediate(function count() {
    turn += 1;
    ticker = setImmediate(count);
  });
  onTestFinished(() => clearImmediate(ticker));
  const turns: number[] = [];
  // Each start reads the prefix.
  const watched = {
    ...host,
    get commandPrefix() {
      turns.push(turn);
      return [];
    },
  };
  await Promise.all([1, 2, 3].map(() => runTool(watched, ["sleep", "0.2"], { isLowPriority: true })));
  expect(new Set(turns.slice(0, 3)).size).toBe(3);
});
