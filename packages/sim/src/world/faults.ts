import { assertNever, compareConfigRefs, type NodeId, WITNESS_RING } from "@quorate/contracts";
import { configOf, newestRevision, withToken } from "./config.ts";
import type { Node } from "../host/node.ts";
import { type FaultKind, type NodeRef, PROCESS_NAMES, type ProcessName, type Target } from "../schedule.ts";
import { hasMajority } from "../checkers/liveness.ts";
import { applyVmFault, healVms } from "../vm/faults.ts";
import type { World } from "./world.ts";

const REBOOT_AT_HEAL_US = 100_000;
const RESTART_AT_HEAL_US = 250_000;

const READERS = {
  evaluator: ["evaluator"],
  register: ["distributor", "evaluator"],
  incarnation: ["membership"],
  records: ["distributor"],
} as const;

/** Applies one action. Returns false if it had no target or would have left the cluster without a majority. */
export function applyFault(world: World, action: FaultKind): boolean {
  switch (action.kind) {
    case "crash":
      return onProcesses(world, action, (host, name) => host.restart([name], action.downUs));
    case "pause":
      return onProcesses(world, action, (host, name) => host.process(name).pause(action.forUs));
    case "stall":
      return onHost(world, action.node, (host) => host.actuator.stall(action.forUs, action.isHarmless));
    case "slow":
      return onProcesses(world, action, (host, name) =>
        host.process(name).setSlow(action.eachUs, action.forUs),
      );
    case "trap":
      return onHost(world, action.node, (host) =>
        host.process(action.process).setTrap(action.point, action.strike, action.forUs),
      );
    case "power-cut":
      return onHost(world, action.node, (host) => {
        host.powerOff();
        world.after(action.downUs, () => host.powerOn());
      });
    case "suspend-host":
      return onHost(world, action.node, (host) => suspend(world, host, action.forUs));
    case "cut":
      return cut(world, action);
    case "switch-down":
      return cutPairs(world, allPairs(world), action.forUs);
    case "partition": {
      const side = action.side.map((ref) => resolve(world, ref)?.id);
      const across = allPairs(world).filter(({ from, to }) => side.includes(from) !== side.includes(to));
      return cutPairs(world, across, action.forUs);
    }
    case "loss":
      return addFor(world, action, world.network.lossBy, action.rate);
    case "network-delay":
      return addFor(world, action, world.network.delayBy, action.upToUs);
    case "replay":
      return onHost(world, action.from, (host) => world.network.replay(host.id, action.count));
    case "bus-loss":
      return onHost(world, action.node, (host) => host.bus.lose(action.downUs));
    case "routes-down":
      return onHost(world, action.node, (host) => world.routes.block(host.id, action.forUs));
    case "bus-slow":
      return forDuration(world, action, (host, on) => {
        host.busSlowUpToUs = on ? action.upToUs : 0;
      });
    case "disk-full":
      return forDuration(world, action, (host, on) => {
        host.disk.isFull = on;
      });
    case "unwell":
      return onHost(world, action.node, (host) => {
        host.healthProblem = {
          ailment: action.ailment,
          fromUs: world.nowUs,
          untilUs: world.nowUs + action.forUs,
        };
      });
    case "disk-slow":
      return forDuration(world, action, (host, on) => {
        host.disk.slowUpToUs = on ? action.upToUs : 0;
      });
    case "lose-state":
      return loseState(world, action);
    case "set-back":
      return onHost(world, action.node, (host) => restoreSnapshotLater(world, host, action.afterUs));
    case "device-silent":
      return onNodeOrAll(world, action.node, (id) => {
        world.powerDevices.silent.add(id);
        world.after(action.forUs, () => world.powerDevices.silent.delete(id));
      });
    case "devices-late":
      world.powerDevices.lateUpTo = action.upToUs / world.tokenUs;
      world.after(action.forUs, () => {
        world.powerDevices.lateUpTo = 0;
      });
      return true;
    case "kernel-slow":
      return forDuration(world, action, (host, on) => {
        host.kernelSlowUpToUs = on ? action.upToUs : 0;
      });
    case "flush-ruleset":
      return onHost(world, action.node, (host) => host.kernel.flushRuleset());
    case "remove-address":
      return onHost(world, action.node, (host) => {
        host.kernel.routing.flush();
        if (host.kernel.removeAddress()) host.actuator.addressChanged("removed");
      });
    case "foreign-claim":
      if (world.nowUs >= world.foreignUntilUs) world.foreignSinceUs = world.nowUs;
      world.foreignUntilUs = Math.max(world.foreignUntilUs, world.nowUs + action.forUs);
      world.announced(null);
      return true;
    case "no-carrier":
      return forDuration(world, action, (host, on) => setCarrier(world, host, !on));
    case "service-crash":
      return onHost(world, action.node, (host) => {
        if (host.kernel.service !== "running") return;
        host.kernel.service = "failed";
        host.actuator.notify({ kind: "changed", what: "service" });
      });
    case "service-broken":
      return forDuration(world, action, (host, on) => {
        host.serviceBroken = on;
      });
    case "service-slow":
      return forDuration(world, action, (host, on) => {
        host.serviceSlowUs = on ? action.startUs : 0;
      });
    case "wall-stop":
      return forDuration(world, action, (host, on) => {
        host.wallStoppedAtUs = on ? world.nowUs : null;
      });
    case "wall-step":
      return onHost(world, action.node, (host) => {
        host.wallStepMs += action.byMs;
      });
    case "move":
      return onNodeOrAll(world, action.target, (id) => world.operator.move(id));
    case "drain":
      return onHost(world, action.node, (host) => world.operator.drain(host, action));
    case "rolling-reboot":
      return onHost(world, action.via, (host) =>
        action.isCancel === true ? world.maintenance.cancelReboot(host) : world.maintenance.reboot(host),
      );
    case "cluster-shutdown":
      return onHost(world, action.via, (host) => world.maintenance.shutDown(host, action.downUs));
    case "expect-taken-down":
      world.maintenance.checker.expectTakenDown(action.hosts);
      return true;
    case "expect-edits-stored":
      world.domainChecker.expectStored();
      return true;
    case "watchdog-broken":
      return forDuration(world, action, (host, on) => {
        host.actuator.watchdog.isBroken = on;
      });
    case "watchdog-fed-late":
      return onHost(world, action.node, (host) => {
        host.actuator.watchdog.isFedLate = true;
      });
    case "migrations-fail":
      return onHost(world, action.node, (host) => {
        host.migrationsFailUntilUs = Math.min(world.nowUs + action.forUs, world.faultsEndUs);
      });
    case "confirm-off":
    case "vm-hang":
    case "vm-change":
    case "vm-disk-borrowed":
    case "vm-tool":
    case "vm-name-taken":
    case "vm-release":
    case "vm-end":
    case "vm-pause":
    case "vm-protection":
    case "vm-move":
    case "vm-command":
    case "storage-gone":
    case "vm-idle":
    case "array-slow":
    case "start-slow":
    case "shutdown-slow":
    case "shutdown-ignored":
    case "no-grace":
    case "key-lost":
    case "expect-spared":
    case "expect-unbroken":
    case "expect-started":
      return applyVmFault(world, action, (ref) => resolve(world, ref));
    case "set-prio":
    case "set-votes":
      return onHost(world, action.node, (host) => {
        const via = anyUp(world);
        const fields = action.kind === "set-prio" ? { prio: action.prio } : { votes: action.votes };
        if (via !== null) world.operator.changeNode(via, host.id, fields);
      });
    case "set-token": {
      const via = anyUp(world);
      if (via !== null) world.operator.change(via, (text) => withToken(text, action.tokenMs));
      return via !== null;
    }
    case "add-node": {
      const via = anyUp(world);
      if (via === null || world.hosts.has(action.node)) return false;
      world.operator.addNode(via, action.node, action.prio);
      return true;
    }
    case "expect":
      return expect(world, action);
    case "expect-reached":
      return expectReached(world, action.notAt);
    case "remove-node":
      return onHost(world, action.node, (host) => {
        const via = anyUp(world, host);
        if (via !== null && listedNodes(world).length > 3)
          world.operator.removeNode(via, host, action.offAfterUs);
      });
    default:
      return assertNever(action);
  }
}

