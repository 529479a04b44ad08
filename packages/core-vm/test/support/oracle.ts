import type { NodeId } from "@quorate/contracts";

export const TOKEN_US = 1_000_000;

interface NodeState {
  up: boolean;
  boot: number;
  /** The number of the boot that is a member, or 0 if none is. */
  member: number;
  lastGrantUs: number;
  lastSeenUs: number;
  leaseEndUs: number;
  /** The term in which the current unbroken lease began. A handover leaves the lease in force. */
  leasedInTerm: number;
  term: number;
  view: { term: number; number: number };
  out: boolean;
  /** `sinceUs` is when the host became fenced. */
  fence: { atUs: number; fenced: boolean; sinceUs?: number } | null;
  cleanSinceUs: number | null;
}

/**
 * An omniscient model of core-quorum: one master, leases, views and fences, all on the simulation's true clock. It
 * upholds the rules that VM safety rests on: no lease outlives its fence, a removed host learns of its removal before
 * it returns, and it returns only when it is clean under the current term and view.
 */
export class Oracle {
  readonly nodeStates = new Map<NodeId, NodeState>();
  term = 1;
  master: NodeId | null = null;
  masterLeaseEndUs = 0;
  viewNumber = 1;
  /** The hosts that are being stopped. Such a master hands over if another node can take the role. */
  readonly leaving = new Set<NodeId>();
  readonly #random: () => number;
  #electAtUs = 0;
  #masterBoot = 0;

  constructor(nodes: readonly NodeId[], random: () => number) {
    this.#random = random;
    for (const node of nodes) {
      this.nodeStates.set(node, {
        up: true,
        boot: 1,
        member: 1,
        lastGrantUs: 0,
        lastSeenUs: 0,
        leaseEndUs: 0,
        leasedInTerm: 1,
        term: 1,
        view: { term: 1, number: 1 },
        out: false,
        fence: null,
        cleanSinceUs: null,
      });
    }
  }

  stateOf(node: NodeId): NodeState {
    const nodeState = this.nodeStates.get(node);
    if (nodeState === undefined) throw new Error(`no node ${node}`);
    return nodeState;
  }

  get nodes(): NodeId[] {
    return [...this.nodeStates.keys()];
  }

  isFenced(node: NodeId): boolean {
    return this.stateOf(node).fence?.fenced === true;
  }

  tick(
    nowUs: number,
    connected: (one: NodeId, other: NodeId) => boolean,
    clean: (node: NodeId) => number | null,
  ) {
    const reach = (from: NodeId) =>
      this.nodes.filter((node) => node === from || (this.stateOf(from).up && connected(from, node)));
    const successor = this.nodes.find((node) => this.stateOf(node).member !== 0 && !this.leaving.has(node));
    if (this.master !== null && this.leaving.has(this.master) && successor !== undefined) {
      // The old master closes its gate first, so the new one need not wait for its lease.
      if (this.stateOf(successor).up && reach(successor).includes(this.master))
        this.#makeMaster(successor, nowUs);
    }
    const { master } = this;
    const rebooted = master !== null && this.stateOf(master).boot !== this.#masterBoot;
    if (
      master === null ||
      rebooted ||
      !this.stateOf(master).up ||
      reach(master).length * 2 <= this.nodes.length
    ) {
      return this.#elect(nowUs, reach);
    }
    if (nowUs >= this.masterLeaseEndUs && this.masterLeaseEndUs > 0) {
      // A lapsed master lease ends the mastership for good.
      this.master = null;
      return;
    }
    const heard = reach(master);
    this.masterLeaseEndUs = nowUs + 0.99 * TOKEN_US;
    const before = this.viewNumber;
    for (const node of this.nodes) this.#updateMembership(node, nowUs, heard.includes(node), clean(node));
    for (const node of heard) {
      const nodeState = this.stateOf(node);
      nodeState.term = this.term;
      nodeState.view = { term: this.term, number: this.viewNumber };
      nodeState.out = nodeState.member !== nodeState.boot;
      if (this.viewNumber !== before && nodeState.out) nodeState.cleanSinceUs = null;
      if (nodeState.out) nodeState.leaseEndUs = 0;
      else {
        if (nodeState.leaseEndUs <= nowUs) nodeState.leasedInTerm = this.term;
        nodeState.leaseEndUs = nowUs + 0.99 * TOKEN_US;
        nodeState.lastGrantUs = nowUs;
      }
    }
  }

