import type {
  VoterState,
  ClusterConfig,
  NodeId,
  QuorumMessage,
  Reason,
  ReportMessage,
} from "@quorate/contracts";
import { initialState, type QuorumLoopInput, type QuorumState, startQuorum } from "./state.ts";
import { stepQuorum } from "./step.ts";

type Tell = (message: QuorumMessage, reasons: readonly Reason[]) => void;

interface Actor {
  readonly id: NodeId;
  state: QuorumState;
  wakeAtUs: number;
  /** The grant that the node's simulated actuator last obeyed, and the one for which it last closed the gate. */
  obeyed: { term: number; generation: number };
  shut: { term: number; generation: number } | null;
}

const TOKEN_MS = 1000;
const IDS: readonly NodeId[] = [1, 2, 3];
const STEP_US = 5_000;
const STEPS_PER_SLICE = 5;
const OBSERVE_EVERY_STEPS = 10;
const ELECTION_SLICES = 160;
const HAND_OVER_SLICES = 20;
const HAND_OVERS: readonly (readonly [NodeId, NodeId])[] = [
  [1, 2],
  [2, 3],
  [3, 1],
];

/**
 * Runs an in-memory cluster of three nodes through an election and three handovers on a simulated clock. It yields
 * every few milliseconds, has no side effects, and returns the reason codes that occurred. `onStatus` receives the
 * first node's statuses.
 *
 * V8 compiles a function when it is first called, so a process that has never seen a handover is slowest when speed
 * matters. A node's first handover was measured to take 15 ms longer than later ones, and a node may run for months
 * before its first.
 */
export function* warmUpHandOvers(tell: Tell = () => {}): Generator<void, ReadonlySet<string>> {
  const stage = new Stage(tell);
  for (let slice = 0; slice < ELECTION_SLICES; slice += 1) {
    stage.run(STEPS_PER_SLICE);
    yield;
  }
  for (const [from, target] of HAND_OVERS) {
    stage.give(from, { kind: "move", target });
    for (let slice = 0; slice < HAND_OVER_SLICES; slice += 1) {
      stage.run(STEPS_PER_SLICE);
      yield;
    }
  }
  return stage.codes;
}

class Stage {
  readonly codes = new Set<string>();
  #nowUs = 10_000_000;
  #steps = 0;
  readonly #actors: Actor[];
  #post: { to: NodeId; ballot: VoterState }[] = [];

  readonly #tell: Tell;

  constructor(tell: Tell) {
    this.#tell = tell;
    const config = stageConfig();
    const ref = { term: 0, version: 1, digest: "0".repeat(64) };
    this.#actors = IDS.map((id) => ({
      id,
      state: startQuorum(initialState(config, ref, id), {
        nowUs: this.#nowUs,
        bootId: id.toString(16).padStart(16, "0"),
        seed: id,
      }),
      wakeAtUs: 0,
      obeyed: { term: 0, generation: 0 },
      shut: null,
    }));
  }

  run(steps: number): void {
    for (let step = 0; step < steps; step += 1) {
      this.#nowUs += STEP_US;
      this.#steps += 1;
      const post = this.#post;
      this.#post = [];
      for (const { to, ballot: voterState } of post)
        this.give(to, { kind: "heard", ballot: voterState, receivedAtUs: this.#nowUs });
      for (const actor of this.#actors) {
        if (this.#steps % OBSERVE_EVERY_STEPS === 0) this.#observe(actor);
        if (this.#nowUs >= actor.wakeAtUs) this.give(actor.id, { kind: "tick" });
      }
    }
  }

  give(id: NodeId, input: QuorumLoopInput): void {
    const actor = this.#actors.find((each) => each.id === id);
    if (actor === undefined) return;
    const result = stepQuorum(actor.state, { ...input, drainedUs: this.#nowUs }, this.#nowUs);
    actor.state = result.state;
    actor.wakeAtUs = result.wakeAtUs;
    for (const { code } of result.reasons) this.codes.add(code);
    for (const effect of result.effects) {
      if (effect.kind === "ballot") {
        for (const to of IDS) if (to !== id) this.#post.push({ to, ballot: effect.ballot });
      }
      if (effect.kind === "grant") {
        const { term, generation, close } = effect.grant;
        actor.obeyed = { term, generation };
        if (close) actor.shut = { term, generation };
      }
      if (effect.kind === "quorum" && id === IDS[0]) this.#tell(effect.message, result.reasons);
    }
  }

  #observe(actor: Actor): void {
    const peers = IDS.filter((id) => id !== actor.id).map((node) => ({
      node,
      state: "joined" as const,
      sinceUs: actor.state.peerStates.get(node)?.sinceUs ?? this.#nowUs,
    }));
    this.give(actor.id, { kind: "peers", stampUs: this.#nowUs, peers, patience: 1 });
    this.give(actor.id, { kind: "report", report: reportOf(actor, this.#nowUs) });
  }
}

function reportOf(actor: Actor, stampUs: number): ReportMessage {
  return {
    stampUs,
    ...actor.obeyed,
    gate: "shut",
    shutConfirmed: actor.shut,
    able: { ok: true, code: "OK", message: "This node could serve as master." },
    cleanUnderTerm: actor.obeyed.term,
    address: "absent",
    service: "none",
    problems: [],
    guarantees: [],
  };
}

function stageConfig(): ClusterConfig {
  return {
    clusterName: "rehearsal",
    configVersion: 1,
    tokenMs: TOKEN_MS,
    transport: "udpu",
    rings: [{ ring: 0, mcastport: 5405, ttl: 1 }],
    totalVotes: IDS.length,
    quorumVotes: 2,
    ihttpdPorts: [],
    nodes: IDS.map((id) => ({
      id,
      prio: 100 - id,
      votes: 1,
      addresses: [`192.0.2.${id}`],
      replication: true,
    })),
    clusterIps: [],
    managedService: { kind: "none" },
    routePort: 5407,
    notHonoured: [],
  };
}
