import {
  ASK_LIMIT_MS,
  failureJson,
  findNode,
  fetchVmKnowledge,
  localTime,
  vmLines,
  parseConfiguration,
  type NodeDirs,
} from "@quorate/queries";
import {
  type ClusterConfig,
  codeAfterChanges,
  EXIT_CODES,
  type NodeId,
  nullIfExpected,
  QuorateError,
  quotedForShell,
} from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { type Bus, issuer, repeatIfUnanswered } from "@quorate/runtime";
import { readBackup, type SavedVm } from "./backup-file.ts";
import type { NamingOutput } from "../../naming-output.ts";
import { type CommandResult, failureText } from "../../output.ts";
import { withBus } from "../config/change.ts";
import { notesText } from "../vm/definition-notes.ts";
import {
  asFailure,
  type Failed,
  failuresExit,
  failuresJson,
  failuresText,
  isNodeFailure,
} from "../vm/outcomes.ts";
import { COMMAND_LIMIT_MS } from "../vm/pending.ts";
import { MissingSettings } from "./missing-settings.ts";
import { askForUnmanaged, refuseRunningInstance } from "./unmanaged-instances.ts";

/** After the section `machines` is added, the hosts need a moment to report their VMs. */
const READY_LIMIT_MS = 20_000;
const READY_POLL_MS = 200;

export interface RestoreOptions {
  readonly node?: string;
  readonly printConfig?: boolean;
  readonly force?: boolean;
}

