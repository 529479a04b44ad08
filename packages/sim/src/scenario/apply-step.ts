import { assertNever, type NodeId } from "@quorate/contracts";
import { initialState } from "@quorate/core-quorum";
import {
  configOf,
  documentTools,
  firstRevision,
  newestRevision,
  withDisarmed,
  withToken,
} from "../world/config.ts";
import { applyFault } from "../world/faults.ts";
import { anyUp, nodeNow } from "../world/targets.ts";
import { type FaultKind, PROCESS_NAMES } from "../schedule.ts";
import type { World } from "../world/world.ts";
import type { NodeSelector, ScriptStep } from "./script.ts";
import type { StepTargets } from "./sentences.ts";

const FAR_FUTURE = "2100-01-01T00:00:00Z";

const READERS = {
  evaluator: ["evaluator"],
  register: ["evaluator", "distributor"],
  incarnation: ["membership"],
} as const;

/** Resolves the nodes that a step names at this instant. Returns null if its node does not exist. */
export function resolveTargets(world: World, step: ScriptStep): StepTargets | null {
  const now = (selector: NodeSelector) => nodeNow(world, selector)?.id ?? null;
  const selector = "node" in step && step.node !== "all" && step.do !== "add-node" ? step.node : undefined;
  const node = selector === undefined ? 0 : now(selector);
  if (node === null) return null;
  const isMaster = selector === "master" || world.hosts.get(node)?.answers === true;
  const name = `node ${node}${isMaster ? " (the master)" : ""}`;
  return { node, name, nodes: (selectors) => selectors.flatMap((each) => now(each) ?? []) };
}

/** Applies a step to the world. Returns null on success, or the reason why it could not be applied. */
export function doStep(world: World, { node, nodes }: StepTargets, step: ScriptStep): string | null {
  const fault = (kind: FaultKind) =>
    applyFault(world, kind) ? null : "there was nothing to strike, or nobody to ask";
  const forUs = "for" in step ? step.for : 0;
  const part = node === 0 ? {} : { node };
  switch (step.do) {
    case "flush-ruleset":
    case "remove-address":
    case "service-crash":
    case "remove-node":
      return fault({ kind: step.do, node });
    case "switch-down":
    case "foreign-claim":
      return fault({ kind: step.do, forUs });
    case "stall":
    case "suspend-host":
    case "disk-full":
    case "no-carrier":
    case "service-broken":
    case "wall-stop":
      return fault({ kind: step.do, node, forUs });
    case "bus-slow":
    case "kernel-slow":
      return fault({ kind: step.do, node, upToUs: step.upTo, forUs });
    case "bus-loss":
    case "drain":
      return fault({ kind: step.do, node, downUs: forUs });
    case "power-cut": {
      const cut = (each: NodeId) => fault({ kind: step.do, node: each, downUs: forUs });
      if (step.node !== "all") return cut(node);
      return [...world.hosts.keys()].map(cut).includes(null) ? null : "every node was off";
    }
    case "crash":
      return fault({ kind: step.do, node, process: step.process, downUs: forUs });
    case "pause":
      return fault({ kind: step.do, node, process: step.process, forUs });
    case "slow":
      return fault({ kind: step.do, node, process: step.process, eachUs: step.each, forUs });
    case "trap": {
      const { process, strike: applyStep, side, effect } = step;
      return fault({
        kind: step.do,
        node,
        process,
        point: { effect, side, skip: 0 },
        strike: applyStep,
        forUs,
      });
    }
    case "cut": {
      const { direction, rings } = step;
      const peers = step.peers === undefined ? "all" : nodes(step.peers);
      return fault({
        kind: step.do,
        node,
        direction,
        peers,
        forUs,
        ...(rings === undefined ? {} : { rings }),
      });
    }
    case "partition":
      return fault({ kind: step.do, side: nodes(step.side), forUs });
    case "loss":
      return fault({ kind: step.do, ...part, rate: step.rate, forUs });
    case "network-delay":
      return fault({ kind: step.do, ...part, upToUs: step.upTo, forUs });
    case "replay":
      // Recorded datagrams can be replayed even while their sender is off.
      world.network.replay(node, step.count);
      return null;
    case "routes-down":
      world.routes.block(node, forUs);
      return null;
    case "lose-state": {
      // Unlike the scheduled fault, this does not check that a majority keeps its state. That is left to the script.
      const host = world.hosts.get(node);
      if (host === undefined || !host.up) return "the node is off";
      host.restart(READERS[step.what], forUs);
      host.lose(step.what);
      if (step.what === "evaluator") world.checker.noteVotesLost(host);
      return null;
    }
    case "make-anew":
      return reinitialise(world, forUs);
    case "vm-move":
      return fault({ kind: step.do, vm: step.vm, to: node });
    case "vm-unprotect":
    case "vm-protect":
      return fault({ kind: "vm-protection", vm: step.vm, protected: step.do === "vm-protect" });
    case "vm-end":
      return fault({ kind: step.do, vm: step.vm });
    case "vm-pause":
      return fault({ kind: step.do, vm: step.vm, forUs });
    case "storage-gone":
      return fault({ kind: step.do, node: step.node === "all" ? "all" : node, forUs });
    case "service-slow":
      return fault({ kind: step.do, node, startUs: step.start, forUs });
    case "unwell":
      return fault({ kind: step.do, node, ailment: step.ailment, forUs });
    case "wall-step":
      return fault({ kind: step.do, node, byMs: step.bySeconds * 1000 });
    case "move":
      return fault({ kind: step.do, target: node });
    case "set-prio":
      return fault({ kind: step.do, node, prio: step.prio });
    case "set-votes":
      return fault({ kind: step.do, node, votes: step.votes });
    case "add-node":
      return fault({ kind: step.do, node: step.node, prio: step.prio });
    case "set-token":
      return change(world, (text) => withToken(text, step.token / 1000));
    case "disarm":
    case "arm":
      return change(world, (text) => withDisarmed(text, step.do === "arm" ? null : FAR_FUTURE));
    default:
      return assertNever(step);
  }
}

function change(world: World, edit: (text: string) => string): string | null {
  const via = anyUp(world);
  if (via === null) return "nobody is up who could be asked";
  world.operator.change(via, edit);
  return null;
}

/**
 * Follows the manual's recovery from a lost quorum: stop all nodes, run `quorate init --force` with the newest
 * revision, and start them.
 */
function reinitialise(world: World, downUs: number): string | null {
  const hosts = world.all.filter((host) => host.up);
  if (hosts.length === 0) return "every node is off";
  const newest = newestRevision(hosts);
  const next = documentTools.withVersion(newest.text, newest.ref.version + 1);
  if (!next.ok) return next.reason.message;
  const revision = firstRevision(next.text);
  for (const host of hosts) {
    host.restart(PROCESS_NAMES, downUs);
    const knownTerm = host.disk.evaluator?.term ?? 0;
    host.disk.evaluator = initialState(configOf(revision.text), revision.ref, host.id, knownTerm);
    host.disk.revision = revision;
    world.checker.noteReinitialised(host);
  }
  return null;
}
