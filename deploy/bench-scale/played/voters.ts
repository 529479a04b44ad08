/**
 * The heartbeats and voter states of the played hosts. They hear each other without loss, vote for the real host or have
 * a master among them, and grant every lease. The product's codec seals and opens the datagrams.
 */
import { randomBytes, randomInt } from "node:crypto";
import { createSocket, type Socket } from "node:dgram";
import {
  type ClusterConfig,
  carryShortForm,
  carryVoterState,
  compareViews,
  type Echo,
  idleHeartbeatUsOf,
  readShortVoterState,
  readVoterState,
  type VoterState,
} from "../../../packages/contracts/src/index.ts";
import {
  type Heartbeat,
  type ShortHeartbeats,
  timingOf,
} from "../../../packages/core-membership/src/index.ts";
import { monotonicUs } from "../../../packages/runtime/src/index.ts";
import type { ClusterKey } from "../../../services/membership/src/wire/key-file.ts";
import { Opener } from "../../../services/membership/src/wire/opener.ts";
import { Sealer } from "../../../services/membership/src/wire/sealer.ts";

/** The term of a played master, and its only view. */
export const PLAYED_VIEW = { term: 1, number: 1 };
const RING = 0;

/** What the played hosts have last heard from one host. */
interface Heard {
  readonly node: number;
  readonly bootId: string;
  readonly incarnation: number;
  /** The name of its newest voter state, on its own clock. */
  atUs: number;
  heardAtUs: number;
}

interface Voter extends Heard {
  readonly socket: Socket;
  readonly sealer: Sealer;
  /** Hosts have different clocks. With equal ones the heartbeats would compress better than real ones. */
  readonly clockOffsetUs: number;
  isDead: boolean;
}

interface RealHost extends Heard {
  readonly heartbeat: Heartbeat;
  readonly state: VoterState;
}

export interface VotersOptions {
  readonly config: ClusterConfig;
  readonly key: ClusterKey;
  readonly realNode: number;
  readonly master: number;
  /** Called after each round of heartbeats, because hosts do their periodic work in step with them. */
  afterRound(): void;
}

export class PlayedVoters {
  readonly #options: VotersOptions;
  readonly #voters: Voter[];
  readonly #opener: Opener;
  readonly #intervalUs: number;
  readonly #timer: NodeJS.Timeout;
  readonly #realAddress: string;
  readonly #port: number;
  #keyTable: string | null = null;
  #real: RealHost | undefined;
  /** The view that the played hosts last reported. */
  #agreedView: VoterState["view"] | undefined;
  #agreedContent = "";
  #roundAtUs = 0;
  #isAnswering = false;

