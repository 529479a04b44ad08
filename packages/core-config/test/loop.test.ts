import { beforeEach, expect, it } from "vitest";
import { ConfigStoreLoop, type ConfigStoreDeps, type WriteResult } from "../src/index.ts";
import { configFrom, configText, modelTools, quorumMessage, storedRevision } from "./model-config.ts";

const text = configText(1, [{ id: 1, prio: 100 }]);
let nowUs = 0;
let waitUs = 0;
let calls: string[];
let write: (answer: (result: WriteResult) => void) => void;

const world: ConfigStoreDeps = {
  recorder: { run: (_state, _input, step) => step() },
  tools: modelTools,
  nowUs: () => nowUs,
  wakeAfter: (delayUs) => {
    waitUs = delayUs;
  },
  write: (_document, answer) => {
    calls.push("write");
    write(answer);
  },
  announce: () => calls.push("announce"),
  fetch: () => undefined,
  forward: () => undefined,
  publishEvent: () => undefined,
  stepped: () => undefined,
};

/** A loop that is master of term 1, and so restamps its revision and writes it. */
function lead(): ConfigStoreLoop {
  const revision = storedRevision(0, text);
  const loop = new ConfigStoreLoop(1, revision, configFrom(text), world);
  loop.start();
  calls = [];
  const message = quorumMessage({ stored: revision.ref, node: 1, role: "master", term: 1, leader: 1 });
  for (let second = 1; calls.length === 0 && second < 5; second += 1) {
    nowUs += 1_000_000;
    loop.quorum({ ...message, stampUs: nowUs });
  }
  return loop;
}

beforeEach(() => {
  nowUs = 1_000_000;
  calls = [];
});

it("ticks four times a second during a write, and every three seconds when idle", () => {
  const answers: ((result: WriteResult) => void)[] = [];
  write = (answer) => answers.push(answer);
  lead();
  expect(waitUs).toBe(250_000);
  for (const answer of answers) answer({ ok: true });
  expect(waitUs).toBe(3_000_000);
});

it("announces a revision only after it is written, even when the disk answers synchronously", () => {
  write = (answer) => answer({ ok: true });
  const loop = lead();
  expect(calls).toEqual(["write", "announce"]);
  expect(loop.state.stored.ref.term).toBe(1);
});
