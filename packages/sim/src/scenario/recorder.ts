import { compareConfigRefs, compareViews, type NodeId } from "@quorate/contracts";
import { CLUSTER_IP } from "../world/config.ts";
import type { World } from "../world/world.ts";

/** One event in a scenario's log. */
export type Entry = {
  atUs: number;
  /** The source: a node, a step of the script (`>>`), the observed address, or a summary of the cluster. */
  who: NodeId | ">>" | "address" | "cluster";
  /** The reason code, or an empty string if there is none. */
  code: string;
  text: string;
};

const POLL_US = 1000;
const REASON_LINE = /^node (\d+) (\w+) ([\w-]+): (.*)$/s;
const OPERATOR_LINE = /^node (\d+) operator (.*)$/;

/**
 * Collects a scenario's log. It parses the nodes' reasons from the trace, and polls every millisecond which node
 * answers for the address.
 */
export class ScenarioRecorder {
  readonly entries: Entry[] = [];
  /** The total time for which no node answered for the address, and the longest single outage. */
  outageUs = 0;
  longestOutageUs = 0;
  private answered = "";
  private holder: NodeId | null = null;
  private outageSinceUs: number | null = null;
  private readonly world: World;
  private readonly beginUs: number;
  private readonly heard: (code: string, node: NodeId) => void;

  constructor(world: World, beginUs: number, heard: (code: string, node: NodeId) => void) {
    this.world = world;
    this.beginUs = beginUs;
    this.heard = heard;
  }

  /** Handles one line of the world's trace. */
  listen(line: string): void {
    const order = OPERATOR_LINE.exec(line);
    if (order !== null) {
      const [, node = "", text = ""] = order;
      const answer = text.slice(text.indexOf(": ") + 2);
      // A handover request goes to every node, so the replies of the slaves are noise. So are the identical refusals of
      // a retried request.
      const isNoise = answer === "NOT_MASTER" || answer === this.answered;
      this.answered = answer;
      if (!isNoise) this.add(Number(node), "answers the operator", answer);
      return;
    }
    const [, node, process, code = "", text = ""] = REASON_LINE.exec(line) ?? [];
    if (node === undefined || process === undefined) return;
    // A change of state only repeats the decision that caused it.
    if (code !== "VM_STATE_CHANGED") this.add(Number(node), code, text);
    if (this.world.nowUs >= this.beginUs) this.heard(code, Number(node));
  }

  add(who: Entry["who"], code: string, text: string): void {
    const { nowUs } = this.world;
    if (nowUs >= this.beginUs) this.entries.push({ atUs: nowUs - this.beginUs, who, code, text });
  }

  /** Polls the address from the start of the script until `endUs`. */
  watchAddress(endUs: number): void {
    const { world } = this;
    world.at(this.beginUs, () => {
      this.holder = this.holderNow();
      this.add("cluster", "", this.initialSummary());
      this.poll(endUs);
    });
  }

  /** Counts an outage that is still in progress at the end. */
  finish(): void {
    if (this.outageSinceUs !== null) this.count(this.world.nowUs - this.outageSinceUs);
    this.outageSinceUs = null;
  }

  private poll(endUs: number): void {
    const { world } = this;
    const holder = this.holderNow();
    if (holder !== this.holder) this.changed(holder);
    this.holder = holder;
    if (world.nowUs + POLL_US < endUs) world.after(POLL_US, () => this.poll(endUs));
  }

  private changed(holder: NodeId | null): void {
    const { nowUs } = this.world;
    const { address } = CLUSTER_IP;
    if (holder === null) {
      this.outageSinceUs = nowUs;
      this.add("address", "", `Nobody answers for ${address} any more; it was node ${this.holder}.`);
      return;
    }
    const outageUs = this.outageSinceUs === null ? 0 : nowUs - this.outageSinceUs;
    this.outageSinceUs = null;
    this.count(outageUs);
    const after = outageUs > 0 ? `, after ${seconds(outageUs)} s without an answer` : "";
    this.add("address", "", `Node ${holder} answers for ${address}${after}.`);
  }

  private count(outageUs: number): void {
    this.outageUs += outageUs;
    this.longestOutageUs = Math.max(this.longestOutageUs, outageUs);
  }

  private holderNow(): NodeId | null {
    return this.world.holders[0]?.id ?? null;
  }

  private initialSummary(): string {
    const who = this.holder === null ? "Nobody answers" : `Node ${this.holder} answers`;
    return `${who} for ${CLUSTER_IP.address}. ${stateOf(this.world)}`;
  }
}

/** Describes the newest view and configuration on the disks of the nodes that are up. */
export function stateOf(world: World): string {
  const states = world.all.flatMap((host) =>
    host.up && host.disk.evaluator !== null ? [host.disk.evaluator] : [],
  );
  if (states.length === 0) return "No node is up.";
  const { view } = states.reduce((best, state) => (compareViews(state.view, best.view) > 0 ? state : best));
  const stored = states
    .map((state) => state.stored)
    .reduce((best, ref) => (compareConfigRefs(ref, best) > 0 ? ref : best));
  const members = view.members.map(({ node }) => node).join(" ");
  return `View ${view.term}.${view.number} has the members ${members}; version ${stored.version} of the configuration.`;
}

export function seconds(us: number): string {
  return (us / 1e6).toFixed(2);
}
