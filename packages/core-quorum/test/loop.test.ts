import { type ClusterConfig, type PeersMessage, type QuorumMessage, receivedCode } from "@quorate/contracts";
import { beforeEach, expect, it } from "vitest";
import { amnesicState, initialState, QuorumLoop, type QuorumDeps, startQuorum } from "../src/index.ts";
import { makeConfig, refOf } from "./test-cluster.ts";

/** A cluster of one node on a clock that the test controls. It elects itself a token after its start. */
const config = makeConfig([{ id: 1, prio: 100 }]);
let nowUs = 0;
let wallClock = "";
let currentConfig: ClusterConfig;
let isDiskFull = false;
/** Even the run directory refuses writes. */
let isAllFull = false;
/** A status that replaces the effects of the core's next step. */
let nextStatus: QuorumMessage | null = null;
let calls: string[];
let published: QuorumMessage[];
let deferred: (() => void)[];
let wake: () => void;

const deps: QuorumDeps = {
  recorder: {
    run: (_state, _input, step) => {
      const result = step();
      const message = nextStatus;
      nextStatus = null;
      return message === null ? result : { ...result, effects: [{ kind: "quorum", message }] };
    },
  },
  nowUs: () => nowUs,
  wakeAfter: (_delayUs, then) => {
    wake = then;
  },
  suspendedUs: () => 0,
  isAhead: (instant) => instant > wallClock,
  persist: () => {
    calls.push("persist");
    if (isDiskFull) throw new Error("No space is left.");
  },
  persistForBoot: (state) => {
    calls.push(state === null ? "remove" : "keep");
    if (isAllFull) throw new Error("No space is left.");
  },
  onDiskError: () => undefined,
  send: ({ kind }) => calls.push(kind),
  publish: (message) => published.push(message),
  logDecision: () => calls.push("tell"),
  soon: (work) => work(),
  later: (work) => deferred.push(work),
  barrier: () => undefined,
  readVoterState: () => null,
  readShortVoterState: () => null,
  readRevision: () => currentConfig,
};

function start(state = initialState(config, refOf(config, 0), 1)): QuorumLoop {
  const loop = new QuorumLoop(
    startQuorum(state, { nowUs, bootId: "00000000000000aa", seed: 1 }),
    config,
    deps,
  );
  loop.start();
  return loop;
}

/** Wakes the loop every 10 ms, each time with a report from an actuator that obeys at once. */
function run(loop: QuorumLoop, forMs: number): void {
  for (const endUs = nowUs + forMs * 1000; nowUs < endUs; nowUs += 10_000) {
    wake();
    const { term } = loop.snapshot.durable;
    loop.report({
      stampUs: nowUs,
      term,
      generation: 0,
      gate: "shut",
      shutConfirmed: null,
      able: { ok: true, code: receivedCode("ABLE"), message: "" },
      cleanUnderTerm: term,
      address: "absent",
      service: "none",
      problems: [],
      guarantees: [],
    });
  }
}

beforeEach(() => {
  nowUs = 10_000_000;
  wallClock = "2026-01-01T00:00:00Z";
  currentConfig = config;
  isDiskFull = false;
  isAllFull = false;
  calls = [];
  published = [];
  deferred = [];
});

it("rolls back a step that the disk refuses, and continues without it", () => {
  const loop = start();
  isDiskFull = true;
  calls = [];
  run(loop, 3000);
  expect(loop.snapshot).toMatchObject({
    wonTerm: null,
    candidacy: null,
    durable: { term: 0, follows: null },
  });
  expect(calls.filter((call) => call === "persist")).toHaveLength(1);
  expect(calls.slice(calls.indexOf("persist"))).toContain("ballot");
  isDiskFull = false;
  loop.health(null);
  run(loop, 500);
  expect(loop.snapshot.wonTerm).toBe(1);
});

it("sends nothing while the state cannot be stored anywhere", () => {
  isDiskFull = true;
  const loop = start();
  calls = [];
  run(loop, 3000);
  expect(new Set(calls)).toEqual(new Set(["remove", "persist"]));
  isDiskFull = false;
  run(loop, 2000);
  isDiskFull = true;
  isAllFull = true;
  loop.step({ kind: "drain" });
  calls = [];
  run(loop, 500);
  expect(calls).not.toContain("ballot");
});

it("defers a status between two masters, and drops it when the next one exists", () => {
  const loop = start();
  const injectStatus = (role: QuorumMessage["role"], leader: number | null) => {
    if (loop.quorum !== null) nextStatus = { ...loop.quorum, role, leader };
    wake();
  };
  published = [];
  injectStatus("slave", null);
  expect(published).toEqual([]);
  injectStatus("slave", 2);
  for (const work of deferred.splice(0)) work();
  expect(published.map(({ leader }) => leader)).toEqual([2]);
  injectStatus("slave", null);
  for (const work of deferred.splice(0)) work();
  expect(published.map(({ leader }) => leader)).toEqual([2, null]);
});

it("publishes the end of its mastership at once, so that the distributor stops accepting changes", () => {
  const loop = start();
  run(loop, 3000);
  expect(published.at(-1)?.role).toBe("master");
  if (loop.quorum !== null) nextStatus = { ...loop.quorum, role: "slave", leader: null };
  wake();
  expect(published.at(-1)).toMatchObject({ role: "slave", leader: null });
});

it("rearms automatic failover by the wall clock, without a new revision", () => {
  const loop = start();
  const peers: PeersMessage = {
    stampUs: nowUs,
    node: 1,
    bootId: "00000000000000aa",
    incarnation: 1,
    patience: 1,
    peers: [],
  };
  const stored = () => loop.stored({ stampUs: nowUs, ref: refOf(currentConfig, 0), from: null, text: "" });
  currentConfig = { ...config, disarmedUntil: "2026-01-01T01:00:00Z" };
  stored();
  expect(loop.snapshot.disarmed).toBe(true);
  currentConfig = { ...config, disarmedUntil: "2026-01-01T02:00:00Z" };
  stored();
  expect(loop.snapshot.disarmedUntil).toBe("2026-01-01T02:00:00Z");
  wallClock = "2026-01-01T03:00:00Z";
  loop.peers(peers);
  expect(loop.snapshot).toMatchObject({ disarmed: false, disarmedUntil: null });
});

it("ends a drain by the wall clock, and reports any other host problem in preference to it", () => {
  const loop = start();
  const [node] = config.nodes;
  if (node === undefined) throw new Error("no node");
  currentConfig = { ...config, nodes: [{ ...node, maintenanceUntil: "2026-01-01T01:00:00Z" }] };
  loop.stored({ stampUs: nowUs, ref: refOf(currentConfig, 0), from: null, text: "" });
  expect(loop.snapshot.hostProblem?.code).toBe("NODE_DRAINED");
  const codeAfter = (hostProblem: Parameters<typeof loop.health>[0]) => {
    loop.health(hostProblem);
    return loop.snapshot.hostProblem?.code;
  };
  expect(codeAfter(null)).toBe("NODE_DRAINED");
  expect(codeAfter({ code: "MEMORY_LOW", message: "", refusesWrites: false })).toBe("MEMORY_LOW");
  expect(codeAfter(null)).toBe("NODE_DRAINED");
  wallClock = "2026-01-01T02:00:00Z";
  expect(codeAfter(null)).toBeUndefined();
});

it.each([
  ["has lost its votes", amnesicState],
  ["was set up again", initialState],
])("removes the boot state of a node that %s, before it stores anything", (_, stateOf) => {
  start(stateOf(config, refOf(config, 0), 1));
  expect(calls.slice(0, 2)).toEqual(["remove", "persist"]);
});
