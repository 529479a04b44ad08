import { setTimeout as delay } from "node:timers/promises";
import {
  type DesiredVm,
  type NodeId,
  NOTHING_CHANGED,
  QuorateError,
  type ReceivedReason,
  type VmId,
} from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import {
  type ClusterReader,
  basisIn,
  isInView,
  needsReplica,
  refuseUnlessStoppedWhileHeld,
  type VmBasis,
  type Inventory,
  isDone,
  withDesired,
  type StoredRecord,
  refuseHeld,
} from "@quorate/core-vm";
import type { ClusterRecords, DesiredWrite } from "../inventory/cluster-records.ts";
import { commandReason } from "../inventory/command-reason.ts";
import type { Replicas } from "../inventory/replicas.ts";

/** How long a command is retried after conflicts with other commands. */
const CONFLICT_LIMIT_MS = 5000;
/** A slow attempt must not use up that time alone. */
const MIN_ATTEMPTS = 3;
/** How long a command waits for the VM's host to confirm it. */
const CONFIRM_LIMIT_MS = 3000;
const CONFIRM_POLL_MS = 20;

export interface BasisDeps {
  readonly inventory: Pick<Inventory, "ofVm">;
  readonly records: Pick<ClusterRecords, "desired">;
}

export interface ReplicaDeps {
  readonly vmLoop: { readonly cluster: Pick<ClusterReader, "nodes" | "reports"> };
  readonly replicas: Pick<Replicas, "records">;
}

export interface ViewDeps {
  readonly vmLoop: { readonly cluster: Pick<ClusterReader, "members"> };
}

export interface CommitDeps extends ViewDeps {
  readonly records: Pick<ClusterRecords, "basis" | "commit">;
  readonly logReason: (reason: ReceivedReason) => void;
}

export type ConfirmationDeps = ViewDeps & Pick<BasisDeps, "inventory">;

export function basisOf(
  { inventory, records }: BasisDeps,
  vm: VmId,
  replica: readonly StoredRecord[],
): VmBasis {
  return basisIn(
    { desired: records.desired, storedOf: (name) => inventory.ofVm(name, "saved", replica) },
    vm,
  );
}

export async function replicaIfNeeded({ vmLoop, replicas }: ReplicaDeps): Promise<readonly StoredRecord[]> {
  return needsReplica(vmLoop.cluster) ? ((await replicas.records()) ?? []) : [];
}

/**
 * Commits the entries that `decide` computes from the current records, and calls it again after a conflict. When this
 * resolves, a quorum has stored the entries. Throws QuorateError.
 */
export async function recordCommand(
  deps: CommitDeps,
  kind: "command" | "definition",
  decide: () => Promise<readonly [DesiredWrite, ...DesiredWrite[]]>,
): Promise<readonly [DesiredVm, ...DesiredVm[]]> {
  const [first, ...others] = await recordWrites(deps, kind, decide);
  return [first.desired, ...others.map(({ desired }) => desired)];
}

/** Like `recordCommand`, but `decide` may find nothing to write. Returns the writes that were committed. */
export async function recordWrites<Writes extends readonly DesiredWrite[]>(
  deps: CommitDeps,
  kind: "command" | "definition",
  decide: () => Promise<Writes>,
): Promise<Writes> {
  const endMs = performance.now() + CONFLICT_LIMIT_MS;
  for (let attempts = 0; attempts < MIN_ATTEMPTS || performance.now() < endMs; attempts += 1) {
    const { basis } = deps.records;
    const writes = await decide();
    // Checked here, so that no kind of command can start, forget or rename a VM whose disks are held.
    for (const { desired } of writes) refuseUnlessStoppedWhileHeld(desired);
    for (const { desired, replication } of writes) if (replication !== undefined) refuseHeld(desired.record);
    if (writes.length === 0 || (await deps.records.commit(basis, writes, kind))) {
      // A host that is in the view logs the command itself, when it reads the entry.
      for (const { desired } of writes)
        if (!isInView(deps.vmLoop.cluster, desired.node)) deps.logReason(commandReason(desired));
      return writes;
    }
    await delay(Math.random() * CONFIRM_POLL_MS);
  }
  throw new QuorateError(
    "MACHINE_BUSY",
    `Other commands for VMs kept coming first. ${NOTHING_CHANGED}`,
    "Try again.",
  );
}

/**
 * Waits until the VM's host has stored the command. It gives up after a timeout, or if that host is not in the view.
 */
export async function confirmation(
  deps: ConfirmationDeps,
  desired: DesiredVm,
): Promise<{ node: NodeId; isDone: boolean }> {
  const storedNow = () => deps.inventory.ofVm(desired.record.vm, "saved");
  const isSettled = () => {
    const stored = storedNow();
    const { node, record } = withDesired(stored, desired);
    // The master gives a VM that should run to another host, which then confirms it.
    const mayGoElsewhere =
      record.wanted === "running" && record.storage === "shared" && record.released !== null;
    return isDone(stored, desired) || !(isInView(deps.vmLoop.cluster, node) || mayGoElsewhere);
  };
  await poll(isSettled, { everyMs: CONFIRM_POLL_MS, limitMs: CONFIRM_LIMIT_MS });
  const stored = storedNow();
  return { node: withDesired(stored, desired).node, isDone: isDone(stored, desired) };
}
