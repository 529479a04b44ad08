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
import type { StoredDocument } from "@quorate/core-config";
import { compareGrantNames } from "@quorate/core-failover";
import type { Host } from "./host.ts";
import type { Invariant, Violation } from "./options.ts";
import { Returns, type ReturnsWorld } from "./returns.ts";
import { SaidAloud } from "./said.ts";
import type { Timeline } from "./timeline.ts";

/** How much longer a lease may be than what was last said of it, in tokens. */
const SAID_LATE = 0.4;

/** A question that was answered before another machine came is no older than this, in tokens. */
const FOREIGN_LONG = 2.5;

type Lease = {
  term: number;
  /** Of the evaluator that said so. */
  life: number;
  untilUs: number;
  /** When it last sent a ballot as master: voters may have acknowledged that one too. */
  saidUs: number;
};
type Chosen = { ref: ConfigRef; atUs: number };

type CheckedWorld = Timeline &
  ReturnsWorld & {
    /** Who answered for the address last. */
    lastHolder: NodeId;
    /** Since when and until when another machine answers for it. */
    readonly foreignSinceUs: number;
    readonly foreignUntilUs: number;
  };

/**
 * Looks at the world: kernels, disks, and what was said aloud; never at what a core believes. Called at every
 * change, so that nothing between two looks is missed: an overlap begins at the instant of some change.
 */
export class Checker {
  readonly violations: Violation[] = [];
  readonly holes = new Map<string, number>();
  elections = 0;
  private readonly world: CheckedWorld;
  private readonly masters = new Map<number, NodeId>();
  /** The newest master lease that each node has said it has. */
  private readonly leases = new Map<NodeId, Lease>();
  private readonly released = new Map<NodeId, number>();
  private readonly views = new Map<string, string>();
  /** Nearly every ballot says the very view of the last one. */
  private readonly knownViews = new WeakSet<View>();
  private readonly documents = new Map<string, string>();
  /** Who has ever stored a document under the term in which it counts. */
  private readonly counts = new Map<
    string,
    { holders: Set<NodeId>; electorates: Voters[]; other: EvaluatorState["other"] }
  >();
  private chosen: Chosen | null = null;
  private readonly chosenKeys = new Set<string>();
  /** What each node last said as a master: whom it takes for fenced. */
  private readonly judgements = new Map<NodeId, QuorumMessage>();
  private readonly said = new SaidAloud((node, bootId) => this.world.hosts.get(node)?.bootId === bootId);
  private readonly returns: Returns;

  constructor(world: CheckedWorld) {
    this.world = world;
    this.returns = new Returns(world, (invariant, message) => this.violate(invariant, message));
  }

  violate(invariant: Invariant, message: string): void {
    const { world } = this;
    world.tell(() => `VIOLATION ${invariant}: ${message}`);
    const sight = [...world.hosts.values()].map((host) => describeHost(host));
    this.violations.push({ invariant, atUs: world.nowUs, message, world: sight });
  }

  /** INV-1, whenever a host may have begun to answer for the address. */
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

  /** A host lost its power: what it held is gone. */
  noteGone(host: Host): void {
    this.leases.delete(host.id);
    this.judgements.delete(host.id);
  }

  /** What it had said is forgotten, as by somebody who lost his state: who heard it must not go by it. */
  noteSetBack(host: Host): void {
    this.said.forget(host.id);
  }

  /**
   * It stands anew in a term that it gave up as a mere candidate: others take it back only after an election without it, so
   * whoever had voted for it is in a later term. A term that it led stays over.
   */
  noteVotesLost(host: Host): void {
    const released = this.released.get(host.id) ?? 0;
    const led = [...this.masters].filter(([term, node]) => node === host.id && term <= released);
    this.released.set(host.id, Math.max(0, ...led.map(([term]) => term)));
  }

  /** A person vouches for it that nothing of the old cluster runs on. Its terms stay taken. */
  noteMadeAnew(host: Host): void {
    this.said.forget(host.id);
    this.chosen = null;
  }

