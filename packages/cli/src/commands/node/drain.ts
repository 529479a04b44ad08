import { setTimeout as delay } from "node:timers/promises";
import {
  ASK_LIMIT_MS,
  fetchVmKnowledge,
  findNode,
  hostNetworkNotes,
  type KnownVms,
  nextMasterOf,
  type NodeDirs,
  parseConfiguration,
  rebootText,
  stateText,
  usesLocalDisk,
  type VmLine,
  vmLines,
} from "@quorate/queries";
import {
  type ClusterConfig,
  type NodeId,
  otherDomains,
  printable,
  QuorateError,
  quotedForShell,
  votersOf,
  someNames,
} from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { setMaintenanceUntil } from "@quorate/corosync-conf";
import { ForcedStops, limitNotes } from "../vm/forced-stops.ts";
import { MoveLog } from "../vm/move-log.ts";
import type { CommandResult } from "../../output.ts";
import { type Committed, moveMaster, propose, withBus, withLocalTime } from "../config/change.ts";
import { drainDisks } from "./drain-disks.ts";

const POLL_MS = 250;

export interface DrainOptions {
  /** Whether to wait until every VM that can be moved has left the node. */
  readonly wait: boolean;
  /** Whether VMs with local disks stay. They also do without `wait`, because this command moves them. */
  readonly leaveLocal: boolean;
  readonly progress: (text: string) => void;
}

/**
 * Empties a node and keeps new VMs off it for `forMs`. The master role moves first, so that the master does not change
 * while it directs the migrations. Then each VM moves according to its policy. Powering off the empty node causes no
 * failover.
 */
export async function drain(
  paths: NodeDirs,
  nodeArg: string,
  forMs: number,
  { wait, leaveLocal, progress }: DrainOptions,
): Promise<CommandResult> {
  await refuseDuringReboot(paths, nodeArg);
  const log = new MoveLog(performance.now());
  const nextMaster = await nextMasterAfter(paths, nodeArg);
  if (nextMaster !== null) progress((await moveMaster(paths, String(nextMaster))).text);
  const untilMs = Date.now() + forMs;
  const until = new Date(untilMs).toISOString().replace(/\.\d+Z$/, "Z");
  const message = `${hostAsTyped(nodeArg)} is drained until ${until}: its VMs are moved away, and it gets no others.`;
  const committed = await propose(paths, { code: "operator_drain", message }, ({ document, text }) => {
    const { config } = parseConfiguration(text, "running.conf");
    return setMaintenanceUntil(document, findNode(config, nodeArg).id, until);
  }).catch((error: unknown) => {
    if (!(error instanceof QuorateError) || nextMaster === null) throw error;
    const moved = `Node ${nextMaster} has become master, and stays it. Storing the drain then failed`;
    throw new QuorateError(error.code, `${moved}: ${error.message}`, error.hint);
  });
  const shown = withLocalTime(committed, until);
  if (!wait) return shown;
  progress(shown.text);
  return waitUntilEmpty(paths, nodeArg, until, { untilMs, leaveLocal, progress, log });
}

export async function undrain(paths: NodeDirs, nodeArg: string): Promise<Committed> {
  await refuseDuringReboot(paths, nodeArg);
  const message = `${hostAsTyped(nodeArg)} gets VMs again.`;
  let node: NodeId | undefined;
  const committed = await propose(paths, { code: "operator_undrain", message }, ({ document, text }) => {
    const { config } = parseConfiguration(text, "running.conf");
    const { id } = findNode(config, nodeArg);
    if (config.machines !== undefined) node = id;
    return setMaintenanceUntil(document, id, null);
  });
  const note = committed.json.changed ? "" : `${hostAsTyped(nodeArg)} is not drained. `;
  const moves = node === undefined ? "" : await movesInProgressText(paths, node);
  return { ...committed, text: note + committed.text + moves };
}

/** A rolling reboot would undo a change to the drain of the host that it is working on. */
async function refuseDuringReboot(paths: NodeDirs, nodeArg: string): Promise<void> {
  const { text, maintenance } = await withBus(paths, (bus) =>
    bus.request("config-distributor", "status", bus.nodeId, {}, ASK_LIMIT_MS),
  );
  const run = maintenance?.reboot;
  if (
    run?.end !== null ||
    run.step.node !== findNode(parseConfiguration(text, "running.conf").config, nodeArg).id
  )
    return;
  throw new QuorateError(
    "ALREADY_RUNNING",
    rebootText(run),
    "Wait for it, or cancel it: quorate node reboot --cancel",
  );
}

/** An id becomes "Node 4", which the output replaces by the host's name. A name or an address is unchanged. */
function hostAsTyped(nodeArg: string): string {
  return /^\d+$/.test(nodeArg) ? `Node ${nodeArg}` : nodeArg;
}

/**
 * Describes the moves in progress. Ending a drain does not cancel them: one may be nearly complete, or an operator may
 * have requested it.
 */
