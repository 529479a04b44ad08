import {
  type VoterState,
  compareConfigRefs,
  compareViews,
  type ConfigRef,
  type EvaluatorState,
  type GrantMessage,
  memoized,
  type NodeId,
  quorumOf,
  type QuorumMessage,
  type ReportMessage,
  type View,
  type Voters,
} from "@quorate/contracts";
import type { StoredRevision } from "@quorate/core-config";
import { compareGrantNames } from "@quorate/core-failover";
import type { Host } from "../host/host.ts";
import type { Invariant, Violation } from "../options.ts";
import { type LeaseWorld, MasterLeaseChecker, voterIncarnation } from "./master-leases.ts";
import { ReadmissionChecker, type ReadmissionWorld } from "./readmission.ts";
import { SentVoterStates } from "./sent-voter-states.ts";
import type { Timeline } from "../world/timeline.ts";

/**
 * The maximum age, in tokens, of an address probe that a node may act on. A foreign claim older than this must have
 * been detected.
 */
const FOREIGN_DETECTION_TOKENS = 2.5;

type Chosen = { ref: ConfigRef; atUs: number };

type CheckedWorld = Timeline &
  LeaseWorld &
  ReadmissionWorld & {
    /** The node that most recently answered for the cluster address. */
    lastHolder: NodeId;
    /** The period in which a computer outside the cluster answers for the address. */
    readonly foreignSinceUs: number;
    readonly foreignUntilUs: number;
  };

/**
 * Checks the safety invariants of docs/protocol.md. It observes kernels, disks and sent messages rather than trusting
 * the state of a core. It is called on every change instead of polling, because a violation always begins with some
 * change and may be over before the next poll.
 */
export class Checker {
  readonly violations: Violation[] = [];
  readonly holes = new Map<string, number>();
  elections = 0;
  private readonly world: CheckedWorld;
  private readonly masters = new Map<number, NodeId>();
  private readonly leases: MasterLeaseChecker;
  private readonly views = new Map<string, string>();
  /** Views that were already checked. Nearly every voter state carries the same view object as the previous one. */
  private readonly knownViews = new WeakSet<View>();
  private readonly revisionDigests = new Map<string, string>();
  /** Revisions that only one host has stored, and that no evaluator's state has named, so no heartbeat either. */
  private readonly unannounced = new Map<string, NodeId>();
  /** For each config revision, the nodes that have ever stored it while they were in the revision's term. */
  private readonly counts = new Map<
    string,
    { holders: Set<NodeId>; electorates: Voters[]; other: EvaluatorState["other"] }
  >();
  private chosen: Chosen | null = null;
  private readonly chosenKeys = new Set<string>();
  /** Each node's latest quorum message. A master's message lists the nodes that it considers fenced. */
  private readonly quorumMessages = new Map<NodeId, QuorumMessage>();
  private readonly sentStates = new SentVoterStates(
    (node, bootId) => this.world.hosts.get(node)?.bootId === bootId,
  );
  private readonly readmissions: ReadmissionChecker;

  constructor(world: CheckedWorld) {
    this.world = world;
    this.leases = new MasterLeaseChecker(world, (invariant, message) => this.violate(invariant, message));
    this.readmissions = new ReadmissionChecker(world, (invariant, message) =>
      this.violate(invariant, message),
    );
  }

  violate(invariant: Invariant, message: string): void {
    const { world } = this;
    world.log(() => `VIOLATION ${invariant}: ${message}`);
    const hostStates = [...world.hosts.values()].map((host) => describeHost(host));
    this.violations.push({ invariant, atUs: world.nowUs, message, world: hostStates });
  }

  /** Checks INV-1 whenever a host may have begun to answer for the cluster address. */
  noteAnswering(host: Host): void {
    if (!host.answers) return;
    this.world.lastHolder = host.id;
    for (const other of this.world.hosts.values()) {
      if (other === host || !other.answers) continue;
      if (host.kernel.wasFlushed || other.kernel.wasFlushed) {
        this.noteHole("ruleset flushed");
        continue;
      }
      this.violate("INV-1", `nodes ${host.id} and ${other.id} both answer for the address`);
    }
  }

  /** Forgets the lease and the fencing verdicts of a host that has lost power. */
  notePoweredOff(host: Host): void {
    this.leases.notePoweredOff(host);
    this.quorumMessages.delete(host.id);
  }

  /**
   * The host's disk was restored from a snapshot. As with lost state, the host is no longer held to its earlier
   * messages.
   */
  noteSnapshotRestored(host: Host): void {
    this.sentStates.forget(host.id);
  }

