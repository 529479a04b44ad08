/** Handles `vm grow`. Each of its steps can be repeated, so the same command completes an interrupted one. */
import { issuedBy, type Issuer, QuorateError, type ReceivedReason, type VmId } from "@quorate/contracts";
import { growableDisk, type HostReports, planGrowth, requireTwoCurrentCopies } from "@quorate/core-vm";
import type { Bus } from "@quorate/runtime";
import { SURVEY_TIMEOUT_MS } from "./new-copy.ts";
import { changeReplication, type SubjectDeps, subjectOf } from "./subject.ts";

const SERVICE = "failover-actuator";

export type GrowDeps = SubjectDeps & {
  readonly vmLoop: { readonly cluster: HostReports };
  logReason(reason: ReceivedReason): void;
};

interface GrowRequest {
  readonly vm: VmId;
  readonly target: string;
  readonly sizeBytes: number;
  readonly isDryRun: boolean;
  readonly by?: Issuer | undefined;
}

export async function grow(bus: Bus, deps: GrowDeps, request: GrowRequest) {
  const { vm, target, sizeBytes: guestBytes, isDryRun, by } = request;
  const subject = await subjectOf(deps, vm);
  const { node, known } = subject;
  const { cluster } = deps.vmLoop;
  const disk = growableDisk(cluster, subject, target);
  const { record, own, volume } = disk;
  const { uuid } = known.parsed;
  const question = { uuid, target, path: own.paths[volume] ?? "", guestBytes };
  const { isRaw, seenBytes, neededBytes } = await bus.request(
    SERVICE,
    "replication-growth",
    node,
    question,
    SURVEY_TIMEOUT_MS,
  );
  if (guestBytes <= seenBytes)
    return { fromBytes: seenBytes, toBytes: seenBytes, addedBytes: 0, needsResync: false };
  requireTwoCurrentCopies(cluster, vm, record);
  const rooms = await Promise.all(
    record.copies.map(async (copy) => {
      const path = copy.paths[volume] ?? "";
      return {
        node: copy.node,
        path,
        ...(await bus.request(SERVICE, "replication-room", copy.node, { path }, SURVEY_TIMEOUT_MS)),
      };
    }),
  );
  const { next, sizeBytes, toBytes, addedBytes, needsResync } = planGrowth(disk, rooms, {
    isRaw,
    guestBytes,
    neededBytes,
  });
  const answer = { fromBytes: seenBytes, toBytes, addedBytes, needsResync };
  if (isDryRun) return answer;
  // The record comes first, so that a copy that is rebuilt later is never too small.
  if (next !== null) await changeReplication(deps, vm, next);
  const extension = { replication: record.id, volume, sizeBytes };
  const guest = { uuid, target, sizeBytes: toBytes, needsResync };
  try {
    for (const other of record.copies.filter((copy) => copy !== own))
      await bus.request(SERVICE, "replication-extend", other.node, extension, SURVEY_TIMEOUT_MS);
    await bus.request(SERVICE, "replication-extend", node, { ...extension, guest }, SURVEY_TIMEOUT_MS);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    const stays = `The new size of ${target} is recorded, and its files may have grown, but the guest may not see it yet.`;
    throw new QuorateError(error.code, `${error.message} ${stays}`, `${error.hint} Then repeat the command.`);
  }
  const message = `The disk ${target} of ${vm} was grown from ${seenBytes} to ${toBytes} bytes.`;
  deps.logReason(issuedBy({ code: "DISK_GROWN", message, facts: { vm, target } }, by));
  return answer;
}