async function movesInProgressText(paths: NodeDirs, node: NodeId): Promise<string> {
  try {
    const { own, master } = await withBus(paths, (bus, { nodeId }) =>
      fetchVmKnowledge(bus, nodeId, { vms: [], node }),
    );
    const moving = vmLines(own, master).filter((line) => line.node === node && line.movingTo !== null);
    const sentences = moving.map(({ vm, movingTo, state }) => {
      const cancel = state === "migrating" ? ` To cancel it: quorate vm cancel ${quotedForShell(vm)}` : "";
      return `The move of ${vm} to node ${movingTo} goes on.${cancel}\n`;
    });
    return sentences.join("");
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return "Moves that have begun go on. See: quorate vm list\n";
  }
}

/** Returns the member that should take over the master role from the given node, or null if that node is not master. */
export async function nextMasterAfter(paths: NodeDirs, nodeArg: string): Promise<NodeId | null> {
  return withBus(paths, async (bus, { nodeId }) => {
    const { text } = await bus.request("config-distributor", "status", nodeId, {}, ASK_LIMIT_MS);
    const { config } = parseConfiguration(text, "running.conf");
    const node = findNode(config, nodeArg).id;
    const { quorum } = await bus.request("quorum-evaluator", "status", nodeId, {}, ASK_LIMIT_MS);
    if (quorum.leader !== node) return null;
    const members = quorum.view.members.map((member) => member.node);
    const nextMaster = nextMasterOf(config, members, node, Date.now());
    if (nextMaster !== null) return nextMaster;
    throw new QuorateError(
      "NOT_MASTER",
      `Node ${node} is master, and no other node can take over the role.`,
      "Bring another node back first, or end its drain: quorate node undrain NODE",
    );
  });
}

/** Returns the host's running domains that Quorate has released or never managed. */
async function unmanagedOn(bus: Bus, asked: NodeId, node: NodeId): Promise<string[]> {
  const { own, master } = await fetchVmKnowledge(bus, asked);
  const managed = new Set(vmLines(own, master).map(({ vm }) => vm));
  const report = (master ?? own).reports.find((each) => each.node === node);
  if (report === undefined) return [];
  return [...report.copies.flatMap(({ vm }) => (managed.has(vm) ? [] : vm)), ...otherDomains(report)];
}

async function waitUntilEmpty(
  paths: NodeDirs,
  nodeArg: string,
  until: string,
  { untilMs, leaveLocal, progress, log }: Omit<DrainOptions, "wait"> & { untilMs: number; log: MoveLog },
): Promise<CommandResult> {
  return withBus(paths, async (bus, { nodeId }) => {
    const { text } = await bus.request("config-distributor", "status", nodeId, {}, ASK_LIMIT_MS);
    const { config } = parseConfiguration(text, "running.conf");
    const node = findNode(config, nodeArg).id;
    const empty = async (): Promise<CommandResult> => {
      const { quorum } = await bus.request("quorum-evaluator", "status", nodeId, {}, ASK_LIMIT_MS);
      const members = quorum.view.members.map((member) => member.node);
      const warning = quorumWarningWithout(config, members, node);
      const others =
        config.machines === undefined || !members.includes(node) ? [] : await unmanagedOn(bus, nodeId, node);
      const text =
        others.length === 0
          ? `Node ${node} is empty. ${warning ?? "It can be switched off without an interruption."}\n`
          : printable(
              `Node ${node} has no managed VM left, but still runs ${someNames(others)}, which Quorate does not move.${warning === null ? "" : ` ${warning}`}\n`,
            );
      // `left` lists the VMs that remain on the node, and `mayGo` says whether the quorum holds without it.
      return { json: { node, until, left: [], mayGo: warning === null }, text };
    };
    // With VM management off there are no VMs to wait for, and no service would answer the request.
    if (config.machines === undefined) return empty();
    let [hasPrintedHint, movesDisks] = [false, !leaveLocal];
    const advised = new Set<string>();
    let forced: ForcedStops | undefined;
    const warned = new Set<string>();
    while (Date.now() < untilMs) {
      const { own, master } = await fetchVmKnowledge(bus, nodeId, { vms: log.vms, node });
      const lines = vmLines(own, master);
      forced ??= new ForcedStops({ own, master });
      const failures = new Map(master?.table.map(({ vm, moveFailure }) => [vm, moveFailure]));
      for (const line of lines.filter((each) => log.has(each.vm) || isHere(each, node))) {
        const where =
          line.node === null ? "between two hosts" : `${stateText(line.state)} on node ${line.node}`;
        const news =
          forced.news({ own, master }, line.vm) +
          log.lines(line, where, failures.get(line.vm), performance.now());
        const isNewRestart =
          !warned.has(line.vm) &&
          master?.table.some((each) => each.vm === line.vm && each.isRestarting === true) === true;
        if (isNewRestart) warned.add(line.vm);
        const text = news + limitNotes({ own, master }, isNewRestart ? [line] : []);
        if (text !== "") progress(text);
      }
      const here = lines.filter((line) => isHere(line, node));
      const paused = here.filter(({ state, movingTo }) => state === "paused" && movingTo === null);
      for (const line of [...paused, ...limitedByHosts(here, master, config)]) {
        if (advised.has(line.vm)) continue;
        advised.add(line.vm);
        progress(printable(line.state === "paused" ? pausedText(line) : hostsRemedy(line.vm)));
      }
      const isBlocked = here.some(({ blocked, movingTo }) => blocked !== null && movingTo === null);
      if (!hasPrintedHint && (isBlocked || paused.length > 0)) {
        hasPrintedHint = true;
        progress(`Ctrl-C ends the waiting, not the drain. To end the drain: quorate node undrain ${node}\n`);
      }
      const stuck = here.filter(
        (line) => usesLocalDisk(line) || line.unprotected || line.hostNetworks !== undefined,
      );
      if (master !== null && here.length === stuck.length) {
        if (stuck.length === 0) return empty();
        if (movesDisks && stuck.some(usesLocalDisk)) {
          movesDisks = false;
          const bandwidthMibPerS = config.machines.migrationBandwidthMibPerS;
          await drainDisks(paths, bus, { node, untilMs, bandwidthMibPerS, progress });
          continue;
        }
        const json = { node, until, left: stuck.map(({ vm }) => vm) };
        return { json, text: stuckText(node, stuck) };
      }
      await delay(POLL_MS);
    }
    throw new QuorateError(
      "REQUEST_TIMEOUT",
      `Node ${node} was not empty when its drain ended.`,
      "See: quorate vm list",
    );
  });
}

