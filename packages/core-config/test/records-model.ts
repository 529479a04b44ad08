/** A model cluster around the real records core, with elections, a config store, a lossy network and disks. */
import type { NodeId, RecordsDelta, RecordsSync, RecordWrite } from "@quorate/contracts";
import {
  createRecordsState,
  type RecordsEffect,
  type RecordsInput,
  type RecordsState,
  type StoredRecords,
  type WriteOutcome,
} from "../src/records/state.ts";
import { stepRecords } from "../src/records/step.ts";
import { compareRecordsRefs, deltaSince, type RecordsTable, withDelta } from "../src/records/table.ts";

const EMPTY: StoredRecords = { table: null, isCommitted: false, isComplete: false };
export const WITNESS = 99;

interface Voter {
  term: number;
  config: { term: number; version: number };
  isUp: boolean;
}

interface Host extends Voter {
  state: RecordsState;
  disk: StoredRecords;
  isFull: boolean;
  leads: { term: number; members: NodeId[] } | null;
  /** The callback for each pending reply, by request id. */
  replies: Map<number, (input: Extract<RecordsEffect, { kind: "reply" }>) => void>;
}

export class RecordsModel {
  readonly hosts = new Map<NodeId, Host>();
  readonly voters = new Map<NodeId, Voter>();
  readonly outcomes = new Map<number, WriteOutcome>();
  /** Every table that a master declared committed, and its term. */
  readonly commits: { table: RecordsTable; term: number }[] = [];
  readonly terms = new Map<number, number>();
  barriers = 0;
  nowUs = 0;
  #network: { deliver(): void; lose(): void }[] = [];
  #next = 1;

  constructor(hosts: number, hasWitness: boolean) {
    const voter = () => ({ term: 0, config: { term: 0, version: 1 }, isUp: true });
    for (let id = 1; id <= hosts; id += 1) {
      const state = createRecordsState(id, `${id}`, EMPTY);
      const host = { ...voter(), state, disk: EMPTY, isFull: false, leads: null, replies: new Map() };
      this.hosts.set(id, host);
      this.voters.set(id, host);
    }
    if (hasWitness) this.voters.set(WITNESS, voter());
  }

  get quorum(): number {
    return Math.floor(this.voters.size / 2) + 1;
  }

  host(id: NodeId): Host {
    const host = this.hosts.get(id);
    if (host === undefined) throw new Error(`no host ${id}`);
    return host;
  }

  /**
   * Elects a master as the evaluator does, by a quorum in which no node has a newer revision. Other nodes keep their
   * term.
   */
  elect(id: NodeId, by: readonly NodeId[] = [...this.voters.keys()]): boolean {
    const host = this.host(id);
    const members = [...new Set([id, ...by])].filter((node) => {
      const { isUp, config } = this.voters.get(node) ?? { isUp: false, config: host.config };
      return isUp && (config.term - host.config.term || config.version - host.config.version) <= 0;
    });
    if (!host.isUp || members.length < this.quorum) return false;
    const term = Math.max(...[...this.voters.values()].map((voter) => voter.term)) + 1;
    for (const node of members) Object.assign(this.voters.get(node) ?? {}, { term });
    host.leads = { term, members };
    for (const node of members) if (this.hosts.has(node)) this.#sendCluster(node);
    return true;
  }

  /** Lets a voter that took no part in the election learn the master's term. */
  follow(id: NodeId, master: NodeId): void {
    const host = this.host(id);
    host.term = Math.max(host.term, this.host(master).term);
    this.#sendCluster(id);
  }

  /** Restarts the process from what is on its disk. */
  restart(id: NodeId): void {
    const host = this.host(id);
    host.isUp = true;
    host.replies = new Map();
    host.state = createRecordsState(id, `${id}-${this.#next++}`, host.disk);
    this.#sendCluster(id);
  }

  powerOff(id: NodeId): void {
    Object.assign(this.host(id), { isUp: false, leads: null });
  }

  loseFile(id: NodeId): void {
    this.host(id).disk = EMPTY;
    this.restart(id);
  }

  propose(id: NodeId, writes: RecordWrite[], isOptional = false): number {
    const proposal = this.#next++;
    this.terms.set(proposal, this.host(id).term);
    this.#input(id, { kind: "propose", id: proposal, writes, isOptional });
    return proposal;
  }

  pass(us: number): void {
    this.nowUs += us;
    for (const id of this.hosts.keys()) this.#input(id, { kind: "tick" });
  }

  /** Delivers or loses one of the messages that are in transit. */
  transmit(index: number, isLost: boolean): void {
    const [message] = this.#network.splice(index % Math.max(1, this.#network.length), 1);
    if (isLost) message?.lose();
    else message?.deliver();
  }

