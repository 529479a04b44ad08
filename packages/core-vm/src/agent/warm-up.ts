import type { VmRecord } from "@quorate/contracts";
import { stepVmHost, type VmHostInput } from "./step.ts";
import type { VmOutcome, VmStep } from "./operations.ts";
import { createVmHostState } from "./state.ts";

const TOKEN_US = 1_000_000;
const TICK_US = 50_000;
const TICKS = 40;
const GRANT_EVERY_TICKS = 5;
const INCARNATIONS = 3;
const VM = "warm-up";
const PLACEMENT = { term: 1, number: 1 };

/**
 * Warms up the code that adopts and renews the gates that an earlier incarnation left open. It runs against an
 * in-memory fake host, has no side effects, and returns the number of renewals. V8 compiles a function on its first
 * call, and the old gates are expiring while a successor starts.
 */
export function warmUpRestart(): number {
  let renewals = 0;
  for (let incarnation = 1; incarnation <= INCARNATIONS; incarnation += 1) {
    let nowUs = incarnation * 100 * TOKEN_US;
    let state = createVmHostState(CONFIG, { records: [RECORD] }, incarnation, nowUs);
    const issued: { id: number; step: VmStep }[] = [];
    const feed = (input: VmHostInput) => {
      const result = stepVmHost(state, input, nowUs);
      state = result.state;
      for (const effect of result.effects) if (effect.kind === "step") issued.push(effect);
    };
    for (let tick = 0; tick < TICKS; tick += 1) {
      nowUs += TICK_US;
      for (const { id, step } of issued.splice(0)) {
        if (step.kind === "renew-gates") renewals += 1;
        feed({ kind: "done", id, outcome: outcomeOf(step) });
      }
      if (tick % GRANT_EVERY_TICKS === 0) feed({ kind: "grant", grant: grantAt(nowUs) });
      else feed({ kind: "tick" });
    }
  }
  return renewals;
}

const CONFIG = {
  node: 1,
  tokenUs: TOKEN_US,
  memoryMib: 1024,
  vcpus: 1,
  shutdownGraceUs: TOKEN_US,
  storageSettleUs: 0,
  watchdogUs: null,
  storageTimeoutUs: null,
};

const RECORD: VmRecord = {
  vm: VM,
  placement: PLACEMENT,
  revision: 1,
  definition: "",
  memoryMib: 1024,
  vcpus: 1,
  prio: 0,
  wanted: "running",
  storage: "shared",
  storages: ["192.0.2.1:10809"],
  gated: true,
  released: null,
};

function grantAt(nowUs: number) {
  return { stampUs: nowUs, term: 1, view: PLACEMENT, nodeLeaseEndUs: nowUs + TOKEN_US, out: false };
}

function outcomeOf(step: VmStep): VmOutcome {
  switch (step.kind) {
    case "inspect-gates":
      return { kind: "gates-seen", open: [{ vm: VM, network: true, storage: true, remainingUs: TOKEN_US }] };
    case "inspect-instances":
      return { kind: "instances-seen", instances: [{ vm: VM, state: "running" }] };
    case "renew-gates":
      return { kind: "renewed", leaseEndUs: step.leaseEndUs };
    default:
      return { kind: "done" };
  }
}
