import { rmSync } from "node:fs";

import { COMMON_KEY, haveOwnKeys, type NodeConfig, type NodeId } from "@quorate/contracts";
import { nextKeys } from "@quorate/core-membership";
import { type HostKey, makeHostKey, readHostKeys } from "@quorate/runtime";
import { seededBytes, temporaryDirectory } from "@quorate/testing";
import * as fc from "fast-check";
import { afterAll, describe, expect, it } from "vitest";
import { clusterKeyOf } from "../src/wire/key-file.ts";
import { KeyTable } from "../src/wire/key-table.ts";
import { Opener } from "../src/wire/opener.ts";
import { CLUSTER, heartbeatOf, KEY, orThrow, sealerOf } from "./samples.ts";

const NODES = [1, 2, 3];
/** At rest there are four heartbeats per token, and a peer that is silent for 0.6 tokens is suspect. */
const ROUND_MS = 250;
const CHANGES_MAX = 4;

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true, force: true }));

/** The keys that each host will create, in order. */
const MADE = new Map<NodeId, HostKey[]>(
  NODES.map((node) => {
    for (let count = 0; count < CHANGES_MAX; count += 1) makeHostKey(directory, node);
    return [node, readHostKeys(directory, node)];
  }),
);

function listOf(keysOf: (node: NodeId) => readonly string[] | undefined): NodeConfig[] {
  return NODES.map((id) => {
    const keys = keysOf(id);
    const node = { id, addresses: [`10.0.0.${id}`], prio: 1, replication: true, votes: 1 };
    return keys === undefined || keys.join() === COMMON_KEY ? node : { ...node, keys: [...keys] };
  });
}

/** A host's sealer, opener and key table, and what it keeps across a restart. */
class Host {
  readonly node: NodeId;
  held = 0;
  list = listOf(() => undefined);
  isThere = true;
  #incarnation = 0;
  table!: KeyTable;
  #sealer!: ReturnType<typeof sealerOf>;
  #opener!: Opener;

  constructor(node: NodeId) {
    this.node = node;
    this.restart();
  }

  get own(): HostKey[] {
    return (MADE.get(this.node) ?? []).slice(0, this.held);
  }

  restart(): void {
    this.#incarnation += 1;
    const options = { self: this.node, common: KEY, own: this.own, nodes: this.list, nowMs: () => nowMs };
    this.table = new KeyTable(options);
    this.#sealer = sealerOf(this.node, this.#incarnation);
    this.#opener = new Opener({ clusterName: CLUSTER, keys: this.table, self: this.node });
  }

  take(list: NodeConfig[]): void {
    this.list = list;
    this.table.configure(list);
  }

  renew(): string {
    this.held += 1;
    this.table.useOwn(this.own);
    return this.own.at(-1)?.name ?? "";
  }

