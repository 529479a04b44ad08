/** What the gate monitor needs to know about a VM whose gate has ended (ADR 105). */
import type { VmId } from "@quorate/contracts";
import { hasFailed } from "@quorate/core-step";
import { hasStep } from "./blocked.ts";
import { isUnprotected, type VmFacts } from "./facts.ts";
import { activeVms } from "./idle.ts";
import { instanceKey } from "./operations.ts";
import { leaseVerdict, type VmHostState } from "./state.ts";

type FenceState = "owned" | "paused" | "running" | "ended";

/** Leaves out the VMs of which nothing is left on this host. Returns null until the instances are known. */
export function fenceStatesOf(state: VmHostState, nowUs: number): Map<VmId, FenceState> | null {
  if (state.instancesSeenAtUs === null) return null;
  const hasLease = leaseVerdict(state, nowUs) === "yes";
  const present = activeVms(state).filter(
    ({ instance, hasLeftovers, record }) => instance !== null || (hasLeftovers && record?.released === null),
  );
  return new Map(present.map((facts) => [facts.vm, fenceStateOf(state, facts, hasLease)]));
}

function fenceStateOf(state: VmHostState, facts: VmFacts, hasLease: boolean): FenceState {
  // No master starts a VM elsewhere before a host with a lease has reported that it has no instance.
  if (isUnprotected(facts) || (hasLease && !facts.wasOut)) return "owned";
  if (facts.instance === null) return "ended";
  const isPausing = hasStep(state, facts) || hasFailed(state, instanceKey(facts.vm), "pause-instance");
  return facts.instance.state === "paused" && facts.storage === "clean" && !isPausing ? "paused" : "running";
}
