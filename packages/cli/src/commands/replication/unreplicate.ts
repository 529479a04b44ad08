/** `quorate vm unreplicate`. Repeating it completes an interrupted one. */
import { type Answer, issuer } from "@quorate/runtime";
import { REPLICATION_LIMIT_MS } from "@quorate/contracts";
import { copyLines } from "@quorate/core-vm";
import type { CommandResult } from "../../output.ts";
import { type Dialogue, forEachVm } from "./dialogue.ts";

type Ending = Extract<Answer<"failover-actuator", "machine-unreplicate">, { ok: true }>;

export async function unreplicateVms(dialogue: Dialogue, names: readonly string[]): Promise<CommandResult> {
  const machines = await forEachVm(dialogue, names, async (vm) => {
    const shown = await requestEnding(dialogue, vm, true);
    if (!shown.isRepeated) await dialogue.confirm(vm, planLines(vm, shown));
    const { node, paths, dropped, isRepeated } = shown.isRepeated
      ? shown
      : await requestEnding(dialogue, vm, false);
    dialogue.print([
      isRepeated
        ? `${vm} is not replicated. Nothing was changed.`
        : `${vm} is no longer replicated. Its disks are on node ${node}: ${paths.join(", ")}`,
    ]);
    return { vm, node, paths, dropped, changed: !isRepeated };
  });
  return { json: { machines }, text: "" };
}

function requestEnding({ bus, nodeId }: Dialogue, vm: string, isDryRun: boolean): Promise<Ending> {
  const request = { vm, isDryRun, by: issuer() };
  return bus.request("failover-actuator", "machine-unreplicate", nodeId, request, REPLICATION_LIMIT_MS);
}

function planLines(vm: string, ending: Ending): string[] {
  return [
    `${vm} will no longer be replicated, so it cannot fail over:`,
    ...copyLines(ending),
    "  If it runs, it keeps running, and uses these disks directly from its next start.",
  ];
}
