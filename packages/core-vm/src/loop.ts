import type { LeaveRequest } from "./agent/host-stop.ts";
import { compareViews, isSameJson } from "@quorate/contracts";
import type {
  ClusterConfig,
  GrantMessage,
  LeaseGrace,
  LeaseLoopDeps,
  ReceivedReason,
  NodeId,
  QuorumMessage,
  ReportMessage,
  StepRecorder,
  StoredProofs,
  VmInventory,
  VmReport,
  VmAssignment,
  ReportWanted,
  UnchangedAssignment,
  UnchangedReport,
  StepArguments,
} from "@quorate/contracts";
import { type Departure, departureOf, takesQuorum } from "./departure.ts";
import { stepVmHost, type VmHostInput } from "./agent/step.ts";
import type { GateOpening, VmOutcome, VmStep } from "./agent/operations.ts";
import { createVmHostState, type VmHostState } from "./agent/state.ts";
import { isOffWanted } from "./master/power-device.ts";
import { Inventory } from "./cluster/inventory.ts";
import { lacksBody, type RelocatorInput } from "./master/inputs.ts";
import { stepRelocator } from "./master/relocator.ts";
import { ClusterReader } from "./readers/cluster-reader.ts";
import { MasterReader } from "./readers/master-reader.ts";
import type { ExtensionPort } from "@quorate/core-step";
import { extendableGates } from "./agent/extensions.ts";
import { mayAbridgeReport, ReportSender } from "./report-sender.ts";
import { hostConfigOf, relocatorConfigOf, type VmsSettings } from "./settings.ts";
import { createRelocatorState, type Fence, type RelocatorState } from "./master/state.ts";
import type { StoredRecord } from "./cluster/cluster-vms.ts";
import { hostsRunningOn, possibleStrays, storedProofsOf, straysOf } from "./master/queries.ts";
import { withRestarts } from "./master/restart-history.ts";
import { withUnmanagedElsewhere } from "./master/unmanaged-disks.ts";

/** A message for `vmSubject(cluster, node, topic)`. */
export type VmMessage = { node: NodeId } & (
  | { topic: "report"; body: VmReport }
  | { topic: "report-unchanged"; body: UnchangedReport }
  | { topic: "report-wanted"; body: ReportWanted }
  | { topic: "statement"; body: VmAssignment }
  | { topic: "statement-unchanged"; body: UnchangedAssignment }
);

export interface VmsDeps extends Pick<LeaseLoopDeps, "nowUs" | "suspendedUs"> {
  readonly recorders: {
    readonly host: StepRecorder<VmHostState, StepArguments<VmHostInput>>;
    readonly master: StepRecorder<RelocatorState, StepArguments<RelocatorInput>>;
  };
  /** Like `wakeAfter` of the other loops, but each of the two cores has its own timer. */
  wakeAfter(core: "host" | "master", delayUs: number, wake: () => void): void;
  /** Absent where no extension thread runs. */
  readonly extensions?: ExtensionPort<GateOpening> | undefined;
  /** Starts a step, and calls `answer` with its outcome or its failure. */
  begin(step: VmStep, answer: (outcome: VmOutcome) => void): void;
  /** Adds what the shell knows about the host. `sequence` must stay the last key. */
  completeReport(report: VmReport): VmReport;
  publish(message: VmMessage): void;
  /** A step of the relocator has thrown. The loop goes on, because it also renews this host's gates. */
  masterFailed(error: unknown): void;
  /** Loads the newest replica of all hosts' records. The answer is null if none can be reached. */
  loadReplica(answer: (records: StoredRecord[] | null) => void): void;
  /**
   * Polls a host's power device, and switches the host off if `isWanted` still holds then. `failure` is null if the
   * host is off, and otherwise says why it is not.
   */
  switchOff(node: NodeId, isWanted: () => boolean, answer: (failure: string | null) => void): void;
  /** Tries once to commit the record. Absent where the shell supplies no cluster records. */
  commitGrace?(grace: LeaseGrace): void;
  /** Like `commitGrace`. An optional commit is left out while the quorum needs the witness (ADR 51). */
  commitProofs?(proofs: StoredProofs, isOptional: boolean): void;
  /** Logs reasons for operators. */
  notify(reasons: readonly ReceivedReason[]): void;
  /** Signals that the result of `withVms` has changed. */
  reportChanged(): void;
}

