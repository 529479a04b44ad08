/** `quorate vm use-copy`, the administrator's decision for a copy that is not known to be current. */
import { quotedForShell, REPLICATION_LIMIT_MS } from "@quorate/contracts";
import { issuer } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { lineOf, nodeNamed } from "../vm/vms.ts";
import { type Dialogue, fetchLines, linesText } from "./dialogue.ts";

export async function useCopy(dialogue: Dialogue, name: string, host: string): Promise<CommandResult> {
  const { bus, nodeId } = dialogue;
  const { vm, wanted } = lineOf(await fetchLines(dialogue, [name]), name);
  const node = await nodeNamed(bus, nodeId, host);
  const request = (isDryRun: boolean) =>
    bus.request(
      "failover-actuator",
      "machine-use-copy",
      nodeId,
      { vm, node, isDryRun, by: issuer() },
      REPLICATION_LIMIT_MS,
    );
  const shown = await request(true);
  await dialogue.confirm(vm, [
    `${vm} will use its copy on node ${node}, which is not known to be current:`,
    `  ${shown.risk}`,
  ]);
  const { risk } = await request(false);
  const next =
    wanted === "running"
      ? `To follow its start: quorate vm show ${quotedForShell(vm)}`
      : `To start it: quorate vm start ${quotedForShell(vm)}`;
  return {
    json: { vm, node, risk },
    text: linesText([`${vm} now has the data of its copy on node ${node}. ${next}`]),
  };
}