  /** INV-5 and INV-6: what reaches the disk of the evaluator. */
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
    // Whose quorum counts is for the master of the term to say.
    if (state.follows === host.id) {
      count.electorates = [state.voters, ...state.jointWith];
      count.other = state.other;
    }
    const { other } = count;
    const everywhere = count.electorates.every((voters) => {
      // Of two hosts one decides alone while the other is off.
      const isPair = other?.is === "off" && voters.nodes.filter((node) => node.votes > 0).length === 2;
      const counts = (node: NodeId) => holders.has(node) || (isPair && other.node === node);
      let votes = 0;
      for (const node of voters.nodes) if (counts(node.id)) votes += node.votes;
      return votes >= quorumOf(voters.totalVotes);
    });
    if (everywhere && count.electorates.length > 0 && !this.chosenKeys.has(key))
      this.noteChosen(state.stored);
  }

  /** INV-6: what a ballot says is on the disk at the moment it is sent. INV-2 and INV-5: what it claims. */
  noteVoterState(host: Host, voterState: VoterState): void {
    const disk = host.disk.evaluator;
    if (disk === null) this.violate("INV-6", `node ${host.id} sent a ballot and has no state on its disk`);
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
          host.remembered?.overTerm !== voterState.released.term &&
          "release") ||
        null;
      if (differs !== null)
        this.violate("INV-6", `node ${host.id} sent a ballot whose ${differs} is not on its disk`);
    }
    const broken = this.said.note(host.id, voterState, host.disk.evaluator);
    if (broken !== null) this.violate("INV-6", `node ${host.id} ${broken}`);
    const repeated = this.said.noteEchoes(host.id, voterLife(host), voterState);
    if (repeated !== null) this.violate("INV-2", `node ${host.id} ${repeated}`);
    this.noteView(host, voterState.view, voterState.master);
    if (voterState.released !== null) this.noteReleased(host, voterState.released.term);
    if (voterState.master) {
      this.noteMaster(host, voterState.term, voterState.stored);
      const lease = this.leases.get(host.id);
      if (lease?.life === voterLife(host)) lease.saidUs = this.world.nowUs;
    }
    if (voterState.committed !== null) this.noteCommitted(host, voterState.committed);
  }

  /** To follow one whom others have elected binds no longer than a boot, and so does giving a mastership away. */
  private isWonByAnother(host: Host, { term, follows }: VoterState): boolean {
    return follows !== null && follows !== host.id && this.masters.get(term) === follows;
  }

  private noteReleased(host: Host, term: number): void {
    this.released.set(host.id, term);
    const lease = this.leases.get(host.id);
    if (lease !== undefined && lease.term <= term) lease.untilUs = Math.min(lease.untilUs, this.world.nowUs);
  }

  /**
   * A late acknowledgement may show only afterwards that a lease ran on for a while: nobody ever said so, and it is from
   * that end that a token counts.
   */
  noteLeaseEnd(host: Host, term: number | null, masterLeaseEndUs: number): void {
    const known = this.leases.get(host.id);
    if (known === undefined || term !== known.term || known.life !== voterLife(host)) return;
    if (masterLeaseEndUs >= host.localUs()) return;
    known.untilUs = Math.max(known.untilUs, host.clock.realUs(masterLeaseEndUs));
  }

  /** INV-7: who is out has no lease. INV-2: one master lease at any instant; one that lapsed for a token, or was released, never comes back. */
  noteGrant(host: Host, grant: GrantMessage): void {
    const nowUs = this.world.nowUs;
    const disk = host.disk.evaluator;
    if (grant.nodeLeaseEndUs > host.localUs() && (disk === null || disk.amnesic || disk.out))
      this.violate(
        "INV-7",
        `node ${host.id} gives itself a node lease while it is ${disk?.out === true ? "out" : "amnesic"}`,
      );
    if (grant.nodeLeaseEndUs > host.localUs() && !this.returns.isAdmitted(host))
      this.violate("INV-7", `node ${host.id} has rebooted, and a node lease that no view gave this boot`);
    const known = this.leases.get(host.id);
    const runs = grant.role === "master" && !grant.close && grant.masterLeaseEndUs > host.localUs();
    if (!runs) {
      // A later life of the process knows of no lease that its predecessor had: it runs on, unless it is released.
      const isOwn = known?.life === voterLife(host);
      if (isOwn && known.untilUs > nowUs) known.untilUs = nowUs;
      return;
    }
    const untilUs = host.clock.realUs(grant.masterLeaseEndUs);
    const released = this.released.get(host.id) ?? 0;
    if (released >= grant.term)
      this.violate("INV-2", `node ${host.id} released term ${released} and is master of term ${grant.term}`);
    const life = voterLife(host);
    // An acknowledgement that was held up shows only afterwards that a lease ran on: nobody ever said so.
    const isTold = nowUs > this.world.network.heldUpUntilUs;
    if (known?.term === grant.term && isTold && isMasterAgain(host, grant, known))
      this.violate("INV-2", `the mastership of node ${host.id} in term ${grant.term} lapsed and came back`);
    for (const [node, lease] of this.leases) {
      if (node !== host.id && lease.untilUs > nowUs)
        this.violate(
          "INV-2",
          `nodes ${host.id} (term ${grant.term}) and ${node} (term ${lease.term}) both hold the master lease`,
        );
    }
    this.leases.set(host.id, { term: grant.term, life, untilUs, saidUs: known?.saidUs ?? nowUs });
  }

  /** INV-3: whom a master with a lease takes for fenced has its gates shut, then and later. */
  noteQuorum(host: Host, message: QuorumMessage): void {
    this.judgements.set(host.id, message);
    if (message.committed !== null) this.noteCommitted(host, message.committed);
    if (message.role !== "master") return;
    for (const fence of message.fences)
      if (fence.verdict === "yes") this.checkFence(host, message, fence.node);
  }

  /** INV-3, whenever the gates of a node's virtual machines open or stay open for longer. */
  noteNodeGate(host: Host): void {
    for (const [node, message] of this.judgements) {
      const master = this.world.hosts.get(node);
      if (master === undefined || message.role !== "master") continue;
      if (message.fences.some((fence) => fence.node === host.id && fence.verdict === "yes"))
        this.checkFence(master, message, host.id);
    }
  }

  /** INV-1, when our own command to take the address away is given: gates close first. */
  noteAddressOrderedAway({ id, kernel }: Host): void {
    if (kernel.guarded && kernel.hasAddress && kernel.remainingUs > 0)
      this.violate("INV-1", `node ${id} takes the address away behind an open gate`);
  }

  /** INV-1, when our own command to take the address is given: nobody else has answered for it for long. */
  noteAddressOrdered({ id, kernel }: Host): void {
    const { foreignSinceUs, foreignUntilUs, nowUs, tokenUs } = this.world;
    const isForeign = nowUs < foreignUntilUs && nowUs - foreignSinceUs > FOREIGN_LONG * tokenUs;
    if (isForeign && kernel.carrier && !kernel.hasAddress)
      this.violate("INV-1", `node ${id} takes an address that another machine answers for`);
  }

  /** INV-6: a confirmed close is on the disk. */
  noteReport(host: Host, report: ReportMessage): void {
    if (report.shutConfirmed === null) return;
    if (compareGrantNames(host.run.closed, report.shutConfirmed) < 0)
      this.violate("INV-6", `node ${host.id} confirmed a close that it has not written down`);
  }

  /** INV-6: only what is durable is announced. */
  noteAnnounced(host: Host, ref: ConfigRef): void {
    if (compareConfigRefs(host.disk.document.ref, ref) < 0)
      this.violate("INV-6", `node ${host.id} announces ${name(ref)}, which is not on its disk`);
  }

  /** INV-5: one content per (term, version). */
  noteDocument(host: Host, { ref }: StoredDocument): void {
    this.once(this.documents, `${ref.term}/${ref.version}`, ref.digest, `document (on node ${host.id})`);
  }

  private noteView(host: Host, view: View, isMaster: boolean): void {
    if (view.term === 0 || this.knownViews.has(view)) return;
    this.knownViews.add(view);
    const isNew = this.once(
      this.views,
      `${view.term}.${view.number}`,
      view.members.map((member) => `${member.node}:${member.bootId}`).join(" "),
      "view",
    );
    if (isNew) this.returns.noteView(host, view, isMaster);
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

  /** INV-5: what is called committed is on the disks of a quorum. */
  private noteCommitted(host: Host, ref: ConfigRef): void {
    if (ref.term > 0 && !this.chosenKeys.has(refKey(ref)))
      this.violate("INV-5", `node ${host.id} calls ${name(ref)} committed, which no quorum has stored`);
  }

  private checkFence(master: Host, message: QuorumMessage, node: NodeId): void {
    const host = this.world.hosts.get(node);
    // A judgement counts as long as its lease: later nothing may be done on it.
    if (host === undefined || !master.up || master.localUs() >= message.masterLeaseEndUs) return;
    // Re-admitted by a later view, which it enters clean: what was judged under the earlier one is settled.
    const view = host.disk.evaluator?.view;
    if (view !== undefined && compareViews(view, message.view) > 0) return;
    if (host.vm.open)
      this.violate(
        "INV-3",
        `node ${master.id}, master of term ${message.term}, takes node ${node} for fenced, whose gates are open`,
      );
  }

  /** Whether nobody has said it before. */
  private once(seen: Map<string, string>, key: string, content: string, what: string): boolean {
    const known = seen.get(key);
    if (known === undefined) seen.set(key, content);
    else if (known !== content)
      this.violate("INV-5", `${what} ${key} has two contents: ${known} and ${content}`);
    return known === undefined;
  }

  /** Something that may happen by what is promised, and is worth counting. */
  noteHole(what: string): void {
    this.holes.set(what, (this.holes.get(what) ?? 0) + 1);
  }
}

/**
 * Whether the lease had lapsed for a token before this grant. A restarted evaluator learns from the voters what its
 * predecessor did not live to hear, so its lease counts from the predecessor's last ballot. A node that is a majority
 * by itself, or one of two hosts that have met, is missed by nobody: without its vote there is no other master.
 */
function isMasterAgain(host: Host, grant: GrantMessage, known: Lease): boolean {
  const tokenUs = host.tokensUs().longest;
  const untilUs =
    known.life === voterLife(host) ? known.untilUs : Math.max(known.untilUs, known.saidUs + tokenUs);
  const lapsedUs = host.clock.realUs(grant.stampUs) - untilUs;
  const isMissed = !isMajorityAlone(host) && host.disk.evaluator?.other === undefined;
  return lapsedUs > tokenUs * (1 + CLOCK_RATE_ERROR + SAID_LATE) && isMissed;
}

/** Counts the lives of the process that votes here. */
function voterLife(host: Host): number {
  return host.process("evaluator").life;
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

/** One line of what a host looks like from outside. */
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