  /** Prepares one heartbeat, and returns a function that seals it for a given receiver. */
  prepare(): (to: NodeId) => Buffer {
    const heartbeat = heartbeatOf(this.node, this.#incarnation);
    const seal = this.#sealer.seal({ heartbeat, keys: this.table.note }, [0]);
    return (to) => orThrow(seal(0, this.table.keyFor(to), to));
  }

  hears(datagram: Buffer): boolean {
    return this.#opener.open(datagram, 0, () => null).ok;
  }
}

let nowMs = 0;

/** Lets all hosts send at once and then receive. Returns the pairs in which a heartbeat was refused. */
function exchange(hosts: readonly Host[]): Set<string> {
  nowMs += ROUND_MS;
  const there = hosts.filter(({ isThere }) => isThere);
  const sent = there.flatMap((from) => {
    const datagramFor = from.prepare();
    return there.flatMap((to) => (to === from ? [] : [{ from, to, datagram: datagramFor(to.node) }]));
  });
  const deaf = sent.filter(({ to, datagram }) => !to.hears(datagram));
  return new Set(deaf.map(({ from, to }) => `${to.node} to ${from.node}`));
}

const round = fc.record({
  /** Which hosts learn the newest list and restart (bit masks), and which host is away. */
  learns: fc.nat({ max: 7 }),
  restarts: fc.oneof({ weight: 3, arbitrary: fc.constant(0) }, fc.nat({ max: 7 })),
  away: fc.oneof({ weight: 3, arbitrary: fc.constant(0) }, fc.constantFrom(1, 2, 3)),
  /** What the rotation command does in this round. */
  act: fc.constantFrom("nothing", "go on", "go on", "renew"),
});

describe("a change of the hosts' keys", () => {
  it("never cuts two hosts off from each other, despite absences, restarts and interruptions", async () => {
    await fc.assert(
      fc.property(fc.array(round, { maxLength: 24 }), fc.boolean(), (rounds, endsCommon) => {
        const hosts = NODES.map((node) => new Host(node));
        let newest = listOf(() => undefined);
        let wanted = new Map<NodeId, string>();
        let deafBefore = new Set<string>();
        const goOn = () => {
          const there = hosts.filter(({ isThere }) => isThere);
          const actor = there.find(({ list }) => list === newest);
          if (actor === undefined || there.length < 2) return;
          const agreeing = new Set([actor.node, ...actor.table.agreeing]);
          const next = nextKeys(newest, { wanted, agreeing, present: there.map(({ node }) => node) });
          if (next === null || next.size === 0) return;
          const before = newest;
          newest = listOf((id) => next.get(id) ?? before.find((node) => node.id === id)?.keys);
          // A committed list is stored on two of the three hosts.
          for (const host of there.slice(0, 2)) host.take(newest);
        };
        const renew = () => {
          const there = hosts.filter(({ isThere }) => isThere);
          // The first keys need all hosts. Later ones are created for the hosts that are present.
          if (there.length < 3 && !haveOwnKeys(newest)) return;
          if (newest.some(({ keys }) => (keys?.length ?? 1) > 1)) return;
          if (there.some(({ held }) => held === CHANGES_MAX)) return;
          wanted = new Map(there.map((host) => [host.node, host.renew()]));
        };
        const runRound = ({ learns, restarts, away, act }: (typeof rounds)[number]) => {
          const changed = new Set<NodeId>();
          for (const host of hosts) {
            const bit = 1 << (host.node - 1);
            const isThere = host.node !== away;
            if (isThere !== host.isThere || (restarts & bit) !== 0) changed.add(host.node);
            host.isThere = isThere;
            if ((restarts & bit) !== 0) host.restart();
            if (isThere && (learns & bit) !== 0) host.take(newest);
          }
          if (act === "renew") renew();
          if (act !== "nothing") goOn();
          const deaf = exchange(hosts);
          for (const pair of deaf) {
            const isNew = [...changed].some((node) => pair.includes(String(node)));
            if (deafBefore.has(pair) && !isNew) throw new Error(`${pair}, twice`);
          }
          deafBefore = deaf;
        };
        for (const each of rounds) runRound(each);
        const calm = { learns: 7, restarts: 0, away: 0, act: "go on" } as const;
        for (let count = 0; count < 6; count += 1) runRound(calm);
        if (!haveOwnKeys(newest)) renew();
        for (let count = 0; count < 6; count += 1) runRound(calm);
        for (const { node, own } of hosts) {
          const keys = newest.find(({ id }) => id === node)?.keys;
          expect(own.map(({ name }) => [name])).toContainEqual(keys);
        }
        if (!endsCommon) return;
        wanted = new Map(NODES.map((node) => [node, COMMON_KEY]));
        for (let count = 0; count < 6; count += 1) runRound(calm);
        expect(newest).toEqual(listOf(() => undefined));
      }),
      { numRuns: 50 },
    );
  });

  it("refuses a copy of a host's former key, with which anybody could pose as its peers", () => {
    const hosts = NODES.map((node) => new Host(node));
    const before = listOf((node) => [hosts[node - 1]?.renew() ?? ""]);
    const after = listOf((node) => [hosts[node - 1]?.renew() ?? ""]);
    for (const host of hosts) host.take(after);
    nowMs += 60_000;
    const [one, two] = hosts;
    if (one === undefined || two === undefined) throw new Error("three hosts");
    // The copy of node 2's disk has its former key, and node 1's current key is public.
    const nodes = listOf((node) => (node === 2 ? before : after)[node - 1]?.keys);
    const { id } = new KeyTable({ self: 2, common: KEY, own: two.own.slice(0, 1), nodes }).keyFor(1);
    // Node 1 may have missed the rotation until it is heard.
    expect(two.table.find(1, id)).toBeDefined();
    expect(exchange(hosts)).toEqual(new Set());
    expect(two.table.find(1, id)).toBeUndefined();
  });

  it("ends with hosts that no other can impersonate", () => {
    const hosts = NODES.map((node) => new Host(node));
    const list = listOf((node) => [hosts[node - 1]?.renew() ?? ""]);
    for (const host of hosts) host.take(list);
    nowMs += 60_000;
    expect(exchange(hosts)).toEqual(new Set());
    const [one, two, three] = hosts;
    if (one === undefined || two === undefined || three === undefined) throw new Error("three hosts");
    const forged = (key = KEY) => {
      const seal = sealerOf(1, 99).seal({ heartbeat: heartbeatOf(1, 99), keys: one.table.note }, [0]);
      return orThrow(seal(0, key, 2));
    };
    // The forgeries use the common key, the key between nodes 3 and 2, and a random key.
    for (const key of [KEY, three.table.keyFor(2), clusterKeyOf(seededBytes(128, "other key"))])
      expect(two.hears(forged(key))).toBe(false);
    expect(two.hears(forged(one.table.keyFor(2)))).toBe(true);
    // The key of a node that has left the list is no longer accepted.
    two.take(list.slice(1));
    expect(two.table.find(1, one.table.keyFor(2).id)).toBeUndefined();
  });
});