  constructor(options: VotersOptions) {
    const { config, key, realNode, master } = options;
    const { clusterName, nodes } = config;
    this.#options = options;
    this.#port = config.rings[RING]?.mcastport ?? 0;
    this.#realAddress = nodes.find(({ id }) => id === realNode)?.addresses[RING] ?? "";
    this.#opener = new Opener({
      clusterName,
      self: nodes.find(({ id }) => id !== realNode)?.id ?? realNode,
      keys: { find: () => key, heard: (_node, _key, note) => (this.#keyTable = note.table) },
    });
    this.#voters = nodes
      .filter(({ id }) => id !== realNode)
      .map(({ id: node, addresses }) => {
        const incarnation = Date.now() - randomInt(1e9);
        return {
          node,
          incarnation,
          bootId: randomBytes(8).toString("hex"),
          atUs: 0,
          heardAtUs: monotonicUs(),
          socket: createSocket("udp4").bind(this.#port, addresses[RING]),
          sealer: new Sealer({ clusterName, node, incarnation }),
          clockOffsetUs: randomInt(1e12),
          isDead: false,
        };
      });
    // All played hosts are told the same, so only the heartbeats to one of them are opened.
    this.#voters[0]?.socket.on("message", (datagram) => this.#receive(datagram));
    this.#intervalUs = idleHeartbeatUsOf(config.tokenMs * 1000);
    // Followers wait a little longer than their master, whose heartbeat normally triggers theirs.
    this.#timer = setInterval(
      () => this.#round(),
      (this.#intervalUs / 1000) * (master === realNode ? 1.1 : 1),
    );
  }

  /** Ends a host's heartbeats, and returns when it sent the last one. */
  kill(node: number): number {
    const voter = this.#voters.find((each) => each.node === node);
    if (voter === undefined) throw new Error(`node ${node} is not played`);
    voter.isDead = true;
    return voter.heardAtUs;
  }

  #receive(datagram: Buffer): void {
    const opened = this.#opener.open(datagram, RING, () => null);
    if (!opened.ok) throw new Error(`a heartbeat of the real host was refused: ${opened.refusal}`);
    const { heartbeat } = opened;
    const state = this.#voterStateIn(heartbeat);
    if (state === null) return;
    const { node, bootId, incarnation } = heartbeat;
    const nowUs = monotonicUs();
    this.#real = { node, bootId, incarnation, atUs: state.name.atUs, heardAtUs: nowUs, heartbeat, state };
    const isDue = state.changed || nowUs - this.#roundAtUs >= this.#intervalUs / 4;
    if (node !== this.#options.master || !isDue || this.#isAnswering) return;
    // Of several heartbeats that have queued up, only the newest is answered.
    this.#isAnswering = true;
    setImmediate(() => this.#round());
  }

  #voterStateIn({ ballot: carried, echo }: Heartbeat): VoterState | null {
    if (carried === null) return null;
    if (echo === undefined) return readVoterState(carried);
    const short = readShortVoterState(carried, echo);
    const view = this.#agreedView;
    return short === null || view === undefined || compareViews(short.view, view) !== 0
      ? null
      : { ...short, view };
  }

  #round(): void {
    this.#isAnswering = false;
    if (this.#options.master === this.#options.realNode) this.#timer.refresh();
    const real = this.#real;
    if (real === undefined) return;
    this.#roundAtUs = monotonicUs();
    const agreed = real.node === this.#options.master ? following(real.state) : this.#underPlayedMaster(real);
    const { term, follows, preVoteFor, view, stored } = agreed;
    const content = JSON.stringify([term, follows, preVoteFor, view.term, view.number, stored]);
    agreed.changed = content !== this.#agreedContent;
    this.#agreedContent = content;
    this.#agreedView = view;
    const all = [real, ...this.#voters].sort((left, right) => left.node - right.node);
    for (const voter of this.#voters) {
      if (voter.isDead) continue;
      const peers = all.filter((each) => each !== voter);
      this.#send(voter, peers, agreed, real);
    }
    this.#options.afterRound();
  }

  #underPlayedMaster(real: RealHost): VoterState {
    const members = [real, ...this.#voters]
      .map(({ node, bootId }) => ({ node, bootId }))
      .sort((left, right) => left.node - right.node);
    return {
      ...following(real.state),
      term: PLAYED_VIEW.term,
      follows: this.#options.master,
      preVoteFor: null,
      view: { ...PLAYED_VIEW, members },
      stored: { ...real.state.stored, term: PLAYED_VIEW.term },
    };
  }

  #send(voter: Voter, peers: readonly Heard[], agreed: VoterState, real: RealHost): void {
    const { config, key, master } = this.#options;
    const { node, bootId, incarnation } = voter;
    const { term, view, stored } = agreed;
    const nowUs = monotonicUs();
    voter.heardAtUs = nowUs;
    voter.atUs = nowUs + voter.clockOffsetUs;
    const members = new Set(view.members.map((member) => member.node));
    const out = !members.has(node);
    const echoes = peers.map((peer): Echo => {
      const name = { bootId: peer.bootId, atUs: peer.atUs };
      const ageUs = nowUs - peer.heardAtUs;
      const granted = members.has(peer.node) ? name : null;
      return { node: peer.node, received: { ...name, ageUs }, granted, sinceLastGrantUs: ageUs };
    });
    const state: VoterState = {
      ...agreed,
      node,
      name: { bootId, atUs: voter.atUs },
      master: node === master,
      committed: node === master ? stored : null,
      out,
      clean: out ? { term, viewTerm: view.term, viewNumber: view.number } : null,
      echoes,
    };
    const heartbeat: Heartbeat = {
      cluster: config.clusterName,
      goodbye: false,
      networks: real.heartbeat.networks,
      readsShort: true,
      node,
      incarnation,
      bootId,
      config: stored,
      hears: peers.map((peer) => ({
        node: peer.node,
        incarnation: peer.incarnation,
        // Membership reads a datagram a moment before the evaluator gets it, so the two ages differ.
        links: [{ ring: RING, ageUs: nowUs - peer.heardAtUs + randomInt(1000) }],
      })),
      ballot: carryVoterState(state),
    };
    const keys = { table: this.#keyTable, own: null };
    const short = shortHeartbeat(heartbeat, state, real, config.tokenMs);
    const datagram = voter.sealer.seal({ heartbeat, keys, short }, [RING])(RING, key, real.node);
    if (datagram === null) throw new Error(`a heartbeat for ${config.nodes.length} hosts is too large`);
    voter.socket.send(datagram, this.#port, this.#realAddress);
  }
}

/** The short form of a played heartbeat, if the real host asks for it and has the same view. */
function shortHeartbeat(
  whole: Heartbeat,
  state: VoterState,
  real: RealHost,
  tokenMs: number,
): ShortHeartbeats | null {
  if (real.heartbeat.readsShort !== true || compareViews(real.state.view, state.view) !== 0) return null;
  const { text, isUrgent, echoes } = carryShortForm(state, [real.node]);
  const [own, echo] = [whole.hears.find(({ node }) => node === real.node), echoes[0]?.text];
  if (own === undefined || echo === undefined || whole.ballot === null) return null;
  const { calmUs, onTimeUs } = timingOf(tokenMs);
  const late = whole.hears.filter(({ links }) => links.some(({ ageUs }) => ageUs > onTimeUs));
  const rest = [{ ring: RING, ageUs: calmUs, except: late.map(({ node }) => node) }];
  const shared = { ...whole, hears: late, ballot: { ...whole.ballot, text }, short: { isUrgent, rest } };
  return { shared, parts: [{ hears: own, echo }] };
}

/** The voter state of a host that agrees to all that `real` asks for, and stores each of its revisions at once. */
function following(real: VoterState): VoterState {
  return {
    ...real,
    changed: false,
    released: null,
    preVote: null,
    preVoteFor: real.preVote === null ? null : { node: real.node, term: real.preVote.term },
    able: { ok: true, code: "OK", message: "This node could serve as master." },
    amnesic: false,
    leaving: false,
  };
}