/** What a new incarnation starts from. */
export interface VmsStart {
  readonly settings: VmsSettings;
  readonly inventory: Readonly<VmInventory>;
  readonly incarnation: number;
  readonly bootedAtUs: number;
}

/** A core is called at least this often, even if it waits for nothing. */
const WAKE_LIMIT_US = 60_000_000;
/** The check for a suspend runs before an input of the host's core is handled, but at most this often. */
const SUSPENDED_CHECK_US = 1000;
const FAILURE_SHOWN_US = 600_000_000;

/** Drives both VM cores: the host's, which acts on every node, and the relocator, which acts only on the master. */
export class VmsLoop {
  readonly cluster: ClusterReader;
  readonly master: MasterReader;
  readonly inventory: Inventory;
  readonly #reportSender = new ReportSender();
  #masterFailure: { why: string; atUs: number } | null = null;
  readonly #deps: VmsDeps;
  readonly #bootedAtUs: number;
  readonly #seen = new Set<NodeId>();
  /** The callers of `whenRelocated` that are still waiting. */
  #relocationWaiters: { term: number; done: () => void }[] = [];
  #settings: VmsSettings;
  #capacity = { memoryMib: 0, vcpus: 0 };
  #host: VmHostState;
  #relocator: RelocatorState;
  #grant: GrantMessage | null = null;
  #quorum: QuorumMessage | null = null;
  #strays: readonly NodeId[] = [];
  #runningOn: NodeId[] = [];
  #stopped = false;
  readonly #tickHost = () => this.toHost({ kind: "tick" });
  readonly #tickMaster = () => this.toMaster({ kind: "tick" });
  #suspendedCheckUs = 0;

