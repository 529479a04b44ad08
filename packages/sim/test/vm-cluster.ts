import assert from "node:assert/strict";
import type { NodeId } from "@quorate/contracts";
import { type RelocatorState, stepRelocator } from "@quorate/core-vm";
import type { RecorderOf } from "../src/options.ts";
import { clusterOf } from "../src/run.ts";
import { type FaultKind, QUIET, type Schedule } from "../src/schedule.ts";
import { applyFault } from "../src/world/faults.ts";
import { World } from "../src/world/world.ts";

export const SECOND_US = 1_000_000;

/** A master that considers itself settled must have a timer for every wait, so a pass would decide nothing now. */
function checkNoMissedDecision(state: RelocatorState, nowUs: number): void {
  const { masterState } = state;
  if (masterState?.pace.status !== "settled") return;
  const due = { ...state, masterState: { ...masterState, pace: { ...masterState.pace, passAtUs: 0 } } };
  const forced = stepRelocator(due, { kind: "tick" }, nowUs);
  if (forced.state.masterState?.pace.status !== "settled")
    throw new Error(`a skipped pass decides: ${forced.reasons.map(({ message }) => message).join(" ")}`);
}

const checkingMasters: RecorderOf = (core) => ({
  run(_state, input, step) {
    const result = step();
    if (core === "vm-master")
      checkNoMissedDecision(result.state as RelocatorState, (input as { nowUs: number }).nowUs);
    return result;
  },
});

/** Three simulated hosts that a test drives step by step, where the next fault depends on what has happened. */
export class VmCluster {
  readonly world: World;

  constructor(seed: number, setup: Omit<Schedule, "noise" | "actions">) {
    this.world = new World({
      cluster: clusterOf(seed, 3, 1000),
      schedule: { ...setup, noise: QUIET, actions: [] },
      noiseSeed: seed,
      faultUs: 3600 * SECOND_US,
      trace: true,
      recorderOf: checkingMasters,
    });
  }

  /** The end of the trace, as the message of a failed assertion. */
  get log(): string {
    return this.world.trace.slice(-60).join("\n");
  }

  async run(seconds: number): Promise<void> {
    await this.world.run(this.world.nowUs + Math.round(seconds * SECOND_US));
    const [violation] = this.world.violations;
    if (violation !== undefined) assert.fail(`${violation.invariant}: ${violation.message}\n${this.log}`);
  }

  async runUntil(isReached: () => boolean, limitSeconds = 30): Promise<void> {
    const endUs = this.world.nowUs + limitSeconds * SECOND_US;
    while (!isReached() && this.world.nowUs < endUs) await this.run(0.05);
    assert.ok(isReached(), `not reached in ${limitSeconds} s:\n${this.log}`);
  }

  /**
   * Runs until the VMs are on these hosts. The first master may be elected before a host has booted, so a VM that starts
   * elsewhere is moved. That is not an operator's move, which would keep it from failing back.
   */
  async start(hosts: Record<string, NodeId>): Promise<void> {
    await this.run(5);
    for (const [vm, to] of Object.entries(hosts)) {
      const from = this.hostOf(vm) ?? to;
      if (from !== to) this.planMove(vm, from, to);
      await this.runUntil(() => this.hostOf(vm) === to);
    }
    await this.run(1);
    this.world.trace.length = 0;
  }

  planMove(vm: string, from: NodeId, to: NodeId): void {
    const purpose = { cause: "rebalance", from, why: "to even out the load" } as const;
    this.world.holders[0]?.actuator.deliverToVms(({ loop }) =>
      loop.toMaster({ kind: "move", vm, to, purpose }),
    );
  }

  apply(fault: FaultKind): void {
    assert.ok(applyFault(this.world, fault), `${fault.kind} had no target`);
  }

  powerCut(node: NodeId, seconds: number): void {
    this.apply({ kind: "power-cut", node, downUs: Math.round(seconds * SECOND_US) });
  }

  changeMaster(): void {
    this.apply({ kind: "move", target: 1 + (this.world.lastHolder % 3) });
  }

  /** The host on which the VM runs with its network gate open. */
  hostOf(vm: string): NodeId | undefined {
    return this.world.all.find((host) => host.serves(vm))?.id;
  }

  isMigrating(vm: string): boolean {
    return this.world.all.some(({ vmKernel }) => vmKernel?.instances.get(vm)?.migration != null);
  }

  startsOf(vm: string): number {
    return this.world.storage.startsSince(vm, 0);
  }

  /** How many lines of the trace have this text, such as a reason's code and the start of its message. */
  count(text: string): number {
    return this.world.trace.filter((line) => line.includes(text)).length;
  }
}
