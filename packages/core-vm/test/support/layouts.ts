/** Masters of any number of hosts with running VMs, for the tests and the benchmark of planning. */
import type { InstanceReport, MovePlan, NodeId, VmRecord } from "@quorate/contracts";
import { OPEN_POLICY, planMoves, type PlanPolicy, type RelocatorState } from "../../src/index.ts";
import { instance, MasterBench, record } from "./master-bench.ts";

export interface ClusterSpec {
  /** The memory of each host. Node ids count from 1. */
  hosts: readonly number[];
  vms: readonly ({ vm: string; at: NodeId; instance?: Partial<InstanceReport> } & Partial<VmRecord>)[];
  policy?: Partial<PlanPolicy>;
}

/** Returns a master to which all hosts have answered. CPUs are never scarce. */
export function masterOf({ hosts, vms, policy }: ClusterSpec): MasterBench {
  const nodes = hosts.map((_, index) => index + 1);
  const master = new MasterBench({ nodes, policy: { ...OPEN_POLICY, ...policy } });
  master.members = nodes;
  for (const [index, memoryMib] of hosts.entries()) {
    const here = vms.filter(({ at }) => at === index + 1);
    master.hosts.set(index + 1, {
      copies: here.map((each) => instance({ vm: each.vm, ...each.instance })),
      records: here.map(({ at: _at, instance: _instance, ...change }) => record(change)),
      change: { memoryMib, vcpus: 1000 },
    });
  }
  master.replica();
  master.advance(nodes, 200_000);
  return master;
}

export function planned(
  { state, nowUs }: { state: RelocatorState; nowUs: number },
  goal: Parameters<typeof planMoves>[1] = { cause: "rebalance", limit: 100 },
): MovePlan {
  const planning = planMoves(state, goal, nowUs);
  for (let step = planning.next(); ; step = planning.next()) {
    if (step.done !== true) continue;
    if ("waits" in step.value) throw new Error(step.value.waits);
    return step.value;
  }
}
