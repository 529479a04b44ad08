/** `quorate vm release`: hands VMs back to the libvirt of their hosts, with one request for each. */
import { QuorateError, someNames, stoppedAt } from "@quorate/contracts";
import { fetchVmKnowledge, linesOf, releasedOf, vmNamed } from "@quorate/queries";
import type { CommandResult } from "../../output.ts";
import type { Dialogue } from "../replication/dialogue.ts";
import { asFailure } from "./outcomes.ts";
import { requireNamesOrAll } from "./select-vms.ts";
import { sendCommand } from "./send-command.ts";

export async function releaseVms(
  dialogue: Dialogue,
  names: readonly string[],
  { all = false, undo = false }: { all?: boolean; undo?: boolean },
): Promise<CommandResult> {
  requireNamesOrAll(undo ? "release --undo" : "release", names, all);
  const vms = await choose(dialogue, all ? "all" : names, undo);
  if (vms.length === 0)
    dialogue.print([undo ? "No released VM still has its process." : "Quorate manages no VM."]);
  await confirm(dialogue, vms, undo);
  const machines = [];
  for (const vm of vms) {
    const answer = await sendCommand(dialogue.bus, { kind: "release", vm, undo }).catch(asFailure);
    if (answer instanceof QuorateError) throw vms.length === 1 ? answer : stoppedAt(answer, vms, vm);
    dialogue.print(answer.outcome);
    const { isChanged, found } = answer.released ?? {};
    const needs = found && { running: found.isRunning, dependsOn: found.dependsOn, volumes: found.volumes };
    machines.push({ vm, node: answer.machines[0]?.node, ...needs, changed: isChanged });
  }
  return { json: { machines }, text: "" };
}

async function choose(
  { bus, nodeId }: Dialogue,
  names: readonly string[] | "all",
  undo: boolean,
): Promise<string[]> {
  const known = await fetchVmKnowledge(bus, nodeId);
  const managed = linesOf(known).map(({ vm }) => vm);
  const released = releasedOf(known.master ?? known.own);
  if (names === "all") return undo ? released.flatMap(({ vm, isRunning }) => (isRunning ? vm : [])) : managed;
  const candidates = [...new Set([...managed, ...released.map(({ vm }) => vm)])];
  return [...new Set(names.map((name) => vmNamed(candidates, name)))];
}

/** Every VM is checked before any is changed. */
async function confirm(dialogue: Dialogue, vms: readonly string[], undo: boolean): Promise<void> {
  const plans = [];
  for (const vm of vms) {
    const plan = await sendCommand(dialogue.bus, { kind: "release", vm, undo }, { isDryRun: true });
    if (plan.effects.length > 0) plans.push({ vm, ...plan });
  }
  if (plans.length === 0) return;
  const lines = [...plans.flatMap(({ effects }) => effects), ...new Set(plans.flatMap(({ notes }) => notes))];
  await dialogue.confirm(someNames(plans.map(({ vm }) => vm)), lines);
}
