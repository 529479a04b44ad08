import { CLOCK_RATE_ERROR, type GrantMessage, type NodeId, quorumOf } from "@quorate/contracts";
import type { Host } from "../host/host.ts";
import type { Invariant } from "../options.ts";

/** How far a lease may extend beyond its last published end, in tokens. */
const LEASE_SLACK_TOKENS = 0.4;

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

export type LeaseWorld = { readonly nowUs: number; readonly network: { readonly delayedUntilUs: number } };
type Violate = (invariant: Invariant, message: string) => void;

/**
 * Checks INV-2 on master leases: there is at most one at any instant, and one that was released or has lapsed for a
 * token never returns.
 */
export class MasterLeaseChecker {
  private readonly world: LeaseWorld;
  private readonly violate: Violate;
  /** The newest master lease that each node has published. */
  private readonly leases = new Map<NodeId, Lease>();
  /** The last term that each node has released. */
  private readonly released = new Map<NodeId, number>();

  constructor(world: LeaseWorld, violate: Violate) {
    this.world = world;
    this.violate = violate;
  }

  notePoweredOff(host: Host): void {
    this.leases.delete(host.id);
  }

  /**
   * A node that has lost its votes may stand again in a term that it released as a mere candidate. That is safe: the
   * others readmit it only after an election without it, so every node that voted for it is in a later term. Terms in
   * which it was master stay released.
   */
  noteVotesLost(host: Host, masters: ReadonlyMap<number, NodeId>): void {
    const released = this.released.get(host.id) ?? 0;
    const led = [...masters].filter(([term, node]) => node === host.id && term <= released);
    this.released.set(host.id, Math.max(0, ...led.map(([term]) => term)));
  }

  /** The host has sent a voter state as master of `term`. */
  noteSentAsMaster(host: Host, term: number): void {
    const lease = this.leases.get(host.id);
    if (lease?.incarnation === voterIncarnation(host)) lease.lastSentUs = this.world.nowUs;
    else if (lease?.term === term) noteResumed(host, lease, this.world.nowUs);
  }

  noteReleased(host: Host, term: number): void {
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

  noteGrant(host: Host, grant: GrantMessage): void {
    const { nowUs } = this.world;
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
export function voterIncarnation(host: Host): number {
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
