import {
  type VoterState,
  CLOCK_RATE_ERROR,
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
import { ReadmissionChecker, type ReadmissionWorld } from "./readmission.ts";
import { SentVoterStates } from "./sent-voter-states.ts";
import type { Timeline } from "../world/timeline.ts";

/** How far a lease may extend beyond its last published end, in tokens. */
const LEASE_SLACK_TOKENS = 0.4;

/**
 * The maximum age, in tokens, of an address probe that a node may act on. A foreign claim older than this must have
 * been detected.
 */
const FOREIGN_DETECTION_TOKENS = 2.5;

type Lease = {
  term: number;
  /** The incarnation of the evaluator that published the lease. */
  incarnation: number;
  untilUs: number;
  /** When the node last sent its voter state as master. Voters may have acknowledged that message too. */
  lastSentUs: number;
  /** The latest evaluator that resumed this mastership without issuing a grant. */
  resumed?: { incarnation: number; lastSentUs: number };
};
type Chosen = { ref: ConfigRef; atUs: number };

type CheckedWorld = Timeline &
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
  /** The newest master lease that each node has published. */
  private readonly leases = new Map<NodeId, Lease>();
  private readonly released = new Map<NodeId, number>();
  private readonly views = new Map<string, string>();
  /** Views that were already checked. Nearly every voter state carries the same view object as the previous one. */
  private readonly knownViews = new WeakSet<View>();
  private readonly revisionDigests = new Map<string, string>();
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
    this.leases.delete(host.id);
    this.quorumMessages.delete(host.id);
  }

  /**
   * The host's disk was restored from a snapshot. As with lost state, the host is no longer held to its earlier
   * messages.
   */
  noteSnapshotRestored(host: Host): void {
    this.sentStates.forget(host.id);
  }

  /**
   * A node that has lost its votes may stand again in a term that it released as a mere candidate. That is safe: the
   * others readmit it only after an election without it, so every node that voted for it is in a later term. Terms in
   * which it was master stay released.
   */
  noteVotesLost(host: Host): void {
    const released = this.released.get(host.id) ?? 0;
    const led = [...this.masters].filter(([term, node]) => node === host.id && term <= released);
    this.released.set(host.id, Math.max(0, ...led.map(([term]) => term)));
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
    if (voterState.released !== null) this.noteReleased(host, voterState.released.term);
    if (voterState.master) {
      this.noteMaster(host, voterState.term, voterState.stored);
      const lease = this.leases.get(host.id);
      if (lease?.incarnation === voterIncarnation(host)) lease.lastSentUs = this.world.nowUs;
      else if (lease?.term === voterState.term) noteResumed(host, lease, this.world.nowUs);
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

  private noteReleased(host: Host, term: number): void {
    this.released.set(host.id, term);
    const lease = this.leases.get(host.id);
    if (lease !== undefined && lease.term <= term) lease.untilUs = Math.min(lease.untilUs, this.world.nowUs);
  }

  /**
   * Extends the recorded end of an expired lease. A late acknowledgement can show in hindsight that the lease lasted
   * longer than any grant stated, and the token after which it has lapsed counts from that later end.
   */
  noteLeaseEnd(host: Host, term: number | null, masterLeaseEndUs: number): void {
    const known = this.leases.get(host.id);
    if (known === undefined || term !== known.term || known.incarnation !== voterIncarnation(host)) return;
    if (masterLeaseEndUs >= host.localUs()) return;
    known.untilUs = Math.max(known.untilUs, host.clock.realUs(masterLeaseEndUs));
  }

  /**
   * Checks a grant. INV-7: a node that is out of the view has no lease. INV-2: there is at most one master lease at any
   * instant, and a lease that was released or has lapsed for a token never returns.
   */
  noteGrant(host: Host, grant: GrantMessage): void {
    const nowUs = this.world.nowUs;
    const disk = host.disk.evaluator;
    if (grant.nodeLeaseEndUs > host.localUs() && (disk === null || disk.amnesic || disk.out))
      this.violate(
        "INV-7",
        `node ${host.id} gives itself a node lease while it is ${disk?.out === true ? "out" : "amnesic"}`,
      );
    if (grant.nodeLeaseEndUs > host.localUs() && !this.readmissions.isAdmitted(host))
      this.violate("INV-7", `node ${host.id} has rebooted, and a node lease that no view gave this boot`);
    const known = this.leases.get(host.id);
    const runs = grant.role === "master" && !grant.close && grant.masterLeaseEndUs > host.localUs();
    if (!runs) {
      // A restarted evaluator does not know its predecessor's lease, so that lease stays valid unless it is released.
      const isOwn = known?.incarnation === voterIncarnation(host);
      if (isOwn && known.untilUs > nowUs) known.untilUs = nowUs;
      return;
    }
    const untilUs = host.clock.realUs(grant.masterLeaseEndUs);
    const released = this.released.get(host.id) ?? 0;
    if (released >= grant.term)
      this.violate("INV-2", `node ${host.id} released term ${released} and is master of term ${grant.term}`);
    const incarnation = voterIncarnation(host);
    // A delayed acknowledgement can show in hindsight that a lease never lapsed, so the check is skipped while delayed
    // datagrams may arrive.
    const isPrompt = nowUs > this.world.network.delayedUntilUs;
    if (
      known?.term === grant.term &&
      isPrompt &&
      isMasterAgain(host, host.clock.realUs(grant.stampUs), known)
    )
      this.violate("INV-2", `the mastership of node ${host.id} in term ${grant.term} lapsed and came back`);
    for (const [node, lease] of this.leases) {
      if (node !== host.id && lease.untilUs > nowUs)
        this.violate(
          "INV-2",
          `nodes ${host.id} (term ${grant.term}) and ${node} (term ${lease.term}) both hold the master lease`,
        );
    }
    this.leases.set(host.id, {
      term: grant.term,
      incarnation,
      untilUs,
      lastSentUs: known?.lastSentUs ?? nowUs,
    });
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
    if (isForeign && kernel.carrier && !kernel.hasAddress)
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
    this.recordUnique(
      this.revisionDigests,
      `${ref.term}/${ref.version}`,
      ref.digest,
      `document (on node ${host.id})`,
    );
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

/**
 * Whether the lease had lapsed for a token at `atUs`. A restarted evaluator learns from the voters about
 * acknowledgements that its predecessor never received, so its lease counts from the predecessor's last voter state.
 * Two cases are exempt because no other master can be elected without this node's vote: a node that is a majority by
 * itself, and one of two hosts that have been in contact.
 */
function isMasterAgain(host: Host, atUs: number, known: Lease): boolean {
  const tokenUs = host.tokensUs().longest;
  const untilUs =
    known.incarnation === voterIncarnation(host)
      ? known.untilUs
      : Math.max(known.untilUs, predecessorSentUs(host, known) + tokenUs);
  const lapsedUs = atUs - untilUs;
  const isReplaceable = !isMajorityAlone(host) && host.disk.evaluator?.other === undefined;
  return lapsedUs > tokenUs * (1 + CLOCK_RATE_ERROR + LEASE_SLACK_TOKENS) && isReplaceable;
}

/**
 * Records a voter state of an evaluator that has resumed the mastership in time and has not issued a grant yet. The
 * voters' acknowledgements of it renew the lease, even if the process crashes before it receives them.
 */
function noteResumed(host: Host, lease: Lease, nowUs: number): void {
  if (isMasterAgain(host, nowUs, lease)) return;
  lease.lastSentUs = predecessorSentUs(host, lease);
  lease.resumed = { incarnation: voterIncarnation(host), lastSentUs: nowUs };
}

/** When an earlier evaluator of this host last sent a voter state as master. */
function predecessorSentUs(host: Host, { resumed, lastSentUs }: Lease): number {
  const isEarlier = resumed !== undefined && resumed.incarnation !== voterIncarnation(host);
  return isEarlier ? Math.max(resumed.lastSentUs, lastSentUs) : lastSentUs;
}

/** The incarnation of the process that votes on this host: the evaluator or the witness. */
function voterIncarnation(host: Host): number {
  return host.process("evaluator").incarnation;
}

function isMajorityAlone(host: Host): boolean {
  const state = host.disk.evaluator;
  return (
    state !== null &&
    [state.voters, ...state.jointWith].every((voters) => {
      const own = voters.nodes.find((node) => node.id === host.id)?.votes ?? 0;
      return own >= quorumOf(voters.totalVotes);
    })
  );
}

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
