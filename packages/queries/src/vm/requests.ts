import { EXIT_CODES, type NodeId, QuorateError, type VmFilter, unmanagedMemoryMib } from "@quorate/contracts";
import type { Answer, Bus } from "@quorate/runtime";
import { ASK_LIMIT_MS } from "../bus-client.ts";
import { parseConfiguration } from "../configuration-file.ts";
import type { VmList, VmPlan } from "./schema.ts";
import { type KnownVms, linesOf, type VmKnowledge } from "./lines.ts";

/**
 * Runs `act`, and turns "unreachable" into MACHINES_OFF if VM management is off. No service answers VM requests then,
 * which must not look like an outage.
 */
export async function unlessVmsOff<Result>(
  bus: Bus,
  nodeId: NodeId,
  act: () => Promise<Result>,
): Promise<Result> {
  try {
    return await act();
  } catch (error) {
    const isSilent = error instanceof QuorateError && error.exitCode === EXIT_CODES.unreachable;
    if (!isSilent || (await managesVms(bus, nodeId))) throw error;
    throw vmsOff();
  }
}

export function vmsOff(): QuorateError {
  return new QuorateError(
    "MACHINES_OFF",
    "The configuration has no section `machines`, so Quorate manages no VMs.",
    "On each host run `systemctl enable quorate-gates`. Then add the section, once: " +
      "{ quorate config show; printf 'machines {\\n\\tlibvirt_tools: follow\\n}\\n'; } > ~/new.conf && quorate config apply ~/new.conf",
  );
}

async function managesVms(bus: Bus, nodeId: NodeId): Promise<boolean> {
  try {
    const { text } = await bus.request("config-distributor", "status", nodeId, {}, ASK_LIMIT_MS);
    return parseConfiguration(text, "running.conf").config.machines !== undefined;
  } catch {
    return true;
  }
}

/** The filter for a caller that needs only what the hosts report about themselves. */
export const NO_VMS: VmFilter = { vms: [] };

/** Asks one node. */
export async function requestVms(bus: Bus, node: NodeId, filter?: VmFilter): Promise<KnownVms> {
  const request = filter === undefined ? {} : { filter };
  return await bus.request("failover-actuator", "machines", node, request, ASK_LIMIT_MS);
}

/**
 * Fetches this node's knowledge of the VMs, and the master's too if there is a master and it answers. With a filter,
 * only the lines of the VMs that it asks for are complete.
 */
export async function fetchVmKnowledge(bus: Bus, nodeId: NodeId, filter?: VmFilter): Promise<VmKnowledge> {
  const own = await requestVms(bus, nodeId, filter);
  const { quorum } = await bus.request("quorum-evaluator", "status", nodeId, {}, ASK_LIMIT_MS);
  if (quorum.leader === null) return { own, master: null };
  if (quorum.leader === nodeId) return { own, master: own };
  try {
    return { own, master: await requestVms(bus, quorum.leader, filter) };
  } catch (error) {
    if (error instanceof QuorateError) return { own, master: null };
    throw error;
  }
}

/**
 * Like `fetchVmKnowledge`, for names that a user has typed. Unless each is the exact name of a VM, all VMs are fetched,
 * so that the caller can match another spelling or suggest a similar name. `others` are fetched too, and need not exist.
 */
export async function fetchNamedVms(
  bus: Bus,
  nodeId: NodeId,
  names: readonly string[],
  others: readonly string[] = [],
): Promise<VmKnowledge> {
  const known = await fetchVmKnowledge(bus, nodeId, { vms: [...names, ...others] });
  const found = new Set(linesOf(known).map(({ vm }) => vm));
  return names.every((name) => found.has(name)) ? known : fetchVmKnowledge(bus, nodeId);
}

/** Throws QuorateError NOT_MASTER with this message if there is no master. */
export async function masterOf(
  bus: Bus,
  refusal = "There is no master at present, so no VM can be moved.",
): Promise<{ node: NodeId; term: number }> {
  const { quorum } = await bus.request("quorum-evaluator", "status", bus.nodeId, {}, ASK_LIMIT_MS);
  if (quorum.leader === null) throw new QuorateError("NOT_MASTER", refusal, "See: quorate status");
  return { node: quorum.leader, term: quorum.term };
}

export function vmList(known: VmKnowledge): VmList {
  const { own, master } = known;
  const lines = linesOf(known);
  const nodes = new Map(lines.map(({ vm, node }) => [vm, node]));
  const hosts = (master ?? own).reports.map((report) => {
    const { node, memoryMib, vcpus } = report;
    const unmanagedMib = unmanagedMemoryMib(report, (vm) => nodes.get(vm) === node);
    return { node, memoryMib, vcpus, ...(unmanagedMib > 0 && { unmanagedMib }) };
  });
  const { forgotten = [] } = master ?? own;
  return {
    ...(forgotten.length === 0 ? {} : { forgotten }),
    machines: [...lines],
    hosts: hosts.toSorted((left, right) => left.node - right.node),
    masterKnown: master !== null,
  };
}

async function planner(bus: Bus, nodeId: NodeId): Promise<NodeId> {
  const { quorum } = await bus.request("quorum-evaluator", "status", nodeId, {}, ASK_LIMIT_MS);
  if (quorum.leader !== null) return quorum.leader;
  throw new QuorateError(
    "NOT_MASTER",
    "There is no master at present, so there is no plan.",
    "See: quorate status",
  );
}

/** The output of `quorate plan --if "node 4 loses vmbr0" --json`. */
export type NetworkPlan = { node: NodeId; device: string } & Pick<
  Extract<Answer<"failover-actuator", "machine-plan-network">, { ok: true }>,
  "moved" | "left"
>;

export async function planCutOff(
  bus: Bus,
  nodeId: NodeId,
  loss: { node: NodeId; device: string },
): Promise<NetworkPlan> {
  const master = await planner(bus, nodeId);
  const { moved, left } = await bus.request(
    "failover-actuator",
    "machine-plan-network",
    master,
    loss,
    ASK_LIMIT_MS,
  );
  return { ...loss, moved, left };
}

export async function planWithout(bus: Bus, nodeId: NodeId, down: readonly NodeId[]): Promise<VmPlan> {
  const master = await planner(bus, nodeId);
  const {
    placed,
    left,
    unreachable,
    orderedWithinMs,
    elsewhere = [],
  } = await bus.request("failover-actuator", "machine-plan", master, { down: [...down] }, ASK_LIMIT_MS);
  return { down: [...down], placed, left, unreachable, orderedWithinMs, elsewhere };
}

/** Parses text such as `h4 loses vmbr0` or `node 4 loses vmbr0`. Returns null for anything else. */
export function lostNetwork(text: string): { node: string; device: string } | null {
  const [, node, device] = /^(?:(?:node|host) )?(\S+) loses (\S+)$/.exec(text.trim()) ?? [];
  return node === undefined || device === undefined ? null : { node, device };
}

/** Parses text such as `h4 down` or `node 4 down`, and returns the node. Throws QuorateError USAGE. */
export function downNode(text: string): string {
  const match = /^(?:(?:node|host) )?(\S+) down$/.exec(text.trim());
  if (match?.[1] !== undefined) return match[1];
  throw new QuorateError(
    "USAGE",
    `"${text}" is not a supported failure.`,
    'Write: quorate plan --if "node 4 down", with the id or the name of a host.',
  );
}
