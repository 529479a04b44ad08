import type { NodeId } from "@quorate/contracts";
import type { NodeSelector, ScriptStep } from "./script.ts";

/** The nodes that a step refers to, resolved when the step is applied. */
export type StepTargets = {
  /** 0 if the step names no node or all nodes. */
  node: NodeId;
  /** The node's label in the log, such as "node 2 (the master)". */
  name: string;
  /** Resolves further references, and omits those for which no node exists. */
  nodes(parts: readonly NodeSelector[]): NodeId[];
};

/** `span` is the formatted duration of the step. */
type SentenceParts = StepTargets & { span: string };
type Steps = { [Step in ScriptStep as Step["do"]]: Step };

const LOST = {
  evaluator: "its vote, its view and its promises",
  register: "the newer configuration: it is back to the first one, as from a backup",
  incarnation: "the number of its heartbeats' incarnation",
};

const SENTENCES: { [Name in keyof Steps]: (parts: SentenceParts, step: Steps[Name]) => string } = {
  "power-cut": ({ name, span }, { node }) =>
    `The power of ${node === "all" ? "the whole site" : name} is cut for ${span}.`,
  crash: ({ name, span }, { process }) =>
    `${processesOf(process)} of ${name} killed (SIGKILL), and started again after ${span}.`,
  pause: ({ name, span }, { process }) => `${processesOf(process)} of ${name} frozen (SIGSTOP) for ${span}.`,
  stall: ({ name, span }) => `The main thread of the actuator of ${name} is blocked for ${span}.`,
  slow: ({ name, span }, { process, each }) =>
    `${processesOf(process)} of ${name} slow for ${span}: ${formatDuration(each)} more for each input.`,
  trap: ({ name, span }, { process, strike: applyStep, side, effect }) => {
    const outcome = applyStep === "crash" ? "killed" : `frozen for ${span}`;
    return `The ${process} of ${name} will be ${outcome} ${side} its next "${effect}".`;
  },
  "suspend-host": ({ name, span }) => `The kernel of ${name} is suspended for ${span}.`,
  cut: ({ name, span, nodes }, { direction, peers, rings }) => {
    const whom = peers === undefined ? "everybody" : listOf(nodes(peers));
    const way = { both: `between ${name} and`, in: `to ${name} from`, out: `from ${name} to` }[direction];
    const where = rings === undefined ? "" : ` on ring ${rings.join(", ")}`;
    return `Nothing passes ${way} ${whom}${where} for ${span}.`;
  },
  partition: ({ span, nodes }, { side }) =>
    `Nothing passes between ${listOf(nodes(side))} and the others for ${span}.`,
  "switch-down": ({ span }) => `The switch is down for everybody for ${span}.`,
  loss: (parts, { rate }) => `${Math.round(rate * 100)} % of datagrams are lost ${onLinks(parts)}.`,
  "network-delay": (parts, { upTo }) =>
    `Datagrams take up to ${formatDuration(upTo)} more ${onLinks(parts)}.`,
  replay: ({ name }, { count }) => `${count} recorded datagrams of ${name} are sent again to everybody.`,
  "routes-down": ({ name, span }) =>
    `No nats-server of another node reaches that of ${name} for ${span}; heartbeats pass.`,
  "bus-loss": ({ name, span }) => `The nats-server of ${name} is killed and does not start for ${span}.`,
  "bus-slow": ({ name, span }, { upTo }) =>
    `Local messages of ${name} take up to ${formatDuration(upTo)} for ${span}.`,
  "disk-full": ({ name, span }) => `The disk of ${name} takes no writes for ${span}.`,
  "lose-state": ({ name }, { what }) => `The state directory of ${name} loses ${LOST[what]}.`,
  "make-anew": ({ span }) =>
    `Operator: stops Quorate on every node, runs quorate init --force there, and starts it ${span} later.`,
  "kernel-slow": ({ name, span }, { upTo }) =>
    `The kernel of ${name} takes up to ${formatDuration(upTo)} for a command, for ${span}.`,
  "flush-ruleset": ({ name }) => `Somebody flushes the nftables ruleset of ${name}.`,
  "remove-address": ({ name }) => `Somebody removes the cluster address on ${name}.`,
  "foreign-claim": ({ span }) => `A foreign computer claims the cluster address for ${span}.`,
  "no-carrier": ({ name, span }) => `The cable of ${name} is pulled for ${span}.`,
  "vm-move": ({ node }, { vm }) => `Operator: moves ${vm} live to node ${node}.`,
  "vm-unprotect": (_, { vm }) => `Operator: leaves ${vm} unprotected.`,
  "vm-protect": (_, { vm }) => `Operator: protects ${vm} again.`,
  "vm-end": (_, { vm }) => `The guest of ${vm} ends.`,
  "vm-pause": ({ span }, { vm }) => `The guest of ${vm} is paused for ${span} without Quorate.`,
  "storage-gone": ({ name, span }, { node }) =>
    `${node === "all" ? "No node" : `${name} no longer`} reaches the storage for ${span}.`,
  "service-crash": ({ name }) => `The managed service of ${name} ends.`,
  "service-broken": ({ name, span }) => `The managed service cannot be started on ${name} for ${span}.`,
  "service-slow": ({ name }, { start }) =>
    `The managed service needs ${formatDuration(start)} to start on ${name}.`,
  unwell: ({ name, span }, { ailment }) => `The host of ${name} is unhealthy (${ailment}) for ${span}.`,
  "wall-stop": ({ name, span }) => `The wall clock of ${name} stalls for ${span}.`,
  "wall-step": ({ name }, { bySeconds }) => `The wall clock of ${name} is stepped by ${bySeconds} s.`,
  move: ({ node }) => `Operator: quorate move ${node}`,
  drain: ({ name, span }) => `Operator: stops Quorate on ${name} in good order, and starts it ${span} later.`,
  "set-prio": ({ name }, { prio }) => `Operator: prio of ${name} becomes ${prio}.`,
  "set-votes": ({ name }, { votes }) => `Operator: ${name} gets ${votes} votes.`,
  "set-token": (_, { token }) => `Operator: the token becomes ${token / 1000} ms.`,
  disarm: () => "Operator: quorate disarm",
  arm: () => "Operator: quorate arm",
  "add-node": (_, { node, prio }) =>
    `Operator: puts a new host, node ${node} with prio ${prio}, on the list.`,
  "remove-node": ({ name }) => `Operator: switches ${name} off and takes it off the list.`,
};

/** Returns the sentence that describes a step in the log. */
export function sentenceOf<Name extends keyof Steps>(
  targets: StepTargets,
  step: Steps[Name] & { do: Name; for?: number },
): string {
  return SENTENCES[step.do]({ ...targets, span: formatDuration(step.for ?? 0) }, step);
}

function onLinks({ node, name, span }: SentenceParts): string {
  return `${node === 0 ? "everywhere" : `to and from ${name}`} for ${span}`;
}

function listOf(nodes: readonly NodeId[]): string {
  return nodes.length === 1 ? `node ${nodes[0]}` : `nodes ${nodes.join(" ")}`;
}

function processesOf(process: string): string {
  return process === "all" ? "All four processes" : `The ${process}`;
}

/** Formats 1500000 as "1.5 s". */
function formatDuration(us: number): string {
  if (us >= 60_000_000 && us % 60_000_000 === 0) return `${us / 60_000_000} min`;
  return us >= 1_000_000 ? `${us / 1_000_000} s` : `${us / 1000} ms`;
}
