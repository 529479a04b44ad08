/** Finds the nodes and processes that an action is aimed at. */
import type { NodeId } from "@quorate/contracts";
import type { Node } from "../host/node.ts";
import { type NodeRef, PROCESS_NAMES, type ProcessName, type Target } from "../schedule.ts";
import { configOf, newestRevision } from "./config.ts";
import type { World } from "./world.ts";

/** Resolves an id or a role to a node at this instant. Returns null if there is no such node. */
export function nodeNow(world: World, selector: NodeId | "master" | "slave"): Node | null {
  if (typeof selector === "number") return world.hosts.get(selector) ?? null;
  const holder = world.holders[0]?.id ?? world.lastHolder;
  return (
    world.all.find(({ id, up }) => (selector === "master" ? id === holder : up && id !== holder)) ?? null
  );
}

/** Like `nodeNow`, but a reference stays bound to the node that it first resolved to. */
export function resolve(world: World, ref: NodeRef): Node | null {
  if (typeof ref === "number") return nodeNow(world, ref);
  const found = nodeNow(world, world.bindings.get(ref) ?? (ref.startsWith("master") ? "master" : "slave"));
  if (found !== null) world.bindings.set(ref, found.id);
  return found;
}

export function onHost(world: World, ref: NodeRef, act: (host: Node) => void): boolean {
  const host = resolve(world, ref);
  if (host === null || !host.up) return false;
  act(host);
  return true;
}

export function onProcesses(
  world: World,
  { node, process }: Target,
  act: (host: Node, name: ProcessName) => void,
): boolean {
  return onHost(world, node, (host) => {
    for (const name of process === "all" ? PROCESS_NAMES : [process]) act(host, name);
  });
}

type TimedFault = { node: NodeRef; forUs: number };

export function forDuration(
  world: World,
  { node, forUs }: TimedFault,
  set: (host: Node, on: boolean) => void,
): boolean {
  return onHost(world, node, (host) => {
    set(host, true);
    world.after(forUs, () => set(host, false));
  });
}

/** Calls `act` with the id of the node, or with 0, which stands for all nodes, if `ref` is undefined. */
export function onNodeOrAll(world: World, ref: NodeRef | undefined, act: (id: NodeId) => void): boolean {
  const id = ref === undefined ? 0 : (resolve(world, ref)?.id ?? null);
  if (id === null) return false;
  act(id);
  return true;
}

/** Returns a node that can accept a configuration change, or null if there is none. */
export function anyUp(world: World, except?: Node): Node | null {
  return world.all.find((host) => host !== except && host.up && host.distributor.running) ?? null;
}

/** The ids of all nodes in the newest configuration, including the witness. */
export function listedNodes(world: World): NodeId[] {
  const { nodes, witness } = configOf(newestRevision(world.all).text);
  return [...nodes.map((node) => node.id), ...(witness === undefined ? [] : [witness.id])];
}