/**
 * Ends all faults: the network is repaired, every configured host is powered on, and every process is resumed or
 * restarted.
 */
export function healFaults(world: World): void {
  world.network.healAll();
  world.foreignUntilUs = 0;
  world.powerDevices.silent.clear();
  healVms(world);
  world.maintenance.interrupt();
  const listed = listedNodes(world);
  for (const host of world.hosts.values()) {
    host.disk.isFull = false;
    host.disk.slowUpToUs = 0;
    host.kernelSlowUpToUs = 0;
    host.busSlowUpToUs = 0;
    host.serviceBroken = false;
    host.serviceSlowUs = 0;
    host.healthProblem = null;
    host.wallStoppedAtUs = null;
    if (!host.kernel.carrier) setCarrier(world, host, true);
    if (!listed.includes(host.id)) continue;
    // This includes hosts that are off, so that their pending traps cannot fire after the fault phase.
    for (const process of host.processes) process.clearFaults();
    if (!host.up) {
      world.after(REBOOT_AT_HEAL_US, () => host.powerOn());
      continue;
    }
    // A drained evaluator never resumes its work, so it is killed and then restarted below.
    if (!world.operator.abortDrain(host) && host.evaluator.state?.leaving === true) host.evaluator.kill();
    for (const process of host.processes)
      if (!process.running) host.startLater(process.name, RESTART_AT_HEAL_US);
  }
}

