import { compareConfigRefs, type NodeId, quorumOf } from "@quorate/contracts";
import { configOf, newestRevision } from "../world/config.ts";
import type { Host } from "../host/host.ts";
import { misplacedDomains } from "./domain-checker.ts";
import type { Node } from "../host/node.ts";
import type { World } from "../world/world.ts";

const POLL_US = 20_000;
const LONG_US = 10_000_000;
/** Processes that were dead at the end of the fault phase have restarted within this time. */
const RESTART_US = 300_000;

/**
 * Checks liveness from outside. After the fault phase, one node must hold the address within three tokens: a vote may
 * split, and a rebooted node is silent for a token first. Everything that depends on the bus must have followed by the
 * end of the run.
 */
export class LivenessChecker {
  holderAfterUs: number | null = null;
  settledAfterUs: number | null = null;
  private readonly world: World;
  /** The start of the current period in which no node, or more than one, holds the address. */
  private gapSinceUs: number | null = null;

  private lastWait: string | null = null;

  constructor(world: World) {
    this.world = world;
  }

  /** Reports liveness violations at the end of the run. */
  check(): void {
    const { world } = this;
    if (!hasMajority(world, null)) return;
    const missing = this.missing(world.holders);
    // A flapping node is quarantined for up to 64 tokens. That is intended, so it is counted but is no violation.
    for (const { up, disk } of world.hosts.values())
      if (up && disk.evaluator?.out === true) world.checker.noteHole("still in quarantine at the end");
    if (missing.length > 0) world.checker.violate("LIVENESS", missing.join("; "));
    const limitUs = 3 * world.tokenUs + RESTART_US;
    if (this.holderAfterUs !== null && this.holderAfterUs > limitUs)
      world.checker.violate(
        "LIVENESS",
        `one node held the address ${ms(this.holderAfterUs)} ms after the faults, the bound is ${ms(limitUs)} ms`,
      );
  }

  /** Names the timeout that may keep the cluster from settling for longer than the healing phase. */
  get longWait(): string | null {
    return this.settledAfterUs === null ? this.lastWait : null;
  }

  /** Samples the cluster now and then periodically until the run ends. */
  poll(): void {
    const { world } = this;
    const afterUs = world.nowUs - world.faultsEndUs;
    const { holders } = world;
    if (holders.length === 1) {
      // A pending operator request may move the address once more. The short gap of a handover does not count as an
      // outage.
      const gapUs = this.gapSinceUs === null ? 0 : world.nowUs - this.gapSinceUs;
      if (this.holderAfterUs === null || gapUs > world.tokenUs / 2) this.holderAfterUs = afterUs;
      this.gapSinceUs = null;
    } else this.gapSinceUs ??= world.nowUs;
    if (this.missing(holders).length === 0) this.settledAfterUs ??= afterUs;
    else {
      this.settledAfterUs = null;
      if (afterUs > LONG_US) this.lastWait ??= longWaitIn(world);
    }
    world.after(POLL_US, () => this.poll());
  }

  /** Describes everything that has not settled yet. */
  private missing(holders: readonly Host[]): string[] {
    const { world } = this;
    const missing: string[] = [];
    if (holders.length !== 1) missing.push(`${holders.length} nodes hold the address`);
    for (const host of holders) {
      const staleRouters = world.neighbours.staleRouters(host.id);
      if (staleRouters.length > 0)
        missing.push(`a router beside node ${staleRouters.join(" ")} does not find the address`);
      if (host.kernel.service !== "running")
        missing.push(`the service is ${host.kernel.service} on node ${host.id}`);
      const marker = host.runDirectory.files.get("marker");
      const term = host.disk.evaluator?.term ?? 0;
      if (marker?.kind !== "ours" || marker.term !== term)
        missing.push(`the marker on node ${host.id} is not of its term ${term}`);
    }
    for (const host of world.all) {
      // A gateway is one route and two rules, and the simulated address has one more route.
      const wanted = world.cluster.routes === true && holders.includes(host) ? 4 : 0;
      const found = host.up ? host.kernel.routing.entries.length : wanted;
      if (found !== wanted) missing.push(`node ${host.id} has ${found} routes and rules, not ${wanted}`);
    }
    missing.push(...(world.vmChecker?.missing() ?? []), ...world.maintenance.missing());
    const newest = newestRevision(world.all);
    const { nodes } = configOf(newest.text);
    // The reports of a host that has been removed from the list are ignored, also by itself.
    missing.push(...world.all.filter((host) => nodes.some(({ id }) => id === host.id)).flatMap(phantomsOn));
    if (world.libvirtTools !== undefined && missing.length === 0)
      missing.push(...misplacedDomains(world, nodes));
    for (const { id } of nodes) {
      const host = world.hosts.get(id);
      if (host === undefined || !host.up) continue;
      const { revision, evaluator } = host.disk;
      if (compareConfigRefs(revision.ref, newest.ref) !== 0)
        missing.push(`node ${id} runs on version ${revision.ref.version} of term ${revision.ref.term}`);
      if (evaluator === null || evaluator.amnesic) missing.push(`node ${id} has no vote`);
    }
    const witness = world.hosts.get(world.cluster.witness ?? 0)?.disk.evaluator;
    if (witness?.amnesic === true) missing.push("the witness has no vote");
    return missing;
  }
}

/**
 * Whether the nodes that are up and still have their state, other than `without`, could elect a master. They must be a
 * majority in every set of voters that any node uses.
 */
export function hasMajority(world: World, without: NodeId | null): boolean {
  const remembers = (id: NodeId) => {
    const host = world.hosts.get(id);
    const state = host?.disk.evaluator ?? null;
    return id !== without && host?.up === true && state !== null && !state.amnesic;
  };
  const electorates = world.all.flatMap(({ disk }) =>
    disk.evaluator === null || disk.evaluator.amnesic
      ? []
      : [disk.evaluator.voters, ...disk.evaluator.jointWith],
  );
  return electorates.every((voters) => {
    let votes = 0;
    for (const node of voters.nodes) if (remembers(node.id)) votes += node.votes;
    return votes >= quorumOf(voters.totalVotes);
  });
}

/** Describes each domain that the host reports although its libvirt has no process of it, and is starting none. */
function phantomsOn({ id, actuator, vmKernel }: Node): string[] {
  const reported = actuator.actor?.loop.cluster.reports[id]?.copies ?? [];
  return reported.flatMap(({ vm }) =>
    vmKernel?.instances.has(vm) === true || vmKernel?.starts.has(vm) === true
      ? []
      : `node ${id} reports ${vm}, which it does not have`,
  );
}

function longWaitIn({ all, nowUs }: World): string | null {
  const up = all.filter((host) => host.up);
  const starts = up.flatMap(({ vmKernel }) => [...(vmKernel?.starts.values() ?? [])]);
  if (starts.some(({ orderedAtUs }) => nowUs > orderedAtUs + LONG_US / 2))
    return "a start waited for its timeout";
  const blocked = up.flatMap(({ actuator }) => Object.values(actuator.actor?.loop.master.blocked ?? {}));
  if (blocked.some(({ code }) => code === "VM_FAILED")) return "a VM waited for its next attempt";
  const domains = up.flatMap(({ actuator }) =>
    Object.values(actuator.actor?.domains?.loop.state.domains ?? {}),
  );
  if (domains.some(({ phase }) => phase === "failed")) return "a domain waited for its next attempt";
  return up.some(({ disk }) => disk.evaluator?.out === true) ? "VMs waited for a host in quarantine" : null;
}

function ms(us: number): number {
  return Math.round(us / 1000);
}
