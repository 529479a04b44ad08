import { COMMON_KEY, type NodeId, type HeartbeatSender } from "@quorate/contracts";
import { type HostKey, keyTableDigest, retiredKeys, sharedSecret } from "@quorate/runtime";
import { type ClusterKey, clusterKeyOf } from "./key-file.ts";

/** What a node reports about keys in each heartbeat. */
export interface KeyNote {
  /** Identifies the keys in the sender's node list. Null if the sender's release knows only the common key. */
  readonly table: string | null;
  /** The name of the sender's own key. It is sent only while some peer may not know it. */
  readonly own: string | null;
}

export interface KeyTableOptions {
  readonly self: NodeId;
  /** The key that all hosts share. */
  readonly common: ClusterKey;
  /** This host's own keys, oldest first. */
  readonly own: readonly HostKey[];
  readonly nodes: readonly HeartbeatSender[];
  /** Replaces the host's clock in tests. */
  readonly nowMs?: () => number;
}

/** How long the keys of the previous node list are still accepted, for peers that do not have the new list yet. */
const FORMER_MS = 10_000;

/**
 * Chooses the key for each peer. Two hosts with keys of their own use a shared secret that only they can compute, so no
 * third party can pose as either. If one of them has no key of its own, they use the common key.
 *
 * A new node list reaches the hosts one by one. For a peer with the same list, that list decides the key. Any other
 * peer gets the key with which it was last heard, which it is sure to have.
 */
export class KeyTable {
  readonly #self: NodeId;
  readonly #common: ClusterKey;
  readonly #nowMs: () => number;
  readonly #secrets = new Map<string, ClusterKey | null>();
  readonly #heard = new Map<NodeId, { key: ClusterKey; note: KeyNote }>();
  /**
   * This host's former keys that a peer is known not to need. Anyone who has a copy of one can compute its secret with the
   * peer's current key, and so pose as that peer.
   */
  readonly #refused = new Map<NodeId, readonly string[]>();
  #own: readonly HostKey[];
  #listed: ReadonlyMap<NodeId, readonly string[]>;
  #former: { listed: ReadonlyMap<NodeId, readonly string[]>; untilMs: number };
  #name: string;

  constructor({ self, common, own, nodes, nowMs = () => performance.now() }: KeyTableOptions) {
    this.#self = self;
    this.#common = common;
    this.#nowMs = nowMs;
    this.#own = own;
    this.#listed = listedIn(nodes);
    this.#former = { listed: new Map(), untilMs: 0 };
    this.#name = keyTableDigest(nodes);
  }

  configure(nodes: readonly HeartbeatSender[]): void {
    const listed = listedIn(nodes);
    const name = keyTableDigest(nodes);
    if (name === this.#name) return;
    this.#former = { listed: this.#listed, untilMs: this.#nowMs() + FORMER_MS };
    this.#listed = listed;
    this.#name = name;
    // What a node sent under a key that is no longer listed for it is forgotten.
    for (const [node, { key }] of this.#heard) {
      if (this.#keyIn(listed.get(node) ?? [], key.id) === undefined) this.#heard.delete(node);
    }
  }

  /** This host's keys, oldest first. */
  get own(): readonly HostKey[] {
    return this.#own;
  }

  useOwn(own: readonly HostKey[]): void {
    this.#own = own;
  }

  /** The key with this id, if `node` may seal its datagrams to this node with it. Otherwise undefined. */
  find(node: NodeId, id: number): ClusterKey | undefined {
    const names = this.#namesOf(node);
    if (id === this.#common.id) {
      const isHeard = names.has(COMMON_KEY) || this.#namesOf(this.#self).has(COMMON_KEY);
      return isHeard ? this.#common : undefined;
    }
    return this.#keyIn(names, id, this.#refused.get(node));
  }

  /** Records that a datagram from `node` was authenticated with this key. */
  heard(node: NodeId, key: ClusterKey, note: KeyNote): void {
    this.#heard.set(node, { key, note });
    if (note.table !== this.#name) return;
    const retired = retiredKeys(this.#own, this.#listed.get(this.#self) ?? []);
    this.#refused.set(
      node,
      retired.map(({ name }) => name),
    );
  }

  /** The key with which to seal datagrams for `node`. */
  keyFor(node: NodeId): ClusterKey {
    const known = this.#heard.get(node);
    if (known !== undefined && known.note.table !== this.#name) return known.key;
    const own = this.ownKey;
    const [name = COMMON_KEY] = this.#listed.get(node) ?? [];
    return (own === null || name === COMMON_KEY ? null : this.#secretWith(own, name)) ?? this.#common;
  }

  /**
   * This host's key according to the node list. If that key is lost, it is the newest one here, which a later list may
   * name. Null when this host uses the common key.
   */
  get ownKey(): HostKey | null {
    const [name = COMMON_KEY] = this.#listed.get(this.#self) ?? [];
    if (name === COMMON_KEY) return null;
    return this.#own.find((key) => key.name === name) ?? this.#own.at(-1) ?? null;
  }

  /** Whether the node list names a key for this host that the host does not have. */
  get isLost(): boolean {
    const [name = COMMON_KEY] = this.#listed.get(this.#self) ?? [];
    return name !== COMMON_KEY && this.ownKey?.name !== name;
  }

  get note(): KeyNote {
    const others = [...this.#listed.keys()].filter((node) => node !== this.#self);
    const isKnown = others.length === this.agreeing.length;
    return { table: this.#name, own: isKnown ? null : (this.ownKey?.name ?? null) };
  }

  /** The peers whose node list has the same keys as this node's. */
  get agreeing(): NodeId[] {
    return [...this.#heard].flatMap(([node, { note }]) => (note.table === this.#name ? [node] : []));
  }

  /** The key that `node` has announced as its own, if the local node list does not have it. */
  announcedBy(node: NodeId): string | null {
    const own = this.#heard.get(node)?.note.own ?? null;
    return own === null || this.#listed.get(node)?.includes(own) === true ? null : own;
  }

  #namesOf(node: NodeId): ReadonlySet<string> {
    const listed = this.#listed.get(node) ?? [];
    const former = this.#nowMs() < this.#former.untilMs ? this.#former.listed.get(node) : undefined;
    // A node that has left the list is refused at once, even with its former keys.
    return new Set(listed.length === 0 ? [] : [...listed, ...(former ?? [])]);
  }

  #keyIn(names: Iterable<string>, id: number, refused: readonly string[] = []): ClusterKey | undefined {
    const usable = this.#own.filter(({ name }) => !refused.includes(name)).reverse();
    for (const name of names) {
      if (name === COMMON_KEY && id === this.#common.id) return this.#common;
      const keys = name === COMMON_KEY ? [] : usable.map((own) => this.#secretWith(own, name));
      const found = keys.find((key) => key?.id === id);
      if (found != null) return found;
    }
    return undefined;
  }

  /** The shared secret of two keys, which is computed once for each pair. */
  #secretWith(own: HostKey, name: string): ClusterKey | null {
    const pair = `${own.name} ${name}`;
    let key = this.#secrets.get(pair);
    if (key === undefined) {
      const secret = sharedSecret(own, name);
      key = secret === null ? null : clusterKeyOf(secret);
      this.#secrets.set(pair, key);
    }
    return key;
  }
}

function listedIn(nodes: readonly HeartbeatSender[]): Map<NodeId, readonly string[]> {
  return new Map(nodes.map(({ id, keys = [COMMON_KEY] }) => [id, keys]));
}
