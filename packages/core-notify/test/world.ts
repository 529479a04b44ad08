/** A cluster of notification cores with a lossy bus and receivers. Time passes in steps of a second. */
import { seededRandom } from "@quorate/testing";
import {
  type Finding,
  type Incident,
  initialState,
  type NotifyEffect,
  type NotifyInput,
  type NotifyState,
  type Observation,
  type Outcome,
  step,
} from "../src/index.ts";

export interface Received {
  readonly id: string;
  readonly what: string;
  readonly from: number;
  readonly to: string;
  readonly atS: number;
  readonly incident: Incident;
}

export function finding(key: string, more: Partial<Finding> = {}): Finding {
  return {
    key,
    code: key,
    text: `${key} is wrong.`,
    remedy: null,
    graceMs: 0,
    isCritical: true,
    vms: [],
    ...more,
  };
}

export class World {
  readonly random: () => number;
  readonly nodes: number[];
  readonly received: Received[] = [];
  readonly codes: string[] = [];
  /** The times of all attempts to send. */
  readonly attempts: number[] = [];
  /** The cluster's findings, beside those about hosts that are off or cut off. */
  findings: Finding[] = [];
  readonly local = new Map<number, Finding[]>();
  readonly vmsOf = new Map<number, string[]>();
  readonly cutOff = new Set<number>();
  /** These hosts have no notify file. */
  readonly withoutFile = new Set<number>();
  /** When a host was restarted, switched off or cut off. */
  readonly interruptions: { node: number; atS: number }[] = [];
  answer: (incident: Incident, receiver: string) => Outcome = () => ({ ok: true });
  isComplete = true;
  loss = 0;
  master: number;
  nowS = 0;
  readonly #states = new Map<number, NotifyState>();
  readonly #disks = new Map<number, string>();
  readonly #files = new Map<number, string[]>();
  readonly #off = new Set<number>();
  readonly #skewMs = new Map<number, number>();
  #inTransit: { to: number; input: NotifyInput }[] = [];

  constructor(size = 3, seed = 1) {
    this.random = seededRandom(seed);
    this.nodes = Array.from({ length: size }, (_, index) => index + 1);
    this.master = size;
    for (const node of this.nodes) {
      this.#skewMs.set(node, Math.round(this.random() * 60_000));
      this.restartJournal(node);
    }
  }

  get members(): number[] {
    const rest = this.nodes.filter((node) => !this.#off.has(node) && !this.cutOff.has(node));
    return rest.length * 2 > this.nodes.length ? rest : [];
  }

  /** Lists the messages as "cluster opening" and the like. */
  get told(): string[] {
    return this.received.map(({ what }) => what);
  }

  stateOf(node: number): NotifyState | undefined {
    return this.#states.get(node);
  }

  pick<Value>(values: readonly Value[]): Value {
    return values[Math.floor(this.random() * values.length)] as Value;
  }

  powerOff(node: number): void {
    this.#off.add(node);
    this.interruptions.push({ node, atS: this.nowS });
  }

  /** The receivers are given by id. Their names follow from their order, as in a real file. */
  writeFile(ids: string[], nodes = this.nodes): void {
    const receivers = ids.map((id, index) => ({ id, name: `webhook ${index + 1}` }));
    for (const node of nodes) {
      this.#files.set(node, ids);
      this.#take(node, { kind: "receivers", receivers });
    }
  }

  toldTo(receiver: string): string[] {
    return this.received.flatMap(({ to, what }) => (to === receiver ? what : []));
  }

  powerOn(node: number): void {
    this.#off.delete(node);
    this.restartJournal(node);
  }

  restartJournal(node: number): void {
    const stored = this.#disks.get(node);
    this.#states.set(node, initialState(node, stored === undefined ? undefined : JSON.parse(stored)));
    this.#inTransit = this.#inTransit.filter(({ to }) => to !== node);
    this.interruptions.push({ node, atS: this.nowS });
    this.writeFile(this.#files.get(node) ?? ["webhook"], [node]);
  }

  run(seconds: number): void {
    for (let left = seconds; left > 0; left--) {
      this.nowS += 1;
      const { members } = this;
      if (members.length > 0 && !members.includes(this.master)) this.master = this.pick(members);
      for (const { to, input } of this.#inTransit.splice(0)) this.#take(to, input);
      for (const node of this.nodes) {
        // The hosts notice a change at different times.
        if ((this.nowS + node) % 2 === 0)
          this.#take(node, { kind: "observed", observation: this.#observe(node) });
        this.#take(node, { kind: "tick" });
      }
    }
  }

  #observe(node: number): Observation {
    const { members, nodes, master, isComplete } = this;
    const isMember = members.includes(node);
    const lost = nodes.filter((each) => !members.includes(each));
    const hosts = lost.map((each) =>
      finding(`host:${each}`, { vms: this.vmsOf.get(each) ?? [], why: `node:${each}` }),
    );
    return {
      isMember,
      isolation: isMember ? null : finding("quorum", { graceMs: 6000 }),
      master: isMember ? master : null,
      members: isMember ? members : [node],
      nodes,
      local: this.local.get(node) ?? [],
      cluster: isComplete ? [...this.findings, ...hosts] : [],
      isComplete,
      unready: new Map(),
      vmStates: new Map(),
    };
  }

  #take(node: number, input: NotifyInput): void {
    const before = this.#states.get(node);
    if (before === undefined || this.#off.has(node) || this.withoutFile.has(node)) return;
    const nowMs = this.nowS * 1000;
    const { state, effects, reasons } = step(before, input, {
      nowMs,
      wallMs: 1.8e12 + nowMs + (this.#skewMs.get(node) ?? 0),
    });
    this.#states.set(node, state);
    this.codes.push(...reasons.map(({ code }) => code));
    for (const effect of effects) this.#perform(node, effect);
  }

  #perform(node: number, effect: NotifyEffect): void {
    if (effect.kind === "persist") this.#disks.set(node, JSON.stringify(effect.incidents));
    else if (effect.kind === "explain")
      this.#inTransit.push({
        to: node,
        input: { kind: "explained", question: effect.question, cause: `because of ${effect.why}` },
      });
    else if (effect.kind === "announce") {
      for (const to of this.nodes) {
        if (this.cutOff.has(to) || this.cutOff.has(node) || this.random() < this.loss) continue;
        this.#inTransit.push({ to, input: { kind: "heard", announcement: effect.announcement } });
      }
    } else {
      const { incident, scope, phase, receiver } = effect;
      const outcome = this.answer(incident, receiver);
      this.attempts.push(this.nowS);
      if (outcome.ok)
        this.received.push({
          id: incident.id,
          what: `${scope} ${phase}`,
          from: node,
          to: receiver,
          atS: this.nowS,
          incident,
        });
      this.#inTransit.push({ to: node, input: { kind: "sent", receiver, outcome } });
    }
  }
}
