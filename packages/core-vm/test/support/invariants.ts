import type { NodeId } from "@quorate/contracts";
import { type RelocatorState, stepRelocator, type VmStep } from "../../src/index.ts";
import { type Host, isOnlyReading, openGate } from "./model.ts";
import { TOKEN_US } from "./oracle.ts";
import type { WorldView } from "./world-view.ts";

/**
 * Checks INV-4 and INV-7. They constrain decisions, so they are checked against the world at the moment a step is
 * ordered.
 */
export function evaluateOrder(world: WorldView, host: Host, step: VmStep): void {
  if (step.kind !== "start-instance" && step.kind !== "resume-instance" && step.kind !== "receive-instance")
    return;
  const { vm } = step;
  if (step.kind === "start-instance") world.counts.starts += 1;
  if (step.kind === "resume-instance") world.counts.resumes += 1;
  world.trace(`  ${host.node} ${step.kind} ${vm}`);
  const nodeState = world.oracle.stateOf(host.node);
  if (
    host.vms.adopted.term < nodeState.leasedInTerm &&
    world.nowUs < nodeState.leaseEndUs &&
    host.vms.adopted.term < (host.vms.grant?.term ?? 0)
  ) {
    world.violations.push(`INV-7: ${step.kind} ${vm}@${host.node} under term ${host.vms.adopted.term}`);
  }
  for (const other of world.hosts) {
    if (other === host || !other.copies.has(vm)) continue;
    // An expired lease fences only gated VMs.
    if (world.oracle.isFenced(other.node) && !world.ungated.has(vm)) continue;
    if (step.kind === "receive-instance" && step.from === other.node) continue;
    const state = other.copies.get(vm)?.state ?? "";
    if (step.kind === "resume-instance" && (state === "incoming" || state === "incoming-complete")) continue;
    // The source of a completed migration can never run again.
    if (state === "moved-out") continue;
    // A host that lost power and rebooted has no instances.
    if (world.oracle.stateOf(other.node).up) {
      world.violations.push(`INV-4: ${step.kind} ${vm}@${host.node} while ${vm}@${other.node} is ${state}`);
    }
  }
}

/**
 * Checks INV-3: each VM has at most one open gate, not counting a migration target that only reads, and no gate
 * outlives its lease.
 */
export function checkGates(world: WorldView): void {
  const vms = new Set(world.hosts.flatMap((host) => [...host.gates.keys()]));
  for (const vm of vms) {
    const open = world.hosts.filter((host) => {
      const gate = openGate(host, vm, world.nowUs);
      return gate !== undefined && (gate.network || gate.storage);
    });
    const acting = open.filter((host) => !isOnlyReading(host, vm, world.nowUs));
    if (acting.length > 1) {
      world.violations.push(`INV-3: ${vm} is open on ${acting.map(({ node }) => node).join(" and ")}`);
    }
    for (const host of open) {
      if (world.nowUs > world.oracle.stateOf(host.node).lastGrantUs + 1.02 * TOKEN_US) {
        world.violations.push(`gate of ${vm}@${host.node} outlives the lease`);
      }
    }
  }
}

/** Returns the hosts on which the VM runs with its network open. */
export function runningAt(world: WorldView, vm: string): NodeId[] {
  return world.hosts
    .filter(
      (host) => host.copies.get(vm)?.state === "running" && openGate(host, vm, world.nowUs)?.network === true,
    )
    .map(({ node }) => node);
}

/** Checks that a master which considers itself settled has a timer for every wait: a pass would decide nothing now. */
export function missedDecisions(state: RelocatorState, nowUs: number): string[] {
  const { masterState } = state;
  if (masterState?.pace.status !== "settled") return [];
  const due = { ...state, masterState: { ...masterState, pace: { ...masterState.pace, passAtUs: 0 } } };
  const forced = stepRelocator(due, { kind: "tick" }, nowUs);
  if (forced.state.masterState?.pace.status === "settled") return [];
  return [
    `the master has skipped a pass that decides: ${forced.reasons.map(({ message }) => message).join(" ")}`,
  ];
}