/** Resolves an id or a role to a node at this instant. Returns null if there is no such node. */
export function nodeNow(world: World, selector: NodeId | "master" | "slave"): Node | null {
  if (typeof selector === "number") return world.hosts.get(selector) ?? null;
  const holder = world.holders[0]?.id ?? world.lastHolder;
  return (
    world.all.find(({ id, up }) => (selector === "master" ? id === holder : up && id !== holder)) ?? null
  );
}

/** Like `nodeNow`, but a reference stays bound to the node that it first resolved to. */
function resolve(world: World, ref: NodeRef): Node | null {
  if (typeof ref === "number") return nodeNow(world, ref);
  const found = nodeNow(world, world.bindings.get(ref) ?? (ref.startsWith("master") ? "master" : "slave"));
  if (found !== null) world.bindings.set(ref, found.id);
  return found;
}

/** Checks who holds the address and who is in its view. Nodes that no longer exist are ignored. */
function expect(world: World, { holder, members }: Extract<FaultKind, { kind: "expect" }>): boolean {
  const wanted = resolve(world, holder);
  if (wanted === null) return false;
  const holders = world.holders.map(({ id }) => id);
  const inView = wanted.disk.evaluator?.view.members.map(({ node }) => node) ?? [];
  const absent = members.flatMap((ref) => resolve(world, ref)?.id ?? []).filter((id) => !inView.includes(id));
  const what =
    holders.join() !== `${wanted.id}`
      ? `node ${wanted.id} should hold the address by now; it is held by ${holders.join(" and ") || "nobody"}`
      : absent.length > 0
        ? `node ${absent.join(" and ")} should be in the view of node ${wanted.id}`
        : null;
  if (what !== null) world.checker.violate("LIVENESS", what);
  return true;
}

function expectReached(world: World, notAt: NodeRef | undefined): boolean {
  if (notAt !== undefined && resolve(world, notAt)?.answers === true)
    world.checker.violate("LIVENESS", `node ${notAt} should have given the address away by now`);
  const up = world.all.filter((host) => host.up);
  const reaches = (one: Node, other: Node) => world.network.joins(one.id, other.id, 0);
  const sideOf = (host: Node) => {
    const side = [host];
    for (const one of side) side.push(...up.filter((other) => !side.includes(other) && reaches(one, other)));
    return side.length;
  };
  const holder = up.find((host) => host.answers);
  if (holder === undefined || sideOf(holder) < Math.max(...up.map(sideOf)))
    world.checker.violate(
      "LIVENESS",
      `the address is held by ${holder === undefined ? "nobody" : `node ${holder.id}, which others reach less than each other`}`,
    );
  return true;
}

function onHost(world: World, ref: NodeRef, act: (host: Node) => void): boolean {
  const host = resolve(world, ref);
  if (host === null || !host.up) return false;
  act(host);
  return true;
}

function onProcesses(
  world: World,
  { node, process }: Target,
  act: (host: Node, name: ProcessName) => void,
): boolean {
  return onHost(world, node, (host) => {
    for (const name of process === "all" ? PROCESS_NAMES : [process]) act(host, name);
  });
}

type TimedFault = { node: NodeRef; forUs: number };

