/** Handles `vm use-copy`, an operator's decision for a copy that is not known to be current. */
import {
  type CopyReport,
  type DiskCopy,
  issuedBy,
  type Issuer,
  type NodeId,
  QuorateError,
  quotedForShell,
  type VmId,
} from "@quorate/contracts";
import { copyOn, otherCopy, withChosenCopy } from "@quorate/core-vm";
import type { VmComponents } from "../components.ts";
import { reportOfCopy } from "./describe-replications.ts";
import { randomId } from "./new-copy.ts";
import { changeReplication, subjectOf } from "./subject.ts";

export async function useCopy(
  components: VmComponents,
  { vm, node, isDryRun, by }: { vm: VmId; node: NodeId; isDryRun: boolean; by?: Issuer | undefined },
) {
  const { replication } = await subjectOf(components, vm);
  const hint = `See: quorate vm show ${quotedForShell(vm)}`;
  const chosen = replication === undefined ? undefined : copyOn(replication, node);
  if (replication === undefined || chosen === undefined)
    throw new QuorateError("USAGE", `Node ${node} has no copy of the disks of ${vm}.`, hint);
  const refuse = (why: string) => new QuorateError("UNSAFE", `${why} Nothing was changed.`, hint);
  const usable = replication.copies.find((copy) => reportOfCopy(components, copy)?.isUsable === true);
  if (usable !== undefined)
    throw refuse(`The copy of ${vm} on node ${usable.node} is current, so nothing need be lost.`);
  const report = reportOfCopy(components, chosen);
  if (report === undefined) throw refuse(`Node ${node} does not report its copy of ${vm}.`);
  if (chosen.stage !== "created")
    throw refuse(`The copy of ${vm} on node ${node} has never received any data.`);
  const other = otherCopy(replication, chosen);
  const risk = `${lossOf(chosen, report, other)}${other === undefined ? "" : ` The files of the other copy stay on node ${other.node}: ${other.paths.join(", ")}.`}`;
  if (isDryRun) return { risk };
  await changeReplication(components, vm, withChosenCopy(replication, chosen, randomId()));
  const message = `An operator chose the copy of ${vm} on node ${node}. ${risk}`;
  components.logReason(issuedBy({ code: "COPY_CHOSEN", message, facts: { vm, node } }, by));
  return { risk };
}

function lossOf({ isCurrent }: DiskCopy, { state }: CopyReport, other: DiskCopy | undefined): string {
  if (state !== "unverified" && state !== "outdated")
    return "This copy may be a mix of old and new blocks, or damaged. The guest's file systems may be unusable.";
  if (isCurrent && state === "unverified")
    return "This copy was current when a quorum last stored that. If its disk or the link failed before its host did, every write since then is lost. If both hosts lost power, it may lack the last writes, even those that the guest had flushed.";
  const where = other === undefined ? "" : ` on node ${other.node}`;
  return `This copy is out of date. Every write that the guest has made${where} since it fell behind is lost.`;
}
