import type {
  ReceivedReason,
  VoterState,
  ClusterConfig,
  NodeId,
  QuorumMessage,
  ReportMessage,
} from "@quorate/contracts";
import { initialState, type QuorumLoopInput, type QuorumState, startQuorum } from "./state.ts";
import { stepQuorum } from "./step.ts";

type StatusListener = (message: QuorumMessage, reasons: readonly ReceivedReason[]) => void;

interface WarmUpNode {
  readonly id: NodeId;
  state: QuorumState;
  wakeAtUs: number;
  /** The grant that the node's simulated actuator last obeyed, and the one for which it last closed the gate. */
  obeyed: { term: number; generation: number };
  closed: { term: number; generation: number } | null;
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
export function* warmUpHandOvers(onStatus: StatusListener = () => {}): Generator<void, ReadonlySet<string>> {
  const cluster = new WarmUpCluster(onStatus);
  for (let slice = 0; slice < ELECTION_SLICES; slice += 1) {
    cluster.run(STEPS_PER_SLICE);
    yield;
  }
  for (const [from, target] of HAND_OVERS) {
    cluster.give(from, { kind: "move", target });
    for (let slice = 0; slice < HAND_OVER_SLICES; slice += 1) {
      cluster.run(STEPS_PER_SLICE);
      yield;
    }
  }
  return cluster.codes;
}

class WarmUpCluster {
  readonly codes = new Set<string>();
  #nowUs = 10_000_000;
  #steps = 0;
  readonly #members: WarmUpNode[];
  #inTransit: { to: NodeId; ballot: VoterState; isShort: boolean }[] = [];

  readonly #onStatus: StatusListener;

  constructor(onStatus: StatusListener) {
    this.#onStatus = onStatus;
    const config = warmUpConfig();
    const ref = { term: 0, version: 1, digest: "0".repeat(64) };
    this.#members = IDS.map((id) => ({
      id,
      state: startQuorum(initialState(config, ref, id), {
        nowUs: this.#nowUs,
        bootId: id.toString(16).padStart(16, "0"),
        seed: id,
      }),
      wakeAtUs: 0,
      obeyed: { term: 0, generation: 0 },
      closed: null,
    }));
  }

  run(steps: number): void {
    for (let step = 0; step < steps; step += 1) {
      this.#nowUs += STEP_US;
      this.#steps += 1;
      const inTransit = this.#inTransit;
      this.#inTransit = [];
      for (const { to, ballot: voterState, isShort } of inTransit) {
        const heard = { ballot: voterState, receivedAtUs: this.#nowUs, stateSinceUs: 0 };
        this.give(to, isShort ? { kind: "heard-short", heard: [heard] } : { kind: "heard", ...heard });
      }
      for (const member of this.#members) {
        if (this.#steps % OBSERVE_EVERY_STEPS === 0) this.#observe(member);
        if (this.#nowUs >= member.wakeAtUs) this.give(member.id, { kind: "tick" });
      }
    }
  }

  give(id: NodeId, input: QuorumLoopInput): void {
    const member = this.#members.find((each) => each.id === id);
    if (member === undefined) return;
    const result = stepQuorum(member.state, { ...input, drainedUs: this.#nowUs }, this.#nowUs);
    member.state = result.state;
    member.wakeAtUs = result.wakeAtUs;
    for (const { code } of result.reasons) this.codes.add(code);
    for (const effect of result.effects) {
      if (effect.kind === "ballot") {
        for (const to of IDS)
          if (to !== id)
            this.#inTransit.push({ to, ballot: effect.ballot, isShort: effect.shortFor.includes(to) });
      }
      if (effect.kind === "grant") {
        const { term, generation, close } = effect.grant;
        member.obeyed = { term, generation };
        if (close) member.closed = { term, generation };
      }
      if (effect.kind === "quorum" && id === IDS[0]) this.#onStatus(effect.message, result.reasons);
    }
  }

  #observe(member: WarmUpNode): void {
    const peers = IDS.filter((id) => id !== member.id).map((node) => ({
      node,
      state: "joined" as const,
      sinceUs: member.state.peerStates.get(node)?.sinceUs ?? this.#nowUs,
    }));
    this.give(member.id, { kind: "peers", stampUs: this.#nowUs, peers, patience: 1 });
    this.give(member.id, { kind: "report", report: reportOf(member, this.#nowUs) });
  }
}

function reportOf(member: WarmUpNode, stampUs: number): ReportMessage {
  return {
    stampUs,
    ...member.obeyed,
    gate: "shut",
    shutConfirmed: member.closed,
    able: { ok: true, code: "OK", message: "This node could serve as master." },
    cleanUnderTerm: member.obeyed.term,
    address: "absent",
    service: "none",
    problems: [],
    guarantees: [],
  };
}

function warmUpConfig(): ClusterConfig {
  return {
    clusterName: "warm-up",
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