/** The VMs that fit on no other host, while their rule `hosts` excludes some. */
function limitedByHosts(
  here: readonly VmLine[],
  master: KnownVms | null,
  { nodes }: ClusterConfig,
): VmLine[] {
  const unplaced = new Set(
    master?.blocked.flatMap(({ vm, reason }) => (reason.code === "VM_NO_ROOM" ? vm : [])),
  );
  return here.filter(
    ({ vm, node, rules, storage }) =>
      unplaced.has(vm) &&
      storage !== "local" &&
      nodes.some(({ id }) => id !== node && rules?.hosts?.includes(id) === false),
  );
}

function pausedText({ vm, troubles }: VmLine): string {
  return `  The drain waits until ${vm} runs again${troubles.map((text) => `; ${text}`).join("")}\n`;
}

function hostsRemedy(vm: string): string {
  const name = quotedForShell(vm);
  return (
    `  what to do: To keep ${vm} off during the drain: quorate vm stop ${name}\n` +
    `  Or, to let it run on any host: quorate vm policy ${name} --hosts default\n`
  );
}

function stuckText(node: NodeId, stuck: readonly VmLine[]): string {
  const sentence = (lines: readonly VmLine[], rest: string) =>
    lines.length === 0 ? "" : `Node ${node} still runs ${lines.map(({ vm }) => vm).join(", ")}, ${rest}\n`;
  const local = stuck.filter(usesLocalDisk);
  const others = stuck.filter((line) => !local.includes(line) && line.unprotected);
  const networks = stuck.flatMap((line) =>
    local.includes(line) ? [] : hostNetworkNotes(line).map((note) => sentence([line], `because ${note}`)),
  );
  const stops = local.map(({ vm }) => `quorate vm stop ${quotedForShell(vm)}`).join("; ");
  const names = others.map(({ vm }) => quotedForShell(vm)).join(" ");
  return (
    sentence(
      local,
      `on local disks. To move one: quorate vm move NAME NODE --with-disks. To stop them: ${stops}`,
    ) +
    networks.join("") +
    sentence(others, `unprotected. To have them moved: quorate vm protect ${names}`)
  );
}

/**
 * Returns a warning if the other members would have no quorum without this node, and null if it can be switched off.
 */
export function quorumWarningWithout(
  config: ClusterConfig,
  members: readonly NodeId[],
  node: NodeId,
): string | null {
  const { quorumVotes, totalVotes } = config;
  const others = votersOf(config).nodes.filter(({ id }) => id !== node);
  const remainingVotes = others
    .filter(({ id }) => members.includes(id))
    .reduce((sum, { votes }) => sum + votes, 0);
  if (remainingVotes >= quorumVotes) return null;
  const away = others.filter(({ id }) => !members.includes(id)).map(({ id }) => id);
  const first = away.length === 0 ? "" : ` First bring back node ${away.join(", node ")}.`;
  return (
    `Do not switch it off: without it ${remainingVotes} of ${totalVotes} votes are left and ${quorumVotes} are needed, so the ` +
    `cluster address and the service would stop, and no VM could be started.${first}`
  );
}

/** Whether the VM runs, or might be running, on that node. */
function isHere({ node, state }: VmLine, here: NodeId): boolean {
  return node === here && state !== "stopped";
}