function forDuration(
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
function onNodeOrAll(world: World, ref: NodeRef | undefined, act: (id: NodeId) => void): boolean {
  const id = ref === undefined ? 0 : (resolve(world, ref)?.id ?? null);
  if (id === null) return false;
  act(id);
  return true;
}

function addFor(
  world: World,
  { node, forUs }: { node?: NodeRef; forUs: number },
  amounts: Map<NodeId, number>,
  amount: number,
): boolean {
  return onNodeOrAll(world, node, (id) => {
    const add = (more: number) => amounts.set(id, Math.max(0, (amounts.get(id) ?? 0) + more));
    add(amount);
    world.after(forUs, () => add(-amount));
  });
}

type Pair = { from: NodeId; to: NodeId; ring: number };

function rings({ cluster }: World): number[] {
  const all = Array.from({ length: cluster.rings }, (_, ring) => ring);
  return cluster.witness === undefined ? all : [...all, WITNESS_RING];
}

function allPairs(world: World): Pair[] {
  const ids = [...world.hosts.keys()];
  return ids.flatMap((from) =>
    ids.filter((to) => to !== from).flatMap((to) => rings(world).map((ring) => ({ from, to, ring }))),
  );
}

function cut(world: World, action: Extract<FaultKind, { kind: "cut" }>): boolean {
  const node = resolve(world, action.node)?.id;
  if (node === undefined) return false;
  const peers =
    action.peers === "all"
      ? [...world.hosts.keys()]
      : action.peers.flatMap((ref) => resolve(world, ref)?.id ?? []);
  const pairs: Pair[] = [];
  for (const peer of peers) {
    if (peer === node) continue;
    for (const ring of action.rings ?? rings(world)) {
      if (action.direction !== "in") pairs.push({ from: node, to: peer, ring });
      if (action.direction !== "out") pairs.push({ from: peer, to: node, ring });
    }
  }
  return cutPairs(world, pairs, action.forUs);
}

function cutPairs(world: World, pairs: readonly Pair[], forUs: number): boolean {
  if (pairs.length === 0) return false;
  for (const { from, to, ring } of pairs) world.network.cut(from, to, ring, 1);
  world.after(forUs, () => {
    for (const { from, to, ring } of pairs) world.network.cut(from, to, ring, -1);
  });
  return true;
}

function setCarrier(world: World, host: Node, carrier: boolean): void {
  host.kernel.carrier = carrier;
  host.kernel.carrierSinceUs = world.nowUs;
  world.routes.refresh();
  world.checker.noteAnswering(host);
  host.actuator.notify({ kind: "changed", what: "link", device: "vmbr0" });
}

/** Suspends the whole host, including its kernel. CLOCK_MONOTONIC does not advance meanwhile. */
function suspend(world: World, host: Node, forUs: number): void {
  const { boot } = host;
  host.suspendedUntilUs = world.nowUs + forUs;
  for (const process of host.processes) process.pause(forUs);
  host.clock.suspend(forUs);
  world.after(forUs, () => {
    if (host.boot !== boot) return;
    host.suspendedForUs += forUs;
    world.checker.noteAnswering(host);
  });
}

function loseState(world: World, action: Extract<FaultKind, { kind: "lose-state" }>): boolean {
  const host = resolve(world, action.node);
  if (host === null || !host.up) return false;
  // The protocol assumes that enough nodes keep their state: at most one lacks it at a time, and the others are a
  // majority.
  const isSpared =
    world.all.some((each) => lacksState(world, each)) ||
    !(hasMajority(world, host.id) || othersDecideAlone(world, host)) ||
    // A witness does not replicate the configuration, so one of the two hosts may have the only copy.
    (world.cluster.witness !== undefined && host.witness === null);
  if (action.what !== "incarnation" && isSpared) return false;
  host.restart(READERS[action.what], action.downUs);
  if (action.what === "register") world.checker.noteRevisionLost(host);
  host.lose(action.what);
  if (action.what === "evaluator") world.checker.noteVotesLost(host);
  return true;
}

/**
 * Whether the other of two hosts can continue when this one loses its state. It must have been in contact with this
 * host and have a configuration that is at least as new.
 */
function othersDecideAlone(world: World, { id, disk }: Node): boolean {
  return world.all.some(
    (other) =>
      other.up &&
      other.disk.evaluator?.other?.node === id &&
      compareConfigRefs(other.disk.revision.ref, disk.revision.ref) >= 0,
  );
}

/** Takes a snapshot of the disk now. After `afterUs` it restores the snapshot and restarts the host's processes. */
function restoreSnapshotLater(world: World, host: Node, afterUs: number): void {
  const { evaluator, revision, incarnation } = host.disk;
  world.after(afterUs, () => {
    for (const process of host.processes) process.kill();
    Object.assign(host.disk, { evaluator, revision, incarnation });
    world.checker.noteSnapshotRestored(host);
    for (const process of host.processes) host.startLater(process.name, RESTART_AT_HEAL_US);
  });
}

function lacksState(world: World, host: Node): boolean {
  const { evaluator, revision } = host.disk;
  return (
    evaluator === null ||
    evaluator.amnesic ||
    compareConfigRefs(revision.ref, evaluator.stored) < 0 ||
    (revision.text === host.firstText && revision.ref.term === 0 && world.nowUs > 5 * world.tokenUs)
  );
}

/** Returns a node that can accept a configuration change, or null if there is none. */
export function anyUp(world: World, except?: Node): Node | null {
  return world.all.find((host) => host !== except && host.up && host.distributor.running) ?? null;
}

/** The ids of all nodes in the newest configuration, including the witness. */
function listedNodes(world: World): NodeId[] {
  const { nodes, witness } = configOf(newestRevision(world.all).text);
  return [...nodes.map((node) => node.id), ...(witness === undefined ? [] : [witness.id])];
}