  settle(rounds = 4, stepUs = 150_000): void {
    for (let round = 0; round < rounds; round += 1) {
      for (let left = 500; this.#network.length > 0; left -= 1) {
        if (left === 0) throw new Error("the hosts never stop talking");
        this.transmit(0, false);
      }
      this.pass(stepUs);
    }
  }

  #sendCluster(id: NodeId): void {
    const { term, leads } = this.host(id);
    const cluster = {
      term,
      isMaster: leads?.term === term,
      isAmnesic: false,
      hosts: [...this.hosts.keys()].map((node) => ({ id: node, votes: 1 })),
      quorumVotes: this.quorum,
      hasWitness: this.voters.has(WITNESS),
      members: leads?.members ?? [],
      isSettled: true,
    };
    this.#input(id, { kind: "cluster", cluster });
  }

  #input(id: NodeId, input: RecordsInput): void {
    const host = this.host(id);
    if (!host.isUp) return;
    const { state, effects } = stepRecords(host.state, input, this.nowUs, {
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
    for (const effect of effects) this.#perform(id, effect);
  }

  #perform(id: NodeId, effect: RecordsEffect): void {
    const host = this.host(id);
    const { run, leading } = host.state;
    const back = (input: RecordsInput) => {
      if (host.state.run === run) this.#input(id, input);
    };
    if (effect.kind === "answer") this.outcomes.set(effect.id, effect.outcome);
    else if (effect.kind === "reply") host.replies.get(effect.id)?.(effect);
    else if (effect.kind === "fetch") this.#fetch(id, effect.from, () => back({ kind: "fetch-ended" }));
    else if (effect.kind === "ask") this.#ask(effect.to, effect.ask, effect.sync, back);
    else if (effect.kind === "barrier")
      this.#barrier(id, (term) => back({ kind: "barrier-ended", ref: effect.ref, term }));
    else if (leading?.committed != null) this.commits.push({ table: leading.committed, term: leading.term });
  }

  #send(to: NodeId, deliver: () => void, lose: () => void): void {
    this.#network.push({ deliver: () => (this.voters.get(to)?.isUp === true ? deliver() : lose()), lose });
  }

  #ask(node: NodeId, ask: number, sync: RecordsSync, back: (input: RecordsInput) => void): void {
    const fail = () => back({ kind: "status", node, ask, status: null });
    const host = this.host(node);
    const reply = () => {
      if (!host.isUp) return fail();
      const id = this.#next++;
      host.replies.set(id, ({ status }) =>
        this.#send(
          sync.from,
          () => back({ kind: "status", node, ask, status, isRefusal: status === null }),
          fail,
        ),
      );
      this.#input(node, { kind: "sync", id, sync });
    };
    const isBehind = () => compareRecordsRefs(host.disk.table?.ref ?? null, sync.ref) < 0;
    this.#send(node, () => (isBehind() ? this.#fetch(node, sync.from, reply) : reply()), fail);
  }

  #fetch(id: NodeId, from: NodeId, ended: () => void): void {
    const since = this.host(id).disk.table?.ref ?? null;
    const arrive = (delta: RecordsDelta | null) => () => {
      if (delta !== null) this.#input(id, { kind: "delta", delta });
      ended();
    };
    const answer = () => {
      const { table } = this.host(from).disk;
      this.#send(id, arrive(table === null ? null : deltaSince(table, since)), ended);
    };
    this.#send(from, answer, ended);
  }

  /**
   * Lets the voters of this term store a new config revision. A host does so only after it has the master's records.
   */
  #barrier(id: NodeId, ended: (term: number | null) => void): void {
    const master = this.host(id);
    const { term } = master;
    const { table } = master.disk;
    const config = { term, version: master.config.version + 1 };
    master.config = config;
    this.barriers += 1;
    const store = () => {
      let stored = 0;
      for (const [node, voter] of this.voters) {
        if (!voter.isUp || voter.term !== term) continue;
        const host = this.hosts.get(node);
        if (host !== undefined && table !== null) {
          this.#input(node, { kind: "delta", delta: deltaSince(table, null) });
          if (compareRecordsRefs(host.disk.table?.ref ?? null, table.ref) < 0) continue;
        }
        if (voter.config.term < term || voter.config.version < config.version) voter.config = config;
        stored += 1;
      }
      ended(stored >= this.quorum ? term : null);
    };
    this.#send(id, store, () => ended(null));
  }
}

export const write = (key: string, expected = 0, value = key) => ({ key, expected, value, documents: [] });

export function running(hosts: number, hasWitness = false): RecordsModel {
  const model = new RecordsModel(hosts, hasWitness);
  model.elect(1);
  model.settle();
  return model;
}