/** Adds what the backup has and the cluster lacks. Nothing that the cluster has is changed, so it can be repeated. */
export async function restoreBackup(
  paths: NodeDirs,
  file: string,
  options: RestoreOptions,
  output: NamingOutput,
): Promise<CommandResult> {
  const backup = readBackup(file);
  const { configuration } = backup;
  if (options.printConfig === true) return { json: { configuration }, text: configuration };
  output.keep(namesOf(backup.vms));
  const saved = parseConfiguration(configuration, `the configuration in ${file}`);
  return withBus(paths, async (bus, { nodeId }) => {
    const { text } = await bus.request("config-distributor", "status", nodeId, {}, ASK_LIMIT_MS);
    const running = parseConfiguration(text, "running.conf");
    const { config } = running;
    const fallback = options.node === undefined ? null : findNode(config, options.node).id;
    const settings = new MissingSettings(running, saved);
    const hasVms = backup.vms.length > 0;
    // The checks that can refuse the VMs run first, so that a refusal leaves the configuration unchanged.
    const before = hasVms && config.machines !== undefined ? await untilReady(bus) : null;
    if (options.force !== true && backup.vms.some(({ vm }) => before?.managed.has(vm) !== true))
      await refuseAbsentHosts(bus, config, [
        file,
        ...(fallback === null ? [] : ["--node", String(fallback)]),
      ]);
    await settings.requireRules(bus);
    // A VM gets its rules only once it is restored. Those of a refused one would apply to the next VM of that name.
    await settings.add(paths, file, namesOf(backup.vms));
    const { managed, hosts } =
      before ??
      (hasVms
        ? await untilReady(bus).catch((error: unknown) => afterAdding(settings.added, error))
        : { managed: new Set(), hosts: [] });
    const present = backup.vms.filter(({ vm }) => managed.has(vm));
    const restored: (SavedVm & { pending: boolean; notes: string })[] = [];
    const failed: Failed[] = [];
    const missing = backup.vms.filter(({ vm }) => !managed.has(vm));
    const unmanaged = await askForUnmanaged(bus, missing.length === 0 ? [] : hosts);
    output.keep(unmanaged.domains.map(({ name }) => name));
    const absent = config.nodes.map(({ id }) => id).filter((id) => !hosts.includes(id));
    for (const each of missing) {
      try {
        refuseRunningInstance(each.vm, each.xml, unmanaged.domains);
        const shared = hosts[restored.length % hosts.length] ?? nodeId;
        const node = each.disksOn === undefined ? shared : hostWithDisks(config, each, fallback);
        restored.push({ ...each, ...(await restoreVm(bus, each, node)) });
      } catch (thrown) {
        const error = asFailure(thrown);
        failed.push({ name: each.vm, error });
        // Without a quorum the rest would fail in the same way, each after a timeout.
        if (error.code === "NOT_QUORATE" || isNodeFailure(error)) break;
      }
    }
    const ran = restored.filter(({ wasRunning }) => wasRunning);
    const pending = restored.filter((each) => each.pending);
    const untried = namesOf(missing.slice(restored.length + failed.length));
    const left = [...failed.map(({ name }) => name), ...untried];
    const rulesFailure = await settings.add(paths, file, left).then(() => null, asFailure);
    const { added, kept } = settings;
    const unasked = restored.length === 0 ? [] : [...absent, ...unmanaged.unasked];
    const lines = [
      `Backup of ${backup.cluster} from ${localTime(backup.madeAt)}.`,
      added.length === 0
        ? "Nothing was added to the configuration."
        : `Added to the configuration: ${added.join(", ")}.`,
      kept.length > 0 &&
        `Different in the backup, and left as it is: ${kept.join(", ")}. To compare: quorate restore ${quotedForShell(file)} --print-config`,
      hasVms && `${restored.length} of ${backup.vms.length} VMs were restored, as stopped.`,
      present.length > 0 && `Managed already, and left as they are: ${namesOf(present).join(", ")}.`,
      pending.length > 0 &&
        `Recorded, not yet done, because their hosts have not confirmed them: ${namesOf(pending).join(", ")}.`,
      rulesFailure !== null &&
        `The VMs' rules may not have been restored. Repeat the command before you start any of them. The change of the configuration failed:\n${failureText(rulesFailure).trimEnd()}`,
      ran.length > 0 &&
        `These ran when the backup was made: ${namesOf(ran).join(", ")}. Make sure that no host outside this cluster still runs them, then start each: quorate vm start NAME`,
      unasked.length > 0 &&
        `Node ${unasked.join(", node ")} could not be asked which VMs run there. Check that before you start any of these.`,
    ].filter((line) => line !== false);
    const notes = restored.flatMap((each) => (each.notes === "" ? [] : `${each.vm}:\n${each.notes}`));
    return {
      json: {
        configuration: { added, kept },
        restored: namesOf(restored),
        present: namesOf(present),
        pending: namesOf(pending),
        wereRunning: namesOf(ran),
        unasked,
        ...(rulesFailure === null ? {} : { rules: failureJson(rulesFailure) }),
        ...failuresJson("vm", failed, untried),
      },
      text: `${lines.join("\n")}\n${notes.join("")}${failuresText("restored", failed, untried)}`,
      ...(rulesFailure === null ? {} : { exit: EXIT_CODES.error }),
      ...failuresExit(failed, added.length > 0 || restored.length > 0),
    };
  });
}

/** The hosts report their VMs only once the section `machines` is there, so that cannot be checked beforehand. */
function afterAdding(added: readonly string[], thrown: unknown): never {
  const error = asFailure(thrown);
  if (added.length === 0) throw error;
  const message = `${error.message} This was added to the configuration, and stays: ${added.join(", ")}.`;
  throw new QuorateError(codeAfterChanges(error), message, error.hint);
}

function namesOf(vms: readonly { vm: string }[]): string[] {
  return vms.map(({ vm }) => vm);
}

/**
 * Throws QuorateError UNSAFE if a host is not a member. No gate covers an instance that Quorate did not start, so only
 * its host can confirm that there is none.
 */
