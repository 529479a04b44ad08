import {
  downNode,
  failbackText,
  fetchDevices,
  fetchNamedVms,
  fetchVmKnowledge,
  findNode,
  forgottenNote,
  groupLines,
  healthText,
  hostNetworkNotes,
  lostNetwork,
  migrationText,
  type NetworkPlan,
  type NodeDirs,
  noOtherHostNotes,
  offerNotes,
  pendingNote,
  planCutOff,
  planWithout,
  proofNeeded,
  releasedOf,
  relocatable,
  replicateNotes,
  shuttingDownOf,
  stateText,
  statusOf,
  takeSnapshot,
  toleranceOf,
  unlessVmsOff,
  type VmLine,
  vmLines,
  vmList,
  vmNamed,
  type VmPlan,
  VmStates,
  vmTable,
} from "@quorate/queries";
import { type HostNames, MARK_CAUSE_TEXTS, type NodeId, type ReceivedReason } from "@quorate/contracts";
import { policiesText } from "@quorate/core-vm";
import type { Bus } from "@quorate/runtime";
import { deviceRows } from "./device-rows.ts";
import { diskRows } from "./disk-rows.ts";
import type { CommandResult } from "../../output.ts";
import { configurationInForce, withBus } from "../config/change.ts";
import { groupRows, ruleRows } from "../rules/rule-rows.ts";

/** Like `withBus`, for requests that the failover-actuator answers only while VM management is on. */
export async function withVms<Result>(
  paths: NodeDirs,
  act: (bus: Bus, where: { nodeId: NodeId }) => Promise<Result>,
): Promise<Result> {
  return withBus(paths, (bus, where) => unlessVmsOff(bus, where.nodeId, () => act(bus, where)));
}

export async function listVms(paths: NodeDirs, hosts: HostNames): Promise<CommandResult> {
  return withVms(paths, async (bus, { nodeId }) => {
    const known = await fetchVmKnowledge(bus, nodeId);
    const list = vmList(known);
    const released = releasedOf(known.master ?? known.own).flatMap(({ vm, node, isRunning }) =>
      isRunning ? `${vm}: released to the libvirt of node ${node}, without failover\n` : [],
    );
    const unknown = list.masterKnown ? "" : "No master is known, so this is what the nodes last reported.\n";
    const forgotten = (list.forgotten ?? []).map((each) => `${forgottenNote(each)}\n`).join("");
    const shuttingDown = shuttingDownOf(known).map(
      ({ vm, node }) => `${vm}: forgotten, but has not shut down yet on node ${node}\n`,
    );
    const notes = [forgotten, ...shuttingDown, ...released, unknown].join("");
    return { json: list, text: vmTable(list.machines, hosts) + notes };
  });
}

export async function showVm(paths: NodeDirs, wanted: string, hosts: HostNames): Promise<CommandResult> {
  return withVms(paths, async (bus, { nodeId }) => {
    const { own, master } = await fetchNamedVms(bus, nodeId, [wanted]);
    const line = lineOf(vmLines(own, master), wanted);
    const instances = new VmStates(own, master).instancesOf(line.vm, (master ?? own).reports);
    const groups = groupLines(own.groups).filter(({ members }) => members.includes(line.vm));
    const devices = await fetchDevices(bus, nodeId, line.vm);
    const rows: [string, string][] = [
      ["name", line.vm],
      ["node", line.node === null ? "none" : hosts.short(line.node)],
      ["state", stateText(line.state)],
      ...[healthText(line) ?? []].flat().map((text): [string, string] => ["health", text]),
      ["wanted", line.wanted],
      ["priority", String(line.prio)],
      ["memory", `${line.memoryMib} MiB`],
      ["vcpus", String(line.vcpus)],
      ["relocatable", relocatable(line)],
      ...[line.runsWithoutQuorum ?? []]
        .flat()
        .map((cause): [string, string] => ["quorum", `not needed, because ${MARK_CAUSE_TEXTS[cause]}`]),
      ...(line.move === undefined ? [] : [["policy", policiesText({ move: line.move })] as [string, string]]),
      ...(line.relocateAfterMs === undefined
        ? []
        : [["policy", policiesText({ relocateAfterMs: line.relocateAfterMs })] as [string, string]]),
      ...[...line.obstacles, proofNeeded(line) ?? [], replicateNotes(line), hostNetworkNotes(line)]
        .flat()
        .map((text): [string, string] => ["", text]),
      ...ruleRows(line.rules, hosts),
      ...groupRows(line.vm, groups),
      ...line.elsewhere.map((note): [string, string] => ["elsewhere", note]),
      ...(line.movingTo === null ? [] : [["moving to", hosts.short(line.movingTo)] as [string, string]]),
      ...(line.migration === undefined
        ? []
        : [["progress", migrationText(line.migration)] as [string, string]]),
      ...(line.blocked === null ? [] : [["waits", line.blocked] as [string, string]]),
      ...(line.failback === undefined
        ? []
        : [["failback", `it ${failbackText(line.failback)}`] as [string, string]]),
      ...[...offerNotes(line), ...noOtherHostNotes(line)].map((note): [string, string] => ["hosts", note]),
      ...deviceRows(line, devices),
      ...diskRows(line),
      ...(line.pending === true ? [["command", pendingNote(line)] as [string, string]] : []),
      ...line.troubles.map((failure): [string, string] => ["trouble", failure]),
      ...instances.map(({ node, state }): [string, string] => [
        "instance",
        `on node ${node}, ${stateText(state)}`,
      ]),
    ];
    const width = Math.max(...rows.map(([name]) => name.length));
    return {
      json: { ...line, ...(groups.length === 0 ? {} : { groups }), ...devices, copies: instances },
      text: rows.map(([name, value]) => `${name.padEnd(width)}  ${value}\n`).join(""),
    };
  });
}

