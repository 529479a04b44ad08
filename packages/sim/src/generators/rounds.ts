import type { NodeId } from "@quorate/contracts";
import type { Random } from "../random.ts";
import {
  type FaultAction,
  type FaultKind,
  type NodeRef,
  type ProcessName,
  QUIET,
  type Schedule,
  type StateFile,
  type Target,
  type TrapPoint,
} from "../schedule.ts";
import { drawTrap, sorted } from "./draw.ts";
import type { Generator, GeneratorInput } from "./generator.ts";

/** The first round starts after this many tokens, which is enough to elect a master and make its first commit. */
export const SETTLE_TOKENS = 4;

export const VMS: readonly string[] = ["vm1", "vm2", "vm3"];

type Direction = "both" | "in" | "out";
type Delay = "network-delay" | "bus-slow" | "disk-slow" | "kernel-slow";

/** Builds the actions of one round. Instants and durations are in tokens, counted from the start of the round. */
export class Round {
  readonly number: number;
  readonly random: Random;
  readonly ids: readonly NodeId[];
  /** The node that is master when the round first uses this reference. It stays bound to that node. */
  readonly master: `master:${string}`;
  /** Whether a second ring connects the hosts when the ring of the cluster address fails. */
  readonly hasSpareRing: boolean;
  private readonly actions: FaultAction[];
  private readonly fromUs: number;
  private readonly input: GeneratorInput;

  constructor(input: GeneratorInput, number: number, fromUs: number, actions: FaultAction[]) {
    this.number = number;
    this.input = input;
    this.random = input.random;
    this.ids = input.cluster.nodes.map((node) => node.id);
    this.master = `master:r${number}`;
    this.hasSpareRing = input.cluster.rings > 1;
    this.fromUs = fromUs;
    this.actions = actions;
  }

  /** Draws a uniformly distributed number, usually of tokens. */
  between(low: number, high: number): number {
    return low + this.random.next() * (high - low);
  }

  us(tokens: number): number {
    return Math.round(tokens * this.input.tokenUs);
  }

  toTokens(us: number): number {
    return us / this.input.tokenUs;
  }

  /**
   * Adds any fault. The shorthands below take the start time as their first argument and the duration as their last.
   */
  at(tokens: number, fault: FaultKind): void {
    this.actions.push({ ...fault, atUs: this.fromUs + this.us(tokens) });
  }

  /** Leaves the whole run without a lease grace. */
  withoutGrace(): void {
    this.actions.push({ kind: "no-grace", atUs: 0 });
  }

  cut(at: number, node: NodeRef, direction: Direction, peers: NodeRef[] | "all", tokens: number): void {
    this.at(at, { kind: "cut", node, direction, peers, forUs: this.us(tokens) });
  }

  isolate(at: number, node: NodeRef, tokens: number): void {
    this.cut(at, node, "both", "all", tokens);
  }

  crash(at: number, node: NodeRef, process: Target["process"], tokens: number): void {
    this.at(at, { kind: "crash", node, process, downUs: this.us(tokens) });
  }

  pause(at: number, node: NodeRef, process: Target["process"], tokens: number): void {
    this.at(at, { kind: "pause", node, process, forUs: this.us(tokens) });
  }

  trap(
    at: number,
    node: NodeRef,
    process: ProcessName,
    point: TrapPoint,
    strike: "crash" | "pause",
    tokens: number,
  ): void {
    this.at(at, { kind: "trap", node, process, point, strike, forUs: this.us(tokens) });
  }

  powerCut(at: number, node: NodeRef, tokens: number): void {
    this.at(at, { kind: "power-cut", node, downUs: this.us(tokens) });
  }

  delay(at: number, kind: Delay, node: NodeRef, upToTokens: number, tokens: number): void {
    this.at(at, { kind, node, upToUs: this.us(upToTokens), forUs: this.us(tokens) });
  }

  diskFull(at: number, node: NodeRef, tokens: number): void {
    this.at(at, { kind: "disk-full", node, forUs: this.us(tokens) });
  }

  loseState(at: number, node: NodeRef, what: StateFile, tokens: number): void {
    this.at(at, { kind: "lose-state", node, what, downUs: this.us(tokens) });
  }

  setPrio(at: number, node: NodeRef, prio: number): void {
    this.at(at, { kind: "set-prio", node, prio });
  }

  /** Runs one of the alternatives at random. An alternative that is listed twice is twice as likely. */
  oneOf(...ways: (() => void)[]): void {
    this.random.pick(ways)();
  }