  noteVotesLost(host: Host): void {
    this.leases.noteVotesLost(host, this.masters);
  }

  /**
   * The operator has reinitialised the node and guarantees that nothing of the old cluster is running. Old terms still
   * may not be reused.
   */
  noteReinitialised(host: Host): void {
    this.sentStates.forget(host.id);
    this.chosen = null;
  }

  /** Checks INV-5 and INV-6 when the evaluator's state reaches the disk. */
  noteEvaluatorSaved(host: Host, state: EvaluatorState): void {
    this.noteView(host, state.view, state.follows === host.id);
    this.unannounced.delete(versionKey(state.stored));
    if (state.amnesic || state.stored.term !== state.term || state.stored.term === 0) return;
    const key = refKey(state.stored);
    let count = this.counts.get(key);
    if (count === undefined) {
      count = { holders: new Set(), electorates: [], other: undefined };
      this.counts.set(key, count);
    }
    const { holders } = count;
    holders.add(host.id);
    // The master of the term determines which sets of voters must form a quorum.
    if (state.follows === host.id) {
      count.electorates = [state.voters, ...state.jointWith];
      count.other = state.other;
    }
    const { other } = count;
    const everywhere = count.electorates.every((voters) => {
      // In a two-host cluster, one host may commit alone while the other is known to be off.
      const isPair = other?.is === "off" && voters.nodes.filter((node) => node.votes > 0).length === 2;
      const counts = (node: NodeId) => holders.has(node) || (isPair && other.node === node);
      let votes = 0;
      for (const node of voters.nodes) if (counts(node.id)) votes += node.votes;
      return votes >= quorumOf(voters.totalVotes);
    });
    if (everywhere && count.electorates.length > 0 && !this.chosenKeys.has(key))
      this.noteChosen(state.stored);
  }

  /**
   * Checks that a voter state is on disk by the time it is sent (INV-6), and that its claims are true (INV-2, INV-5).
   */
  noteVoterState(host: Host, voterState: VoterState): void {
    const disk = host.disk.evaluator;
    if (disk === null)
      this.violate("INV-6", `node ${host.id} sent a voter state and has no state on its disk`);
    else {
      const differs =
        (disk.bootId !== voterState.name.bootId && "boot") ||
        (!this.isWonByAnother(host, voterState) && disk.term !== voterState.term && "term") ||
        (!this.isWonByAnother(host, voterState) && disk.follows !== voterState.follows && "vote") ||
        (disk.out !== voterState.out && "out") ||
        (disk.amnesic !== voterState.amnesic && "amnesia") ||
        (compareConfigRefs(disk.stored, voterState.stored) !== 0 && "stored configuration") ||
        ((disk.view.term !== voterState.view.term || disk.view.number !== voterState.view.number) &&
          "view") ||
        (voterState.released !== null &&
          host.storedState?.overTerm !== voterState.released.term &&
          "release") ||
        null;
      if (differs !== null)
        this.violate("INV-6", `node ${host.id} sent a voter state whose ${differs} is not on its disk`);
    }
    const broken = this.sentStates.note(host.id, voterState, host.disk.evaluator);
    if (broken !== null) this.violate("INV-6", `node ${host.id} ${broken}`);
    const repeated = this.sentStates.noteEchoes(host.id, voterIncarnation(host), voterState);
    if (repeated !== null) this.violate("INV-2", `node ${host.id} ${repeated}`);
    this.noteView(host, voterState.view, voterState.master);
    if (voterState.released !== null) this.leases.noteReleased(host, voterState.released.term);
    if (voterState.master) {
      this.noteMaster(host, voterState.term, voterState.stored);
      this.leases.noteSentAsMaster(host, voterState.term);
    }
    if (voterState.committed !== null) this.noteCommitted(host, voterState.committed);
  }

  /**
   * Whether the node follows a master that has already been elected. That, like releasing a mastership, only has to be
   * remembered until the next reboot.
   */
  private isWonByAnother(host: Host, { term, follows }: VoterState): boolean {
    return follows !== null && follows !== host.id && this.masters.get(term) === follows;
  }

  noteLeaseEnd(host: Host, term: number | null, masterLeaseEndUs: number): void {
    this.leases.noteLeaseEnd(host, term, masterLeaseEndUs);
  }