/**
 * Finds a VM by its exact name, or else by the only name that differs just in case. Throws QuorateError
 * MACHINE_UNKNOWN.
 */
export function lineOf(lines: readonly VmLine[], wanted: string): VmLine {
  const name = vmNamed(
    lines.map(({ vm }) => vm),
    wanted,
  );
  return lines.find(({ vm }) => vm === name) as VmLine;
}

export async function nodeNamed(bus: Bus, nodeId: NodeId, wanted: string): Promise<NodeId> {
  return findNode((await configurationInForce(bus, nodeId)).config, wanted).id;
}

/** Shows what would happen to the VMs after the supposed failures. It runs the real planner on the live state. */
export async function planVms(paths: NodeDirs, conditions: readonly string[]): Promise<CommandResult> {
  if (conditions.length === 0) return planTolerance(paths);
  return withVms(paths, async (bus, { nodeId }) => {
    const [only = ""] = conditions;
    const loss = conditions.length === 1 ? lostNetwork(only) : null;
    if (loss !== null) {
      const node = await nodeNamed(bus, nodeId, loss.node);
      return networkPlanResult(await planCutOff(bus, nodeId, { node, device: loss.device }));
    }
    const down: NodeId[] = [];
    for (const text of conditions) {
      const node = await nodeNamed(bus, nodeId, downNode(text));
      if (!down.includes(node)) down.push(node);
    }
    return planResult(await planWithout(bus, nodeId, down));
  });
}

async function planTolerance(paths: NodeDirs): Promise<CommandResult> {
  const status = statusOf(await takeSnapshot(paths));
  const tolerance = await withVms(paths, (bus) => toleranceOf(bus, status));
  const reasons = tolerance.left.map(({ reason }) => `${reason.message}\n`);
  return { json: tolerance, text: `${tolerance.sentence}\n${reasons.join("")}` };
}

function planResult(plan: VmPlan): CommandResult {
  const { down, placed, left, unreachable, orderedWithinMs, elsewhere } = plan;
  const lines = [
    ...placed.flatMap(({ vm, from, to, relocateAfterMs = 0, after = [] }) => [
      `${vm}: ${from === null ? "" : `from node ${from} `}to node ${to}${relocateAfterMs === 0 ? "" : `, after waiting ${relocateAfterMs / 1000} s for its host`}`,
      ...(after.length === 0
        ? []
        : [`  starts later, when ${after.join(", ")} ${after.length === 1 ? "is" : "are"} ready`]),
      ...(elsewhere.find((each) => each.vm === vm)?.notes ?? []).map((note) => `  ${note}`),
    ]),
    ...left.map(
      ({ vm, reason }) => `${vm}: would ${wouldWait(reason) ? "wait" : "not run"}. ${reason.message}`,
    ),
  ];
  const head =
    lines.length === 0
      ? `Without ${nodes(down)} no VM would have to move.`
      : placed.length === 0
        ? `Without ${nodes(down)}:`
        : `Without ${nodes(down)}, VMs are started on other hosts within ${orderedWithinMs / 1000} s of the failure:`;
  const notes = unreachable.map(
    ({ node, storage }) =>
      `Storage ${storage} does not answer node ${node}, so VMs that need it are not started there.`,
  );
  return {
    json: plan,
    text: `${[head, ...lines, ...notes].join("\n")}\n`,
  };
}

function networkPlanResult(plan: NetworkPlan): CommandResult {
  const { node, device, moved, left } = plan;
  const head =
    moved.length + left.length === 0
      ? `Node ${node} has no VM on ${device}.`
      : `If nobody reaches node ${node} on ${device} while the others reach each other there:`;
  const lines = [
    ...moved.map(({ vm, to }) => `${vm}: live-migrates to node ${to}`),
    ...left.map(({ vm, reason }) => `${vm}: stays there, and cannot be reached. ${reason.message}`),
  ];
  return { json: plan, text: `${[head, ...lines].join("\n")}\n` };
}

/** Whether the VM would wait for proof that its host is off, from a power device, a watchdog or an operator. */
function wouldWait({ code }: ReceivedReason): boolean {
  return code === "VM_NEEDS_HUMAN" || code === "VM_WAITS_FOR_DEVICE" || code === "VM_WAITS_FOR_RESET";
}

function nodes(ids: readonly NodeId[]): string {
  return `node${ids.length === 1 ? "" : "s"} ${ids.join(" and ")}`;
}
