/** What the planner is given: hosts, VMs and the policy. */
import type { VmsConfig, NodeId, VmId } from "@quorate/contracts";

export interface PlanNode {
  node: NodeId;
  memoryMib: number;
  vcpus: number;
  /** The memory of the VMs that run there without Quorate. */
  unmanagedMib?: number;
  /** The memory that the host uses itself. It refuses VMs, but ranks no hosts, because it is measured. */
  hostUseMib?: number | undefined;
  /** The free KiB of each pool of hugepages. A pool that is not listed sets no limit. */
  hugepages?: Readonly<Record<string, number>>;
}

export interface HugepageNeed {
  /** By pool. */
  kib: Readonly<Record<string, number>>;
  /** The host on which the VM has its pages already, so that they are not among the free ones. */
  heldOn: NodeId | null;
}

export interface PlanVm {
  vm: VmId;
  memoryMib: number;
  vcpus: number;
  /** VMs with a higher priority are placed first. Ties are broken by name. */
  prio: number;
  /** The host on which the VM stays and uses capacity. Null for a VM that is to be placed. */
  at: NodeId | null;
  /** The hosts that it may go to. Null allows all. */
  only: readonly NodeId[] | null;
  /** The hosts to use only as a last resort, for example because the VM recently failed there. */
  avoid: readonly NodeId[];
  /** Hosts that rank after the healthy ones, and before those to avoid. */
  unwell?: readonly NodeId[];
  /** The host that an operator asked for, or the last one after a cold start. It ranks first, unless it is to be avoided. */
  preferred?: NodeId | undefined;
  /** The host that it last ran on, or was defined on. libvirt would start it there, so unmanaged VMs do not prevent that. */
  lastHost?: NodeId;
  /** If it has run on `lastHost`: the memory that the VMs there may have together, whatever the limits are. */
  ranWithMib?: number | undefined;
  /** The host to which an operator moves the VM. Its groups do not apply there. */
  ignoresGroupsOn?: NodeId | undefined;
  /** What the VM needs and which hosts lack it. It is not placed on those. */
  lacks?: readonly { what: string; nodes: readonly NodeId[] }[];
  hugepages?: HugepageNeed;
}

type Limits = "memoryPercent" | "vcpuPercent" | "vcpusOnlyRank" | "maximumPerNode" | "liveMovesPerNode";

type Rules = "together" | "apart" | "softTogether" | "softApart" | "rules" | "rebalance";

export interface PlanPolicy extends Pick<VmsConfig, Limits | Rules> {
  /** The hosts on which nothing is placed, because they are drained or blocked by an operator. */
  blocked: readonly NodeId[];
}

export const OPEN_POLICY: PlanPolicy = {
  memoryPercent: 100,
  vcpuPercent: 400,
  vcpusOnlyRank: true,
  maximumPerNode: null,
  liveMovesPerNode: 2,
  together: [],
  apart: [],
  blocked: [],
};