  /**
   * Models `quorate master move`: the master hands over to a member that it has just granted a lease, and no lease
   * lapses.
   */
  handOver(successor: NodeId, nowUs: number): void {
    const { up, member, boot, lastGrantUs } = this.stateOf(successor);
    const isReached = up && member === boot && nowUs - lastGrantUs <= TOKEN_US / 10;
    if (this.master !== null && this.master !== successor && isReached) this.#makeMaster(successor, nowUs);
  }

  #updateMembership(node: NodeId, nowUs: number, heard: boolean, clean: number | null): void {
    const nodeState = this.stateOf(node);
    if (heard) nodeState.lastSeenUs = nowUs;
    if (
      nodeState.member !== 0 &&
      ((heard && nodeState.member !== nodeState.boot) || nowUs - nodeState.lastSeenUs >= TOKEN_US)
    ) {
      nodeState.member = 0;
      this.viewNumber += 1;
      nodeState.fence = { atUs: nodeState.lastGrantUs + 1.02 * TOKEN_US, fenced: false };
      nodeState.cleanSinceUs = null;
    }
    if (nodeState.member !== 0) return;
    if (nodeState.fence !== null && nowUs >= nodeState.fence.atUs) nodeState.fence.fenced = true;
    const isClean = heard && nodeState.out && nodeState.term === this.term && clean === this.term;
    if (!isClean) nodeState.cleanSinceUs = null;
    else {
      if (nodeState.fence !== null) nodeState.fence.fenced = true;
      nodeState.cleanSinceUs ??= nowUs;
    }
    if (nodeState.fence?.fenced === true) nodeState.fence.sinceUs ??= nowUs;
    if (nodeState.cleanSinceUs !== null && nowUs - nodeState.cleanSinceUs >= TOKEN_US / 2) {
      nodeState.member = nodeState.boot;
      nodeState.fence = null;
      nodeState.out = false;
      this.viewNumber += 1;
    }
  }

  #elect(nowUs: number, reach: (from: NodeId) => NodeId[]): void {
    if (this.master !== null) {
      this.master = null;
      this.#electAtUs = this.masterLeaseEndUs + 0.02 * TOKEN_US + this.#random() * 0.4 * TOKEN_US;
    }
    if (nowUs < Math.max(this.#electAtUs, this.masterLeaseEndUs + 0.02 * TOKEN_US)) return;
    const eligible = this.nodes.filter(
      (node) => this.stateOf(node).up && reach(node).length * 2 > this.nodes.length,
    );
    const winner = eligible[Math.floor(this.#random() * eligible.length)];
    if (winner !== undefined) this.#makeMaster(winner, nowUs);
  }

  #makeMaster(winner: NodeId, nowUs: number): void {
    this.term += 1;
    this.master = winner;
    this.#masterBoot = this.stateOf(winner).boot;
    this.viewNumber = 1;
    this.stateOf(winner).term = this.term;
    this.stateOf(winner).view = { term: this.term, number: 1 };
    this.masterLeaseEndUs = nowUs + 0.99 * TOKEN_US;
    for (const node of this.nodes) {
      const nodeState = this.stateOf(node);
      nodeState.lastSeenUs = nowUs;
      nodeState.cleanSinceUs = null;
      // A new master must establish each fence again, from the reports of its own followers.
      if (nodeState.member === 0)
        nodeState.fence = {
          atUs: Math.max(nowUs + 100_000, nodeState.lastGrantUs + 1.02 * TOKEN_US),
          fenced: false,
        };
    }
  }
}
