/** `quorate vm release`: hands VMs back to the libvirt of their hosts. Repeating it completes an interrupted one. */
import {
  isOutcomeUnknown,
  type NodeId,
  QuorateError,
  quotedForShell,
  stoppedAt,
  someNames,
} from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { fetchVmKnowledge, linesOf, type NodeDirs, releasedOf, type VmLine, vmNamed } from "@quorate/queries";
import { issuer } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { type Dialogue, fetchLines, lineIn, REPLICATION_LIMIT_MS } from "../replication/dialogue.ts";
import { copyLines, requestEnding } from "../replication/unreplicate.ts";
import { awayHosts } from "./away-hosts.ts";
import { asFailure } from "./outcomes.ts";
import { protectVms } from "./protection.ts";
import { dependencyNotes } from "./release-notes.ts";
import { requireNamesOrAll } from "./select-vms.ts";

const MASTER_WAIT = { everyMs: 100, limitMs: 5000 };

export type ReleaseOptions = NodeDirs & { all?: boolean; undo?: boolean };

interface Chosen {
  readonly vm: string;
  readonly node: NodeId;
  /** It is missing if the VM is released. */
  readonly line?: VmLine;
}

export async function releaseVms(
  dialogue: Dialogue,
  names: readonly string[],
  options: ReleaseOptions,
): Promise<CommandResult> {
  const { all = false, undo = false } = options;
  requireNamesOrAll(undo ? "release --undo" : "release", names, all);
  const chosen = await choose(dialogue, names, options);
  await requireHosts(dialogue, chosen, undo);
  if (chosen.length === 0)
    dialogue.print([undo ? "No released VM still has its process." : "Quorate manages no VM."]);
  if (!undo)
    await confirm(
      dialogue,
      chosen.filter(({ line }) => line !== undefined),
    );
  const machines = [];
  for (const each of chosen) {
    const result = await (undo ? takeBack : release)(dialogue, options, each).catch(asFailure);
    if (result instanceof QuorateError)
      throw chosen.length === 1
        ? result
        : stoppedAt(
            result,
            chosen.map(({ vm }) => vm),
            each.vm,
          );
    machines.push({ vm: each.vm, node: each.node, ...result });
  }
  return { json: { machines }, text: "" };
}

async function choose(
  { bus, nodeId }: Dialogue,
  names: readonly string[],
  { all, undo }: ReleaseOptions,
): Promise<Chosen[]> {
  const known = await fetchVmKnowledge(bus, nodeId);
  const managed = linesOf(known).map((line) => ({ vm: line.vm, node: line.keeper, line }));
  const released = releasedOf(known.master ?? known.own);
  if (all === true) return undo === true ? released.filter(({ isRunning }) => isRunning) : managed;
  const byName = new Map<string, Chosen>([...managed, ...released].map((each) => [each.vm, each]));
  return [
    ...new Set(
      names.flatMap((name) => byName.get(name) ?? byName.get(vmNamed([...byName.keys()], name)) ?? []),
    ),
  ];
}

/** A request to a host that has just died would wait for its whole timeout. */
async function requireHosts({ bus, nodeId }: Dialogue, chosen: readonly Chosen[], isUndo: boolean) {
  const needsAll = !isUndo && chosen.some(({ line }) => line?.wanted === "running" && !line.unprotected);
  for (const node of (await awayHosts(bus, nodeId)) ?? []) {
    const own = chosen.find((each) => each.node === node);
    if (own === undefined && !needsAll) continue;
    const why = own === undefined ? "releasing a running VM needs all hosts" : `${own.vm} is there`;
    const message = `Node ${node} is away, and ${why}. Nothing was changed.`;
    throw new QuorateError("MACHINE_BUSY", message, "Bring it back first. See: quorate status");
  }
}

/** Every VM is checked before any is changed. */
async function confirm(dialogue: Dialogue, chosen: readonly Chosen[]): Promise<void> {
  if (chosen.length === 0) return;
  const lines = [];
  for (const each of chosen) {
    const { vm, node, line } = each;
    const found = await request(dialogue, each, "check");
    lines.push(
      `${vm} ${found.isRunning ? "keeps running" : "stays off"} on node ${node}, as a plain libvirt domain without failover.`,
      ...(line?.replication === undefined ? [] : copyLines(await requestEnding(dialogue, vm, true))),
      ...dependencyNotes(vm, found).map((note) => `  ${note}`),
    );
  }
  if (chosen.some(({ line }) => line?.wanted === "running"))
    lines.push(
      "Until a running VM has been off once, do not save its memory, and take no snapshot after removing Quorate.",
    );
  await dialogue.confirm(someNames(chosen.map(({ vm }) => vm)), lines);
}

async function release(dialogue: Dialogue, paths: NodeDirs, chosen: Chosen): Promise<object> {
  const { vm, node, line } = chosen;
  const isProtected = line?.wanted === "running" && !line.unprotected;
  if (isProtected) await protectVms(paths, [vm], { isWanted: false });
  const found = await request(dialogue, chosen, "release").catch(async (error: unknown) => {
    if (isProtected && !isOutcomeUnknown(error))
      await protectVms(paths, [vm], { isWanted: true }).catch(asFailure);
    throw error;
  });
  const name = quotedForShell(vm);
  dialogue.print(
    line === undefined
      ? [
          `${vm} is released already, on node ${node}.`,
          ...dependencyNotes(vm, found).map((note) => `  ${note}`),
        ]
      : [
          `${vm} is released. To start it with its host, run on node ${node}: virsh autostart ${name}`,
          ...(line.rules === undefined
            ? []
            : [`  To remove its rules from the configuration: quorate vm forget ${name}`]),
        ],
  );
  const { isRunning, dependsOn, volumes } = found;
  return { running: isRunning, dependsOn, volumes, changed: line !== undefined };
}

async function takeBack(dialogue: Dialogue, paths: NodeDirs, chosen: Chosen): Promise<object> {
  const { vm, line } = chosen;
  if (line === undefined) await request(dialogue, chosen, "undo");
  // The master may learn of the change a moment after the VM's host.
  await poll(async () => lineIn(await fetchLines(dialogue, [vm]), vm) !== undefined, MASTER_WAIT);
  if (line?.unprotected !== false) await protectVms(paths, [vm], { isWanted: true });
  dialogue.print([`Quorate manages ${vm} ${line === undefined ? "again" : "already"}.`]);
  return { changed: line?.unprotected !== false };
}

function request({ bus }: Dialogue, { vm, node }: Chosen, action: "check" | "release" | "undo") {
  return bus.request(
    "failover-actuator",
    "machine-release",
    node,
    { vm, action, by: issuer() },
    REPLICATION_LIMIT_MS,
  );
}