  constructor({ settings, inventory, incarnation, bootedAtUs }: VmsStart, deps: VmsDeps) {
    this.#deps = deps;
    this.#settings = settings;
    this.#bootedAtUs = bootedAtUs;
    this.#seen.add(settings.node);
    this.#host = createVmHostState(
      hostConfigOf(this.#settings, this.#capacity),
      inventory,
      incarnation,
      deps.nowUs(),
    );
    this.#relocator = createRelocatorState(relocatorConfigOf(this.#settings, this.#bootedAtUs));
    const states = { host: () => this.#host, relocator: () => this.#relocator, nowUs: () => deps.nowUs() };
    this.cluster = new ClusterReader(states);
    this.master = new MasterReader(states);
    this.inventory = new Inventory(states.host, () => this.#relocator.cluster);
  }

  get host(): Readonly<VmHostState> {
    return this.#host;
  }

  /**
   * Requests or continues the stop of this host. Returns what is happening to its VMs and whether it may leave the
   * view.
   */
  leave(
    leftUs: number,
    votes: Pick<ClusterConfig, "nodes" | "quorumVotes">,
    how: Omit<LeaveRequest, "leftUs" | "takesQuorum"> = {},
  ): Departure {
    const isNew = this.#host.leaving === null;
    const hasWitness = this.#quorum?.view.members.some(({ node }) => node === this.#quorum?.witness) === true;
    const endsQuorum = how.stopsCluster !== true && takesQuorum(this.#relocator, { ...votes, hasWitness });
    this.toHost({ kind: "leave", leftUs, ...how, takesQuorum: endsQuorum });
    if (isNew) this.#deps.reportChanged();
    return departureOf(this.#host, this.#relocator, this.#deps.nowUs());
  }

  /**
   * Adds the VM cores' view to the failover-actuator's report. The host counts as clean only if it also holds no VM
   * that is not its own. A stopping host reports itself ineligible, so that it hands over the master's role before its
   * VMs, which may take long.
   */
  withVms(plain: ReportMessage): ReportMessage {
    const eligibility: ReportMessage["able"] = {
      ok: false,
      code: "NODE_STOPPING",
      message: "This node is being stopped.",
    };
    // When all hosts stop, no other would be a better master.
    const { leaving } = this.#host;
    const able =
      leaving !== null && leaving.stopsCluster !== true && plain.able.ok ? eligibility : plain.able;
    const report = { ...plain, able, problems: [...plain.problems, ...this.#masterProblems()] };
    const isClean = this.#host.cleanUnderTerm === report.cleanUnderTerm;
    const isFollower = (this.#quorum?.leader ?? this.#settings.node) !== this.#settings.node;
    const strays = [...new Set([...this.#strays, ...(isFollower ? [] : possibleStrays(this.#relocator))])];
    const runningOn = this.#runningOn.length > 0 && { runningOn: this.#runningOn };
    const { readmissionBlocks } = this.#relocator.masterState ?? {};
    const blocks = readmissionBlocks && { readmissionBlocks };
    const lastSent = { ...report, ...(strays.length > 0 && { strays }), ...runningOn, ...blocks };
    return isClean ? lastSent : { ...lastSent, cleanUnderTerm: null };
  }

  #masterProblems(): ReportMessage["problems"] {
    const failure = this.#masterFailure;
    if (failure === null || this.#deps.nowUs() >= failure.atUs + FAILURE_SHOWN_US) return [];
    const message = `Because of a bug in Quorate, this host has failed to process the cluster's VMs (${failure.why}). While that goes on, VMs are not started, moved or reconnected.`;
    return [{ code: "VM_MASTER_FAILED", message }];
  }

  start(): void {
    this.toHost({ kind: "tick" });
  }

  configure(settings: VmsSettings): void {
    this.#settings = settings;
    this.toHost({ kind: "config", config: hostConfigOf(this.#settings, this.#capacity) });
    this.toMaster({ kind: "config", config: relocatorConfigOf(this.#settings, this.#bootedAtUs) });
  }

  onCapacity(capacity: { memoryMib: number; vcpus: number }): void {
    this.#capacity = capacity;
    this.toHost({ kind: "config", config: hostConfigOf(this.#settings, this.#capacity) });
  }

  onGrant(grant: GrantMessage): void {
    this.#grant = grant;
    this.#forwardQuorumStatus();
  }

  onQuorum(quorum: QuorumMessage): void {
    this.#quorum = quorum;
    this.#forwardQuorumStatus();
  }

  /** Adds to the nodes that have been heard. None is forgotten for as long as this process runs. */
  onSeen(nodes: readonly NodeId[]): void {
    const before = this.#seen.size;
    for (const node of nodes) this.#seen.add(node);
    if (this.#seen.size > before) this.toMaster({ kind: "seen", nodes: [...this.#seen] });
  }

  /** Passes on when other hosts were last heard, because a host that is heard cannot be off. */
  onHeard(hosts: readonly { node: NodeId; atUs: number }[]): void {
    this.toMaster({ kind: "heard", hosts });
  }

  /** Takes a host's message that its report is unchanged, and asks for the body if this host has missed it. */
  onUnchangedReport(report: UnchangedReport): void {
    if (!lacksBody(this.#relocator, report)) return this.toMaster({ kind: "report-unchanged", report });
    if (!this.#stopped)
      this.#deps.publish({ topic: "report-wanted", node: report.node, body: { sequence: report.sequence } });
  }

  onReportWanted({ sequence }: ReportWanted): void {
    if (this.#reportSender.want(sequence)) this.toHost({ kind: "report-wanted" });
  }

  toHost(input: VmHostInput): void {
    if (this.#stopped) return;
    const nowUs = this.#deps.nowUs();
    if (nowUs >= this.#suspendedCheckUs) {
      this.#suspendedCheckUs = nowUs + SUSPENDED_CHECK_US;
      // Leases are measured on a clock that stops during a suspend, so all are voided before any other input is
      // handled.
      if (this.#deps.suspendedUs() > 0) this.#stepHost({ kind: "clock-jumped" }, this.#deps.nowUs());
    }
    const stepUs = this.#deps.nowUs();
    const extensions = this.#deps.extensions?.take() ?? [];
    if (extensions.length > 0) this.#stepHost({ kind: "extended", extensions }, stepUs);
    this.#stepHost(input, stepUs);
  }

  #stepHost(input: VmHostInput, nowUs: number): void {
    const result = this.#deps.recorders.host.run(this.#host, { input, nowUs }, () =>
      stepVmHost(this.#host, input, nowUs),
    );
    const clean = this.#host.cleanUnderTerm;
    this.#host = result.state;
    this.#deps.extensions?.allow(extendableGates(result.state, nowUs));
    if (result.state.cleanUnderTerm !== clean) this.#deps.reportChanged();
    for (const effect of result.effects) {
      if (effect.kind === "step") {
        const { id } = effect;
        this.#deps.begin(effect.step, (outcome) => this.toHost({ kind: "done", id, outcome }));
      } else this.#publishReport({ records: result.state.savedRecords, ...effect.report }, nowUs);
    }
    if (result.reasons.length > 0) this.#deps.notify(result.reasons);
    this.#deps.wakeAfter("host", Math.min(result.wakeAtUs - nowUs, WAKE_LIMIT_US), this.#tickHost);
  }

  #publishReport(own: VmReport, nowUs: number): void {
    const withUnmanaged = withUnmanagedElsewhere(own, this.#relocator, nowUs);
    const report = this.#deps.completeReport(withRestarts(withUnmanaged, this.#relocator, nowUs));
    const mayAbridge = mayAbridgeReport(this.#host, this.#relocator, nowUs);
    const unchanged = this.#reportSender.abridge(report, mayAbridge, nowUs);
    const { node } = report;
    if (unchanged === null) this.#deps.publish({ topic: "report", node, body: report });
    else this.#deps.publish({ topic: "report-unchanged", node, body: unchanged });
  }

  /** After an exception the input is stored once more, because some inputs are never repeated. */
  #stepMaster(input: RelocatorInput, nowUs: number) {
    const step = (each: RelocatorInput) =>
      this.#deps.recorders.master.run(this.#relocator, { input: each, nowUs }, () =>
        stepRelocator(this.#relocator, each, nowUs),
      );
    try {
      return step(input);
    } catch (error) {
      this.#masterFailure = { why: String(error), atUs: nowUs };
      this.#deps.masterFailed(error);
      return step({ kind: "failed", input });
    }
  }

  toMaster(input: RelocatorInput): void {
    if (this.#stopped) return;
    const nowUs = this.#deps.nowUs();
    const result = this.#stepMaster(input, nowUs);
    const [before, after] = [this.#relocator.masterState, result.state.masterState];
    this.#relocator = result.state;
    // A host with a stored proof can start no VM yet, so it stays out of the view, where it is given none.
    const strays = [
      ...straysOf(this.#relocator),
      ...Object.keys(storedProofsOf(this.#relocator)).map(Number),
    ];
    const runningOn = hostsRunningOn(this.#relocator);
    const isSame = strays.join() === this.#strays.join() && runningOn.join() === this.#runningOn.join();
    if (!isSame || !isSameJson(before?.readmissionBlocks, after?.readmissionBlocks)) {
      this.#strays = strays;
      this.#runningOn = runningOn;
      this.#deps.reportChanged();
    }
    for (const effect of result.effects) {
      if (effect.kind === "statement")
        this.#deps.publish({ topic: effect.kind, node: effect.assignment.to, body: effect.assignment });
      else if (effect.kind === "statement-unchanged")
        this.#deps.publish({ topic: effect.kind, node: effect.assignment.to, body: effect.assignment });
      else if (effect.kind === "load-replica")
        this.#deps.loadReplica((records) => this.toMaster({ kind: "replica", term: effect.term, records }));
      else if (effect.kind === "power-off" || effect.kind === "power-status")
        this.#switchOff(effect.node, effect.attempt);
      else if (effect.kind === "commit-grace") this.#deps.commitGrace?.(effect.grace);
      else if (effect.kind === "commit-proofs") this.#deps.commitProofs?.(effect.proofs, effect.isOptional);
      else this.#notifyRelocated(effect.term);
    }
    if (result.reasons.length > 0) this.#deps.notify(result.reasons);
    this.#deps.wakeAfter("master", Math.min(result.wakeAtUs - nowUs, WAKE_LIMIT_US), this.#tickMaster);
  }

  /**
   * Calls `done` when the first placement pass of this term or a later one is complete, or when the loop is stopped.
   */
  whenRelocated(term: number, done: () => void): void {
    const { masterState } = this.#relocator;
    if (masterState?.term === term && masterState.relocated) done();
    else this.#relocationWaiters.push({ term, done });
  }

  #notifyRelocated(term: number): void {
    for (const each of this.#relocationWaiters) if (each.term <= term) each.done();
    this.#relocationWaiters = this.#relocationWaiters.filter((each) => each.term > term);
  }

  /** Stops calling the cores. Running VMs are not touched. */
  stop(): void {
    this.#stopped = true;
    this.#deps.extensions?.allow(null);
    this.#notifyRelocated(Number.POSITIVE_INFINITY);
  }

  /**
   * Combines the newest grant and the newest quorum message, which arrive on separate subjects, and passes them to both
   * cores.
   */
  #forwardQuorumStatus(): void {
    const grant = this.#grant;
    const quorum = this.#quorum;
    if (grant === null) return;
    const { stampUs, term, view, nodeLeaseEndUs } = grant;
    // After a restart, the first quorum message may arrive a token after the first grant, and the gates would expire by
    // then. A grant with a lease suffices, because a node that is out of the view gets none.
    if (quorum === null) {
      if (nodeLeaseEndUs > 0)
        this.toHost({ kind: "grant", grant: { stampUs, term, view, nodeLeaseEndUs, out: false } });
      return;
    }
    const out = quorum.out || quorum.amnesic;
    const outInTerm = out ? { outInTerm: quorum.term } : {};
    this.toHost({ kind: "grant", grant: { stampUs, term, view, nodeLeaseEndUs, out, ...outInTerm } });
    const master = grant.role === "master" && !grant.close && quorum.term === term;
    const longestUs = grant.stampUs + this.#settings.tokenUs;
    const isHost = ({ node }: { node: NodeId }) => node !== quorum.witness;
    this.toMaster({
      kind: "judgement",
      quorumStatus: {
        stampUs: quorum.stampUs,
        term,
        master,
        masterLeaseEndUs: master ? Math.min(grant.masterLeaseEndUs, longestUs) : 0,
        view: { term: quorum.view.term, number: quorum.view.number },
        viewHeldAtUs: Math.max(quorum.stampUs, compareViews(view, quorum.view) === 0 ? stampUs : 0),
        members: quorum.view.members.filter(isHost).map(({ node }) => node),
        fences: quorum.fences.filter(isHost).map((fence) => withReturn(fence, quorum)),
        disarmed: grant.disarmed,
        spareVotes: quorum.votes.present - quorum.votes.quorum,
        ...(quorum.outage !== undefined && { outage: quorum.outage }),
        ...(quorum.unwell === undefined ? {} : { unwell: quorum.unwell }),
      },
    });
  }

  #switchOff(node: NodeId, attempt: number): void {
    const isWanted = () => isOffWanted(this.#relocator, node, attempt, this.#deps.nowUs());
    this.#deps.switchOff(node, isWanted, (failure) =>
      this.toMaster({ kind: "power-off", node, attempt, failure }),
    );
  }
}

function withReturn(fence: Fence, { quarantines = [] }: QuorumMessage): Fence {
  const quarantine = quarantines.find(({ node }) => node === fence.node);
  if (quarantine?.untilUs == null) return fence;
  const { untilUs, waitUs, blockedSinceUs } = quarantine;
  const block = blockedSinceUs !== undefined && { blockedSinceUs };
  return { ...fence, returning: { sinceUs: untilUs - waitUs, admissionUs: untilUs, ...block } };
}
