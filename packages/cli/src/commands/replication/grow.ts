/** `quorate vm grow`. Repeating it completes an interrupted one. */
import { sizeText } from "@quorate/queries";
import { issuer } from "@quorate/runtime";
import { REPLICATION_LIMIT_MS } from "@quorate/contracts";
import type { CommandResult } from "../../output.ts";
import { lineOf } from "../vm/vms.ts";
import { type Dialogue, fetchLines, linesText } from "./dialogue.ts";

export async function growDisk(
  dialogue: Dialogue,
  name: string,
  target: string,
  sizeBytes: number,
): Promise<CommandResult> {
  const { bus, nodeId } = dialogue;
  const { vm } = lineOf(await fetchLines(dialogue, [name]), name);
  const request = (isDryRun: boolean) =>
    bus.request(
      "failover-actuator",
      "machine-grow",
      nodeId,
      { vm, target, sizeBytes, isDryRun, by: issuer() },
      REPLICATION_LIMIT_MS,
    );
  const shown = await request(true);
  const disk = `The disk ${target} of ${vm}`;
  const changed = shown.toBytes > shown.fromBytes;
  if (changed)
    await dialogue.confirm(vm, [
      `${disk} will grow from ${sizeText(shown.fromBytes)} to ${sizeText(shown.toBytes)}. That cannot be undone.`,
      `  Each copy needs ${sizeText(shown.addedBytes)} more.`,
      ...(shown.needsResync
        ? [`  The new space is copied to the other host. Until then, ${vm} cannot fail over.`]
        : []),
    ]);
  const { toBytes } = changed ? await request(false) : shown;
  const text = changed
    ? `${disk} has ${sizeText(toBytes)} now. Grow its partitions and file systems in the guest.`
    : `${disk} has ${sizeText(toBytes)} already, and is never made smaller. Nothing was changed.`;
  return { json: { vm, disk: target, sizeBytes: toBytes, changed }, text: linesText([text]) };
}
