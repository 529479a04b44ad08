import {
  type InstanceReport,
  type LeaseGrace,
  type NodeId,
  type PlacementName,
  type ReceivedReason,
  SAFE_DEFAULTS,
  VM_FEATURES,
  type StoredProofs,
  type VmAssignment,
  type VmOrder,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import {
  createRelocatorState,
  type VmQuorumStatus,
  OPEN_POLICY,
  type RelocatorConfig,
  type RelocatorInput,
  type RelocatorState,
  stepRelocator,
} from "../../src/index.ts";
import { recordOf } from "./model.ts";

export const TOKEN_US = 1_000_000;
export const SETTLE_US = 300_000;
export const START_US = 500_000_000;

/** Drives the relocator as the master, node 1 of three, with fake hosts that report only when the test asks them to. */
export class MasterBench {
  nowUs = START_US;
  wakeAtUs = START_US;
  state: RelocatorState;
  assignments = new Map<NodeId, VmAssignment>();
  effects: string[] = [];
  /** The power-off requests that were sent to power devices. */
  asked: { node: NodeId; attempt: number }[] = [];
  /** The requests that only asked a power device for its host's state. */
  askedForStatus: { node: NodeId; attempt: number }[] = [];
  /** The attempts to commit a lease grace. */
  graces: LeaseGrace[] = [];
  proofCommits: { proofs: StoredProofs; isOptional: boolean }[] = [];
  codes: string[] = [];
  recorded: ReceivedReason[] = [];
  hosts = new Map<NodeId, { copies: InstanceReport[]; records: VmRecord[]; change: Partial<VmReport> }>();
  fences: VmQuorumStatus["fences"] = [];
  members: NodeId[] = [1, 2, 3];
  disarmed = false;
  outage: VmQuorumStatus["outage"];
  unwell: NonNullable<VmQuorumStatus["unwell"]> = [];
  term = 2;
  /** The last time at which the view is known to have held, if that is not the time of each status. */
  viewHeldAtUs: number | null = null;
  /** The master acts on each input at once, as it does in a small cluster. */
  endsBatches = true;
  #sequence = 0;
  #view = 1;

  constructor(change: Partial<RelocatorConfig> = {}) {
    this.state = createRelocatorState({
      node: 1,
      nodes: [1, 2, 3],
      tokenUs: TOKEN_US,
      storageSettleUs: SETTLE_US,
      relocateAfterUs: 0,
      storagePatienceUs: 30_000_000,
      bootGraceUs: 0,
      bootedAtUs: 0,
      devices: [],
      devicesKey: "",
      policy: OPEN_POLICY,
      ...change,
    });
    for (const node of [1, 2, 3]) this.hosts.set(node, { copies: [], records: [], change: {} });
  }

  /** Readmits the host as a member. */
  back(node: NodeId): void {
    this.#view += 1;
    this.members = [...this.members, node].sort((left, right) => left - right);
    this.fences = this.fences.filter((fence) => fence.node !== node);
  }

  input(input: RelocatorInput): void {
    const result = stepRelocator(this.state, input, this.nowUs);
    this.state = result.state;
    this.wakeAtUs = result.wakeAtUs;
    this.codes.push(...result.reasons.map(({ code }) => code));
    this.recorded.push(...result.reasons);
    for (const effect of result.effects) {
      this.effects.push(effect.kind);
      if (effect.kind === "power-off") this.asked.push({ node: effect.node, attempt: effect.attempt });
      if (effect.kind === "power-status")
        this.askedForStatus.push({ node: effect.node, attempt: effect.attempt });
      if (effect.kind === "commit-grace") this.graces.push(effect.grace);
      if (effect.kind === "commit-proofs")
        this.proofCommits.push({ proofs: effect.proofs, isOptional: effect.isOptional });
      if (effect.kind === "statement") this.assignments.set(effect.assignment.to, effect.assignment);
    }
    if (!this.endsBatches || input.kind === "tick") return;
    if (this.state.masterState?.pace.status === "changed") this.input({ kind: "tick" });
  }

  sendQuorumStatus(): void {
    this.input({
      kind: "judgement",
      quorumStatus: {
        stampUs: this.nowUs,
        term: this.term,
        master: true,
        masterLeaseEndUs: this.nowUs + 990_000,
        view: { term: this.term, number: this.#view },
        viewHeldAtUs: this.viewHeldAtUs ?? this.nowUs,
        members: this.members,
        fences: this.fences,
        disarmed: this.disarmed,
        unwell: this.unwell,
        outage: this.outage,
        spareVotes: this.members.length - Math.floor(this.state.config.nodes.length / 2) - 1,
      },
    });
  }

  /** Sends the host's report, which acknowledges the newest assignment to it. */
  answer(node: NodeId): void {
    const host = this.hosts.get(node);
    const assignment = this.assignments.get(node);
    if (host === undefined) return;
    this.#sequence += 1;
    const adopted =
      assignment === undefined
        ? { term: 0, number: 0 }
        : { term: assignment.term, number: assignment.number };
    this.input({
      kind: "report",
      report: {
        ...emptyReport(node),
        sequence: this.#sequence,
        adopted,
        view: assignment?.view ?? { term: 0, number: 0 },
        copies: host.copies,
        records: host.records,
        ...host.change,
      },
    });
  }

  /** Advances the clock while these hosts report. */
  advance(nodes: NodeId[], us = 1_000_000): void {
    const endUs = this.nowUs + us;
    while (this.nowUs < endUs) {
      this.nowUs += 100_000;
      this.sendQuorumStatus();
      for (const node of nodes) this.answer(node);
    }
  }

  replica(records: { node: NodeId; record: VmRecord }[] | null = []): void {
    this.sendQuorumStatus();
    this.input({ kind: "replica", term: this.term, records });
  }

  orderTo(node: NodeId): VmOrder | undefined {
    return this.assignments.get(node)?.orders.find(({ vm }) => vm === "a");
  }

  runsAt(): NodeId[] {
    return [1, 2, 3].filter((node) => this.orderTo(node)?.kind === "run");
  }

  blockedFor(): string | undefined {
    return this.state.blocked["a"]?.code;
  }

  fence(node: NodeId, verdict: "yes" | "pending" = "yes"): void {
    if (this.members.includes(node)) this.#view += 1;
    this.members = this.members.filter((member) => member !== node);
    const atUs = verdict === "yes" ? this.nowUs : null;
    this.fences = [...this.fences.filter((fence) => fence.node !== node), { node, verdict, atUs }];
  }
}

export function emptyReport(node: NodeId): VmReport {
  const none = { term: 0, number: 0 };
  return {
    node,
    incarnation: 1,
    sequence: 1,
    adopted: none,
    view: none,
    copies: [],
    records: [],
    failures: [],
    memoryMib: 1000,
    vcpus: 4,
    storageGone: [],
    features: VM_FEATURES.filter((feature) => feature !== SAFE_DEFAULTS),
  };
}

export const OLD: PlacementName = { term: 1, number: 5 };

export function record(change: Partial<VmRecord> = {}): VmRecord {
  return { ...recordOf("a"), placement: OLD, revision: 1, released: null, ...change };
}

export function instance(change: Partial<InstanceReport> = {}): InstanceReport {
  return { vm: "a", state: "running", placement: OLD, confirmed: true, wasOut: false, ...change };
}

/** Returns a cluster in which node 2 has been running the VM since before this master's term. */
export function withRunningVm(
  change: Partial<VmRecord> = {},
  config: Partial<RelocatorConfig> = {},
): MasterBench {
  const master = new MasterBench(config);
  master.hosts.set(2, { copies: [instance()], records: [record(change)], change: {} });
  master.replica();
  master.advance([1, 2, 3]);
  return master;
}