  /** Checks a grant's node lease (INV-7: a node that is out of the view has none) and its master lease. */
  noteGrant(host: Host, grant: GrantMessage): void {
    const disk = host.disk.evaluator;
    if (grant.nodeLeaseEndUs > host.localUs() && (disk === null || disk.amnesic || disk.out))
      this.violate(
        "INV-7",
        `node ${host.id} gives itself a node lease while it is ${disk?.out === true ? "out" : "amnesic"}`,
      );
    if (grant.nodeLeaseEndUs > host.localUs() && !this.readmissions.isAdmitted(host))
      this.violate("INV-7", `node ${host.id} has rebooted, and a node lease that no view gave this boot`);
    this.leases.noteGrant(host, grant);
  }

  /**
   * Checks INV-3: a node that a master with a valid lease considers fenced has its gates closed, and keeps them closed.
   */
  noteQuorum(host: Host, message: QuorumMessage): void {
    this.quorumMessages.set(host.id, message);
    if (message.committed !== null) this.noteCommitted(host, message.committed);
    if (message.role !== "master") return;
    for (const fence of message.fences)
      if (fence.verdict === "yes") this.checkFence(host, message, fence.node);
  }

  /** Checks INV-3 whenever the gates of a node's VMs are opened or renewed. */
  noteNodeGate(host: Host): void {
    for (const [node, message] of this.quorumMessages) {
      const master = this.world.hosts.get(node);
      if (master === undefined || message.role !== "master") continue;
      if (message.fences.some((fence) => fence.node === host.id && fence.verdict === "yes"))
        this.checkFence(master, message, host.id);
    }
  }

  /** Checks INV-1 when the actuator removes the address: the gate must be closed first. */
  noteAddressRemoval({ id, kernel }: Host): void {
    if (kernel.guarded && kernel.hasAddress && kernel.remainingUs > 0)
      this.violate("INV-1", `node ${id} takes the address away behind an open gate`);
  }

  /** Checks INV-1 when the actuator adds the address: no foreign computer may have been answering for it for long. */
  noteAddressAddition({ id, kernel }: Host): void {
    const { foreignSinceUs, foreignUntilUs, nowUs, tokenUs } = this.world;
    const isForeign = nowUs < foreignUntilUs && nowUs - foreignSinceUs > FOREIGN_DETECTION_TOKENS * tokenUs;
    // A probe without a carrier gets no answer, and the node learns of the carrier's return a moment later.
    const couldHear = kernel.carrier && nowUs - kernel.carrierSinceUs > tokenUs / 10;
    if (isForeign && couldHear && !kernel.hasAddress)
      this.violate("INV-1", `node ${id} takes an address that another computer answers for`);
  }

  /** Checks INV-6: a close that the actuator confirms has been written to the run directory. */
  noteReport(host: Host, report: ReportMessage): void {
    if (report.shutConfirmed === null) return;
    if (compareGrantNames(host.runDirectory.closed, report.shutConfirmed) < 0)
      this.violate("INV-6", `node ${host.id} confirmed a close that it has not written down`);
  }

  /** Checks INV-6: a config revision is announced only after it is on disk. */
  noteAnnounced(host: Host, ref: ConfigRef): void {
    if (compareConfigRefs(host.disk.revision.ref, ref) < 0)
      this.violate("INV-6", `node ${host.id} announces ${name(ref)}, which is not on its disk`);
  }

  /** Checks INV-5: each pair of term and version has exactly one content. */
  noteRevision(host: Host, { ref }: StoredRevision): void {
    const key = versionKey(ref);
    const isNew = this.recordUnique(this.revisionDigests, key, ref.digest, `document (on node ${host.id})`);
    if (isNew) this.unannounced.set(key, host.id);
    else if (this.unannounced.get(key) !== host.id) this.unannounced.delete(key);
  }

  /** Called before a disk loses its revision. If nothing else knows of it, its term and version are free again. */
  noteRevisionLost(host: Host): void {
    const key = versionKey(host.disk.revision.ref);
    if (this.unannounced.delete(key)) this.revisionDigests.delete(key);
  }

  private noteView(host: Host, view: View, isMaster: boolean): void {
    if (view.term === 0 || this.knownViews.has(view)) return;
    this.knownViews.add(view);
    const isNew = this.recordUnique(
      this.views,
      `${view.term}.${view.number}`,
      view.members.map((member) => `${member.node}:${member.bootId}`).join(" "),
      "view",
    );
    if (isNew) this.readmissions.noteView(host, view, isMaster);
  }