  /** Sets a trap that kills or pauses a random process of a random node at one of its next effects. */
  strike(tokens: number): void {
    this.actions.push(drawTrap(this.input, this.random.pick(this.ids), this.fromUs + this.us(tokens)));
  }

  /** The nodes in a random order. */
  shuffled(): NodeId[] {
    const left = [...this.ids];
    const order: NodeId[] = [];
    while (left.length > 0) order.push(...left.splice(Math.floor(this.random.next() * left.length), 1));
    return order;
  }

  /**
   * Asserts the outcome of the round. It applies only to three nodes, because with more, nodes that the round does not
   * name may be elected.
   */
  expect(tokens: number, holder: NodeRef, members: NodeRef[] = []): void {
    if (this.ids.length === 3) this.at(tokens, { kind: "expect", holder, members });
  }

  /** Asserts that the VMs are running at `at`, and that each was started `times` times since `from`. */
  expectStarts(from: number, at: number, times: number, vms = VMS): void {
    for (const vm of vms) this.at(at, { kind: "expect-started", vm, times, withinUs: this.us(at - from) });
  }

  /** Whether the node's priority allows it to be master. */
  canLead(node: NodeId): boolean {
    return this.input.cluster.nodes.some(({ id, prio }) => id === node && prio > 0);
  }

  /** Hands the mastership to a random node, so that the rest of the round knows each node's role. */
  assignRoles(): { master: NodeId; others: [NodeId, NodeId, ...NodeId[]] } {
    const order = this.shuffled();
    const master = order.find((node) => this.canLead(node));
    const [one, two, ...rest] = order.filter((node) => node !== master);
    if (master === undefined || one === undefined || two === undefined) throw new Error("too few nodes");
    this.at(0, { kind: "move", target: master });
    return { master, others: [one, two, ...rest] };
  }

  /** Splits the nodes at random into the largest possible minority (`few`) and the majority (`rest`). */
  minority(): { rest: NodeId[]; few: NodeId[] } {
    const order = this.shuffled();
    const count = Math.floor((order.length - 1) / 2);
    return { few: order.slice(0, count), rest: order.slice(count) };
  }
}

/**
 * Builds a generator that repeats one short sequence of faults with different timing and nodes, and lets the cluster
 * settle between rounds. A race that needs events within milliseconds of each other then occurs in some rounds.
 */
export function inRounds(spec: {
  name: string;
  about: string;
  /** The length of a round, including the time to settle. */
  tokens: number;
  /** The number of VMs. A generator with VMs runs only when it is named. */
  vms?: number;
  hasWitness?: true;
  hasDevices?: true;
  /** Runs a single round at the end of the fault phase, so that the liveness check sees the state that it leaves. */
  once?: true;
  setup?: Pick<Schedule, "vmRecords" | "vmsConfig" | "watchdog">;
  play: (round: Round) => void;
}): Generator {
  return {
    name: spec.name,
    about: spec.about,
    weight: spec.vms === undefined ? 1 : 0,
    ...(spec.hasWitness === true ? { hasWitness: true } : {}),
    ...(spec.hasDevices === true ? { hasDevices: true } : {}),
    generate(input) {
      const actions: FaultAction[] = [];
      const { tokenUs, faultUs } = input;
      let number = 0;
      const lastUs = faultUs - spec.tokens * tokenUs;
      const firstUs = Math.max(SETTLE_TOKENS * tokenUs, spec.once === true ? lastUs : 0);
      for (let fromUs = firstUs; fromUs <= lastUs; fromUs += spec.tokens * tokenUs) {
        number += 1;
        spec.play(new Round(input, number, fromUs, actions));
      }
      const { vms, setup } = spec;
      return {
        noise: QUIET,
        ...setup,
        ...(vms === undefined ? {} : { machines: vms }),
        actions: sorted(actions),
      };
    },
  };
}

type RoundSpec = Parameters<typeof inRounds>[0];

/**
 * One long round with fixed roles, which are set up before it begins. Node 1 is the master, and node 2 has the next
 * priority. vm1 runs on node 1, and vm2 on node 2.
 */
export function withFixedRoles(spec: Omit<RoundSpec, "tokens" | "vms" | "once">): Generator {
  return inRounds({
    ...spec,
    tokens: 36,
    vms: 2,
    once: true,
    play(round) {
      round.at(-5, { kind: "move", target: 1 });
      for (const to of [1, 2]) round.at(-4, { kind: "vm-move", vm: `vm${to}`, to });
      spec.play(round);
    },
  });
}
