import {
  type VoterState,
  compareViews,
  type EvaluatorState,
  type NodeId,
  type View,
} from "@quorate/contracts";

/**
 * The last voter state that one incarnation of an evaluator reported receiving from a peer. `receivedAtUs` is on the
 * evaluator's clock.
 */
type Received = {
  incarnation: number;
  bootId: string;
  atUs: number;
  receivedAtUs: number;
  retired: string[];
};

type SentState = { term: number; follows: NodeId | null; view: View; out: boolean };

/** `durable` is what was on disk when the state was sent, which is the part that must survive a reboot. */
type SentInBoot = { bootId: string; sent: SentState; durable: SentState };

/**
 * Remembers the voter state that each node last sent, to check INV-6: once a node has announced a vote, an adopted view
 * or its own removal, a restart must not make it forget that.
 */
export class SentVoterStates {
  private readonly newest = new Map<NodeId, SentInBoot>();
  private readonly heard = new Map<number, Received>();
  /** Whether `bootId` is the node's current boot. */
  private readonly isPresent: (node: NodeId, bootId: string) => boolean;

  constructor(isPresent: (node: NodeId, bootId: string) => boolean) {
    this.isPresent = isPresent;
  }

  /** Stops holding the node to the voter states that it has sent so far. */
  forget(node: NodeId): void {
    this.newest.delete(node);
  }

  /** Describes how the voter state contradicts the node's previous one, or returns null if it does not. */
  note(node: NodeId, voterState: VoterState, disk: EvaluatorState | null): string | null {
    const { term, follows, view, out, name } = voterState;
    const known = this.newest.get(node);
    const before = known?.bootId === name.bootId ? known.sent : known?.durable;
    // A node that declares itself amnesic may have forgotten anything, because it has no vote until it is readmitted.
    if (voterState.amnesic) {
      this.forget(node);
      return null;
    }
    const sent = { term, follows, view, out };
    this.newest.set(node, { bootId: name.bootId, sent, durable: disk ?? sent });
    if (before === undefined) return null;
    if (term < before.term) return `said term ${before.term} and then term ${term}`;
    // A node may switch within a term from a candidate that lost to the one that won, but never to following no node.
    if (term === before.term && before.follows !== null && follows === null)
      return `promised itself to node ${before.follows} in term ${term} and has forgotten it`;
    const order = compareViews(view, before.view);
    if (order < 0) return `had adopted view ${nameOf(before.view)} and then view ${nameOf(view)}`;
    if (order === 0 && before.out && !out) return `was out of view ${nameOf(view)} and has forgotten it`;
    return null;
  }

  /**
   * Describes a peer's voter state that the node accepted twice or after a newer one, or returns null. Accepting one
   * would let replayed datagrams renew a promise.
   */
  noteEchoes(node: NodeId, incarnation: number, { name, echoes }: VoterState): string | null {
    for (const { node: peer, received } of echoes) {
      if (received === null) continue;
      const { bootId, atUs } = received;
      const receivedAtUs = name.atUs - received.ageUs;
      const key = node * 0x1_0000 + peer;
      const before = this.heard.get(key);
      if (before === undefined || before.incarnation !== incarnation) {
        this.heard.set(key, { incarnation, bootId, atUs, receivedAtUs, retired: [] });
        continue;
      }
      const isSame = before.bootId === bootId;
      if (before.retired.includes(bootId) && !this.isPresent(peer, bootId))
        return `hears a boot of node ${peer} that is over`;
      if (isSame && atUs < before.atUs) return `hears an older voter state of node ${peer} after a newer one`;
      if (isSame && atUs === before.atUs && receivedAtUs > before.receivedAtUs + SAME_INSTANT_US)
        return `hears a voter state of node ${peer} for the second time`;
      if (!isSame) before.retired = [...before.retired.filter((each) => each !== bootId), before.bootId];
      before.bootId = bootId;
      before.atUs = atUs;
      before.receivedAtUs = receivedAtUs;
    }
    return null;
  }
}

/**
 * The tolerance for equal times. Timestamps are whole microseconds, and a voter state's may be slightly ahead of the
 * clock.
 */
const SAME_INSTANT_US = 100;

function nameOf({ term, number }: View): string {
  return `${term}.${number}`;
}
