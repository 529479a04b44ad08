/** The decision of `vm use-copy`. A refusal is thrown as QuorateError. */
import {
  type CopyReport,
  type DiskCopy,
  type NodeId,
  QuorateError,
  type Replication,
  type VmId,
} from "@quorate/contracts";
import { copyOn, otherCopy, withChosenCopy } from "../records.ts";
import { type HostReports, reportOfCopy, usableCopies } from "../reported-copies.ts";
import { seeVm } from "./subject.ts";

/** Returns the record in which the copy on `node` is set up anew as `newId`, and in sentences what that may lose. */
export function chooseCopy(
  hosts: HostReports,
  record: Replication | undefined,
  { vm, node, newId }: { vm: VmId; node: NodeId; newId: string },
): { next: Replication; risk: string } {
  const chosen = record === undefined ? undefined : copyOn(record, node);
  if (record === undefined || chosen === undefined)
    throw new QuorateError("USAGE", `Node ${node} has no copy of the disks of ${vm}.`, seeVm(vm));
  const refuse = (why: string) => new QuorateError("UNSAFE", `${why} Nothing was changed.`, seeVm(vm));
  const [usable] = usableCopies(hosts, record);
  if (usable !== undefined)
    throw refuse(`The copy of ${vm} on node ${usable.node} is current, so nothing need be lost.`);
  const report = reportOfCopy(hosts, chosen);
  if (report === undefined) throw refuse(`Node ${node} does not report its copy of ${vm}.`);
  if (chosen.stage !== "created")
    throw refuse(`The copy of ${vm} on node ${node} has never received any data.`);
  const other = otherCopy(record, chosen);
  const spared =
    other === undefined
      ? ""
      : ` The files of the other copy stay on node ${other.node}: ${other.paths.join(", ")}.`;
  return { next: withChosenCopy(record, chosen, newId), risk: lossOf(chosen, report, other) + spared };
}

function lossOf({ isCurrent }: DiskCopy, { state }: CopyReport, other: DiskCopy | undefined): string {
  if (state !== "unverified" && state !== "outdated")
    return "This copy may be a mix of old and new blocks, or damaged. The guest's file systems may be unusable.";
  if (isCurrent && state === "unverified")
    return "This copy was current when a quorum last stored that. If its disk or the link failed before its host did, every write since then is lost. If both hosts lost power, it may lack the last writes, even those that the guest had flushed.";
  const where = other === undefined ? "" : ` on node ${other.node}`;
  return `This copy is out of date. Every write that the guest has made${where} since it fell behind is lost.`;
}
