import { beforeEach, expect, it } from "vitest";
import { createFailoverState, FailoverLoop, type FailoverDeps } from "../src/index.ts";
import { CONFIG } from "./world.ts";

let nowUs: number;
let suspendedForUs: number;
/** The kinds of input that the cores received. */
let given: string[];

const recorder = {
  run: <Result>(_state: unknown, { input }: { input: { kind: string } }, step: () => Result) => {
    given.push(input.kind);
    return step();
  },
};
const clocks = {
  nowUs: () => nowUs,
  suspendedUs: () => {
    const jumpUs = suspendedForUs;
    suspendedForUs = 0;
    return jumpUs;
  },
};

function failoverLoop(): FailoverLoop {
  const deps: FailoverDeps = {
    ...clocks,
    recorder,
    wakeAfter: () => undefined,
    begin: () => undefined,
    publish: () => undefined,
    notify: () => undefined,
  };
  return new FailoverLoop(createFailoverState(CONFIG, nowUs, null), deps);
}

beforeEach(() => {
  nowUs = 10_000_000;
  suspendedForUs = 0;
  given = [];
});

it("the failover loop reports a suspend to its core before any other input", () => {
  const loop = failoverLoop();
  loop.input({ kind: "tick" });
  suspendedForUs = 500_000;
  nowUs += 100_000;
  loop.input({ kind: "changed", what: "everything" });
  expect(given).toEqual(["tick", "clock-jumped", "changed"]);
});

it("a stopped loop takes no input", () => {
  const loop = failoverLoop();
  loop.stop();
  loop.input({ kind: "tick" });
  expect(given).toEqual([]);
});
