/** Handles `vm use-copy`, an operator's decision for a copy that is not known to be current. */
import { issuedBy, type Issuer, type NodeId, type ReceivedReason, type VmId } from "@quorate/contracts";
import { chooseCopy, type HostReports } from "@quorate/core-vm";
import { randomId } from "./new-copy.ts";
import { changeReplication, type SubjectDeps, subjectOf } from "./subject.ts";

export type UseCopyDeps = SubjectDeps & {
  readonly vmLoop: { readonly cluster: HostReports };
  logReason(reason: ReceivedReason): void;
};

export async function useCopy(
  deps: UseCopyDeps,
  { vm, node, isDryRun, by }: { vm: VmId; node: NodeId; isDryRun: boolean; by?: Issuer | undefined },
) {
  const { replication } = await subjectOf(deps, vm);
  const { next, risk } = chooseCopy(deps.vmLoop.cluster, replication, { vm, node, newId: randomId() });
  if (isDryRun) return { risk };
  await changeReplication(deps, vm, next);
  const message = `An operator chose the copy of ${vm} on node ${node}. ${risk}`;
  deps.logReason(issuedBy({ code: "COPY_CHOSEN", message, facts: { vm, node } }, by));
  return { risk };
}
