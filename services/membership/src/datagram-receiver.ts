import type { NodeId } from "@quorate/contracts";
import type { Envelope, Heartbeat, MembershipState } from "@quorate/core-membership";
import { evaluateEnvelope, evaluateProbe } from "@quorate/core-membership";
import { Opener, type Refusal } from "./wire/opener.ts";
import type { KeyTable } from "./wire/key-table.ts";

export interface DatagramReceiverOptions {
  readonly clusterName: string;
  readonly self: NodeId;
  readonly keys: KeyTable;
  /** Returns the core's current state, against which headers are checked before decryption. */
  readonly state: () => MembershipState;
  onHeartbeat(envelope: Envelope, heartbeat: Heartbeat, receivedAtUs: number): void;
  onProbe(envelope: Envelope, device: string, receivedAtUs: number): void;
  /** Supplies a hint for the reason of a silent peer. It is called at most once per node and second. */
  onRefusedPeer(node: NodeId, refusal: Refusal): void;
}

/** The refusals that may explain why the claimed sender is not heard. A replayed or late datagram does not. */
const HINT_REFUSALS: ReadonlySet<Refusal> = new Set([
  "refused_foreign_key",
  "refused_unauthentic",
  "refused_content",
]);

const HINT_EVERY_US = 1_000_000;

/** Passes on authentic datagrams and counts the refused ones. No datagram can make it throw. */
export class DatagramReceiver {
  readonly #options: DatagramReceiverOptions;
  readonly #opener: Opener;
  readonly #refusals = new Map<Refusal, number>();
  readonly #hinted = new Map<NodeId, number>();
  #received = 0;
  #refused = 0;

  constructor(options: DatagramReceiverOptions) {
    this.#options = options;
    this.#opener = new Opener(options);
  }

  /** The number of datagrams received, including refused ones. */
  get received(): number {
    return this.#received;
  }

  /** The number of refused datagrams that are worth reporting. */
  get refused(): number {
    return this.#refused;
  }

  /** The count for each kind of refusal, and the total received. */
  get counters(): Record<string, number> {
    return { datagrams_received: this.#received, ...Object.fromEntries(this.#refusals) };
  }

  take(datagram: Buffer, ring: number, receivedAtUs: number): void {
    this.#received += 1;
    const opened = this.#opener.open(datagram, ring, (envelope) =>
      evaluateEnvelope(this.#options.state(), envelope),
    );
    if (opened.ok) {
      this.#options.onHeartbeat(opened.envelope, opened.heartbeat, receivedAtUs);
      return;
    }
    this.#refuse(opened.refusal);
    if (opened.node === null || !HINT_REFUSALS.has(opened.refusal)) return;
    const lastUs = this.#hinted.get(opened.node);
    if (lastUs !== undefined && receivedAtUs - lastUs < HINT_EVERY_US) return;
    // The map is bounded, because `evaluateEnvelope` has refused every node that is not in the node list.
    this.#hinted.set(opened.node, receivedAtUs);
    this.#options.onRefusedPeer(opened.node, opened.refusal);
  }

  /** Handles a datagram from a network without a ring. */
  takeProbe(datagram: Buffer, device: string, receivedAtUs: number): void {
    this.#received += 1;
    const opened = this.#opener.openProbe(datagram, device, (envelope) =>
      evaluateProbe(this.#options.state(), envelope, device),
    );
    if (typeof opened === "string") this.#refuse(opened);
    else this.#options.onProbe(opened, device, receivedAtUs);
  }

  #refuse(refusal: Refusal): void {
    // A node that leaves repeats its goodbye, on every ring.
    if (refusal !== "refused_after_goodbye") this.#refused += 1;
    this.#refusals.set(refusal, (this.#refusals.get(refusal) ?? 0) + 1);
  }

  /** Forgets nodes that left the node list. */
  retain(nodes: ReadonlySet<NodeId>): void {
    this.#opener.retain(nodes);
    for (const node of this.#hinted.keys()) if (!nodes.has(node)) this.#hinted.delete(node);
  }
}