  private noteMaster(host: Host, term: number, stored: ConfigRef): void {
    const known = this.masters.get(term);
    if (known !== undefined) {
      if (known !== host.id) this.violate("INV-2", `term ${term} has the masters ${known} and ${host.id}`);
      return;
    }
    this.masters.set(term, host.id);
    this.elections += 1;
    const { chosen } = this;
    if (chosen !== null && chosen.ref.term < term && compareConfigRefs(stored, chosen.ref) < 0)
      this.violate(
        "INV-5",
        `${name(chosen.ref)} was committed; node ${host.id}, master of term ${term}, holds ${name(stored)}`,
      );
  }

  private noteChosen(ref: ConfigRef): void {
    this.chosenKeys.add(refKey(ref));
    const { chosen } = this;
    if (chosen !== null) {
      const [older, newer] = compareConfigRefs(chosen.ref, ref) <= 0 ? [chosen.ref, ref] : [ref, chosen.ref];
      const forked = older.version === newer.version && older.digest !== newer.digest;
      if (older.version > newer.version || forked)
        this.violate("INV-5", `${name(older)} and then ${name(newer)} were committed`);
    }
    if (chosen === null || compareConfigRefs(ref, chosen.ref) > 0)
      this.chosen = { ref, atUs: this.world.nowUs };
  }

  /** Checks INV-5: a revision that a node reports as committed is on the disks of a quorum. */
  private noteCommitted(host: Host, ref: ConfigRef): void {
    if (ref.term > 0 && !this.chosenKeys.has(refKey(ref)))
      this.violate("INV-5", `node ${host.id} calls ${name(ref)} committed, which no quorum has stored`);
  }

  private checkFence(master: Host, message: QuorumMessage, node: NodeId): void {
    const host = this.world.hosts.get(node);
    // A fencing verdict is valid only during the master's lease, because nothing may act on it afterwards.
    if (host === undefined || !master.up || master.localUs() >= message.masterLeaseEndUs) return;
    // A later view has readmitted the node after it cleaned up, so verdicts from the earlier view no longer apply.
    const view = host.disk.evaluator?.view;
    if (view !== undefined && compareViews(view, message.view) > 0) return;
    if (host.nodeGates.open)
      this.violate(
        "INV-3",
        `node ${master.id}, master of term ${message.term}, takes node ${node} for fenced, whose gates are open`,
      );
  }

  /**
   * Records the content of `key` and reports a violation if it differs from an earlier one. Returns whether the key is
   * new.
   */
  private recordUnique(seen: Map<string, string>, key: string, content: string, what: string): boolean {
    const known = seen.get(key);
    if (known === undefined) seen.set(key, content);
    else if (known !== content)
      this.violate("INV-5", `${what} ${key} has two contents: ${known} and ${content}`);
    return known === undefined;
  }

  /**
   * Counts an occurrence of a known hole: a case that the protocol does not guarantee against, so it is no violation.
   */
  noteHole(what: string): void {
    this.holes.set(what, (this.holes.get(what) ?? 0) + 1);
  }
}

const versionKey = ({ term, version }: ConfigRef) => `${term}/${version}`;
const refKey = memoized((ref: ConfigRef) => `${ref.term}/${ref.version}/${ref.digest}`);

function name(ref: ConfigRef): string {
  return `version ${ref.version} of term ${ref.term} (${ref.digest.slice(0, 8)})`;
}

/** Describes the externally visible state of a host in one line. */
export function describeHost(host: Host): string {
  const { kernel, disk } = host;
  if (!host.up) return `node ${host.id}: off`;
  const state = disk.evaluator;
  const processes = host.processes.map((process) =>
    process.running ? `${process.name}${process.stopped ? " stopped" : ""}` : `${process.name} dead`,
  );
  const gate = kernel.guarded ? `open for ${Math.round(kernel.remainingUs / 1000)} ms` : "not there";
  return [
    `node ${host.id} (boot ${host.boot}, local ${(host.localUs() / 1e6).toFixed(3)}):`,
    `address ${kernel.hasAddress ? "present" : "absent"}, gate ${gate},`,
    `service ${kernel.service}, ${processes.join(", ")};`,
    state === null
      ? "no evaluator state"
      : `on disk term ${state.term}, follows ${state.follows}, over ${state.overTerm}, view ${state.view.term}.${state.view.number}` +
        ` of ${state.view.members.map(({ node }) => node).join(" ")}${state.out ? ", out" : ""}${state.amnesic ? ", amnesic" : ""},` +
        ` stored ${name(state.stored)}`,
  ].join(" ");
}
