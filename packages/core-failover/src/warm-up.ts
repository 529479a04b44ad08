import type { GrantMessage } from "@quorate/contracts";
import type { FailoverConfig } from "./config.ts";
import { type FailoverInput, step } from "./failover.ts";
import { createFailoverState, type FailoverEvent } from "./state.ts";
import type { FileName, FileState, Step, StepOutcome } from "./step.ts";
import type { OrderedStep } from "@quorate/core-step";

type Host = { isPresent: boolean; isServing: boolean; files: Map<FileName, FileState> };
type EventListener = (event: FailoverEvent) => void;

const ROLES = ["slave", "standing", "master", "closed"] as const;
const TOKEN_US = 1_000_000;
const TICK_US = 10_000;
const TICKS_PER_SLICE = 2;
const TICKS_PER_ROLE = 40;
const GRANT_EVERY_TICKS = 10;
const MASTERSHIPS = 3;

/**
 * Warms up the takeover code: takes an address over and releases it three times against an in-memory fake host,
 * yielding at least every millisecond. It passes each event to `onEvent`, returns the events' names, and has no other
 * side effects.
 *
 * V8 compiles a function on its first call, and a node may wait months for its first takeover. The first takeover here
 * costs 14 to 22 ms of CPU time, the third 5 to 10 ms. The quorum-evaluator warms up for the same reason.
 */
export function* warmUpTakeOvers(onEvent: EventListener = () => {}): Generator<void, ReadonlySet<string>> {
  const events = new Set<string>();
  const host: Host = { isPresent: false, isServing: false, files: new Map() };
  const issued: OrderedStep<Step>[] = [];
  let nowUs = 10_000_000;
  let state = createFailoverState(CONFIG, nowUs, null);
  const feed = (input: FailoverInput) => {
    const result = step(state, input, nowUs);
    state = result.state;
    for (const effect of result.effects) {
      if (effect.kind === "step") issued.push(effect);
      else {
        events.add(effect.event.name);
        onEvent(effect.event);
      }
    }
  };
  for (let term = 1; term <= MASTERSHIPS; term += 1) {
    for (const role of ROLES) {
      for (let tick = 0; tick < TICKS_PER_ROLE; tick += 1) {
        nowUs += TICK_US;
        for (const { id, step } of issued.splice(0))
          feed({ kind: "done", id, outcome: carryOut(host, step) });
        if (tick % GRANT_EVERY_TICKS === 0) feed({ kind: "grant", grant: grantOf(role, term, nowUs) });
        else feed({ kind: "tick" });
        if (tick % TICKS_PER_SLICE === 0) yield;
      }
    }
  }
  return events;
}

const CONFIG: FailoverConfig = {
  nodeId: 1,
  tokenUs: TOKEN_US,
  clusterIps: [{ address: "192.0.2.100", prefixLength: 24, family: 4, device: "warm-up" }],
  ports: [1500],
  service: { identity: "warm-up", startTimeoutUs: 30 * TOKEN_US, stopTimeoutUs: 30 * TOKEN_US },
  otherHost: null,
  disarmed: false,
};

function carryOut(host: Host, what: Step): StepOutcome {
  switch (what.kind) {
    case "renew-gate":
      return { kind: "renewed", leaseEndUs: what.leaseEndUs };
    case "shut-gate":
      return { kind: "shut-confirmed" };
    case "inspect-gate":
      return { kind: "gate-seen", intact: true, differences: [], open: [], holdsRawFrames: true };
    case "inspect-address": {
      const devices = host.isPresent ? [what.ip.device] : [];
      return { kind: "address-seen", present: host.isPresent, devices, validSeconds: null };
    }
    case "probe-address":
      return { kind: "probed", foreignMac: null };
    case "ask-witness":
      return { kind: "witness-asked", isThere: true };
    case "inspect-carrier":
      return { kind: "carrier-seen", carrier: "up" };
    case "inspect-file":
      return { kind: "file-seen", state: host.files.get(what.file) ?? { kind: "absent" } };
    case "inspect-service":
      return { kind: "service-seen", state: host.isServing ? "running" : "stopped", message: "" };
    case "ask-power":
      return { kind: "power-seen", isOff: true };
    case "check-readiness":
      return { kind: "readiness-seen", ready: host.isServing, message: "" };
    case "add-address":
    case "remove-address":
      host.isPresent = what.kind === "add-address";
      return { kind: "done" };
    case "start-service":
    case "stop-service":
      host.isServing = what.kind === "start-service";
      return { kind: "done" };
    case "write-file":
      host.files.set(what.file, { kind: "ours", term: what.term, node: what.node });
      return { kind: "done" };
    case "remove-file":
      host.files.delete(what.file);
      return { kind: "done" };
    default:
      return { kind: "done" };
  }
}

function grantOf(role: (typeof ROLES)[number], term: number, nowUs: number): GrantMessage {
  const endUs = nowUs + TOKEN_US;
  return {
    stampUs: nowUs,
    term,
    generation: 1,
    role: role === "master" ? "master" : "slave",
    standing: role === "standing",
    masterLeaseEndUs: role === "master" ? endUs : 0,
    nodeLeaseEndUs: endUs,
    close: role === "closed",
    view: { term, number: 1 },
    disarmed: false,
    reason: { code: "MASTER", message: "Warm-up; nothing of this happens." },
  };
}
