/** The records cores of a few hosts, for unit tests. Messages arrive in order, and the test says who is master. */
import type { NodeId, RecordsStatus, RecordsSync, RecordWrite } from "@quorate/contracts";
import {
  createRecordsState,
  type RecordsEffect,
  type RecordsInput,
  type RecordsState,
  type StoredRecords,
  type WriteOutcome,
} from "../src/records/state.ts";
import { stepRecords } from "../src/records/step.ts";
import { deltaSince, withDelta } from "../src/records/table.ts";

const EMPTY: StoredRecords = { table: null, isCommitted: false, isComplete: false };

type Host = { state: RecordsState; disk: StoredRecords; isUp: boolean; isFull: boolean };

export class RecordsBench {
  readonly outcomes = new Map<number, WriteOutcome>();
  /** How many writes were committed through the configuration. That always succeeds here. */
  barriers = 0;
  readonly #hosts = new Map<NodeId, Host>();
  readonly #hasWitness: boolean;
  readonly #messages: (() => void)[] = [];
  readonly #replies = new Map<number, (status: RecordsStatus | null) => void>();
  #mastership = { term: 0, master: 0, members: [] as NodeId[] };
  #nowUs = 0;
  #nextId = 1;

  constructor(hosts: number, hasWitness = false) {
    this.#hasWitness = hasWitness;
    for (let id = 1; id <= hosts; id += 1)
      this.#hosts.set(id, {
        state: createRecordsState(id, `${id}`, EMPTY),
        disk: EMPTY,
        isUp: true,
        isFull: false,
      });
  }

  host(id: NodeId): Host {
    const host = this.#hosts.get(id);
    if (host === undefined) throw new Error(`no host ${id}`);
    return host;
  }

  /** Begins a term whose members are the hosts that are up. */
  elect(master: NodeId): void {
    const members = [...this.#hosts.keys()].filter((id) => this.host(id).isUp);
    this.#mastership = { term: this.#mastership.term + 1, master, members };
    for (const id of members) this.#tellMastership(id);
  }

  /** Restarts the process from what is on its disk. */
  restart(id: NodeId): void {
    const host = this.host(id);
    host.isUp = true;
    host.state = createRecordsState(id, `${id}-${this.#nextId++}`, host.disk);
    this.#tellMastership(id);
  }

  powerOff(id: NodeId): void {
    this.host(id).isUp = false;
  }

  loseFile(id: NodeId): void {
    this.host(id).disk = EMPTY;
    this.restart(id);
  }

  propose(id: NodeId, writes: RecordWrite[], isOptional = false): number {
    const proposal = this.#nextId++;
    this.#input(id, { kind: "propose", id: proposal, writes, isOptional });
    return proposal;
  }

  /** In each round, delivers messages until there are none, and then lets `stepUs` pass. */
  settle(rounds = 4, stepUs = 150_000): void {
    for (let round = 0; round < rounds; round += 1) {
      for (let left = 500; this.#messages.length > 0; left -= 1) {
        if (left === 0) throw new Error("the hosts never stop sending");
        this.#messages.shift()?.();
      }
      this.#nowUs += stepUs;
      for (const id of this.#hosts.keys()) this.#input(id, { kind: "tick" });
    }
  }

  #tellMastership(id: NodeId): void {
    const { term, master, members } = this.#mastership;
    const hasWitness = this.#hasWitness;
    const hosts = [...this.#hosts.keys()].map((node) => ({ id: node, votes: 1 }));
    const quorumVotes = Math.floor((hosts.length + Number(hasWitness)) / 2) + 1;
    const fixed = { hosts, quorumVotes, hasWitness, isAmnesic: false, isSettled: true };
    this.#input(id, { kind: "cluster", cluster: { ...fixed, term, isMaster: id === master, members } });
  }

  #input(id: NodeId, input: RecordsInput): void {
    const host = this.host(id);
    if (!host.isUp) return;
    const { state, effects } = stepRecords(host.state, input, this.#nowUs, {
      write: (delta) => {
        if (!host.isFull)
          host.disk = { ...host.disk, table: withDelta(host.disk.table, delta), isCommitted: false };
        return !host.isFull;
      },
      note: (flags) => {
        if (!host.isFull) host.disk = { ...host.disk, ...flags };
      },
    });
    host.state = state;
    for (const effect of effects) this.#messages.push(() => this.#perform(id, effect));
  }

  #perform(id: NodeId, effect: RecordsEffect): void {
    if (effect.kind === "answer") this.outcomes.set(effect.id, effect.outcome);
    else if (effect.kind === "reply") this.#replies.get(effect.id)?.(effect.status);
    else if (effect.kind === "ask") this.#ask(effect.to, effect.ask, effect.sync);
    else if (effect.kind === "fetch") {
      this.#fetch(id, effect.from);
      this.#input(id, { kind: "fetch-ended" });
    } else if (effect.kind === "barrier") {
      this.barriers += 1;
      this.#input(id, { kind: "barrier-ended", ref: effect.ref, term: this.#mastership.term });
    }
  }

  #ask(node: NodeId, ask: number, sync: RecordsSync): void {
    if (!this.host(node).isUp) return this.#input(sync.from, { kind: "status", node, ask, status: null });
    const id = this.#nextId++;
    this.#replies.set(id, (status) =>
      this.#input(sync.from, { kind: "status", node, ask, status, isRefusal: status === null }),
    );
    if (sync.ref !== null) this.#fetch(node, sync.from);
    this.#input(node, { kind: "sync", id, sync });
  }

  #fetch(id: NodeId, from: NodeId): void {
    const { isUp, disk } = this.host(from);
    if (isUp && disk.table !== null) this.#input(id, { kind: "delta", delta: deltaSince(disk.table, null) });
  }
}

export const write = (key: string, expected = 0, value = key) => ({ key, expected, value, documents: [] });

export function running(hosts: number, hasWitness = false): RecordsBench {
  const bench = new RecordsBench(hosts, hasWitness);
  bench.elect(1);
  bench.settle();
  return bench;
}