async function refuseAbsentHosts(
  bus: Bus,
  { nodes }: ClusterConfig,
  typed: readonly string[],
): Promise<void> {
  const { quorum } = await bus.request("quorum-evaluator", "status", bus.nodeId, {}, ASK_LIMIT_MS);
  const absent = nodes.flatMap(({ id }) => (quorum.view.members.some(({ node }) => node === id) ? [] : id));
  if (absent.length === 0) return;
  throw new QuorateError(
    "UNSAFE",
    `Node ${absent.join(", node ")} is not a member, and may still run VMs of this backup. Nothing was changed.`,
    `Bring it back and repeat the command. If you know that it runs none of them: quorate restore ${typed.map(quotedForShell).join(" ")} --force`,
  );
}

/**
 * Waits until every host in the view has reported its VMs, so that a VM that is running is not restored a second time.
 */
async function untilReady(bus: Bus): Promise<{ managed: ReadonlySet<string>; hosts: NodeId[] }> {
  let silent: NodeId[] = [];
  const check = async () => {
    const { quorum } = await bus.request("quorum-evaluator", "status", bus.nodeId, {}, ASK_LIMIT_MS);
    if (quorum.quorate === "no")
      throw new QuorateError(
        "NOT_QUORATE",
        "This node has no quorum, so no VM was restored.",
        "See: quorate status",
      );
    const hosts = quorum.view.members.flatMap(({ node }) => (node === quorum.witness ? [] : [node]));
    const known = await fetchVmKnowledge(bus, bus.nodeId).catch(nullIfExpected);
    silent = hosts.filter((host) => known?.own.reports.some(({ node }) => node === host) !== true);
    if (known?.own.recorded === undefined || known.master === null || silent.length > 0) return null;
    return { managed: new Set(namesOf(vmLines(known.own, known.master))), hosts };
  };
  const ready = await poll(check, { everyMs: READY_POLL_MS, limitMs: READY_LIMIT_MS });
  if (ready !== null) return ready;
  throw new QuorateError(
    "UNSAFE",
    silent.length > 0
      ? `No VM was restored: node ${silent.join(", node ")} has not reported which VMs run there.`
      : "No VM was restored: the cluster has no VM records until every host has answered the master.",
    "See that all hosts run, with libvirt and this version (quorate check). Then repeat the command.",
  );
}

function hostWithDisks(
  { nodes }: ClusterConfig,
  { vm, disksOn = "" }: SavedVm,
  fallback: NodeId | null,
): NodeId {
  const node = nodes.find(({ addresses }) => addresses.includes(disksOn))?.id ?? fallback;
  if (node !== null) return node;
  const message = `${vm} has its disks on ${disksOn}, which is not a host of this cluster.`;
  throw new QuorateError(
    "NODE_UNKNOWN",
    message,
    "Copy them to a host, and repeat the command with --node NODE.",
  );
}

/** In the result, `pending` means that the VM's host has not confirmed the definition yet. */
async function restoreVm(
  bus: Bus,
  { vm, xml, prio, move, relocateAfterMs, firmware }: SavedVm,
  node: NodeId,
): Promise<{ pending: boolean; notes: string }> {
  const body = {
    xml,
    prio,
    wanted: "stopped" as const,
    node,
    restored: { move, relocateAfterMs },
    firmware,
    by: issuer(),
  };
  return await repeatIfUnanswered(async (isRepeated) => {
    try {
      const answer = await bus.request(
        "failover-actuator",
        "machine-define",
        bus.nodeId,
        body,
        COMMAND_LIMIT_MS,
      );
      return { pending: answer.recorded?.isDone === false, notes: notesText(answer) };
    } catch (error) {
      // The node refuses to restore a VM twice, so the list shows whether the first request has restored it.
      if (!isRepeated) throw error;
      const { own, master } = await fetchVmKnowledge(bus, bus.nodeId, { vms: [vm] });
      const line = vmLines(own, master).find((each) => each.vm === vm);
      if (line === undefined) throw error;
      return { pending: line.pending === true, notes: "" };
    }
  });
}
