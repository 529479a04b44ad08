import { setTimeout as delay } from "node:timers/promises";
import { type DesiredVm, type NodeId, QuorateError, type VmId } from "@quorate/contracts";
import { desiredOf, isDone, withDesired, type StoredRecord } from "@quorate/core-vm";
import type { DesiredWrite } from "../inventory/cluster-records.ts";
import { commandReason } from "../inventory/command-reason.ts";
import type { VmComponents } from "../components.ts";

/** How long a command is retried after conflicts with other commands. */
const CONFLICT_LIMIT_MS = 5000;
/** How long a command waits for the VM's host to confirm it. */
const CONFIRM_LIMIT_MS = 3000;
const CONFIRM_POLL_MS = 20;

/** What is known about a VM name when a command is evaluated. */
export interface VmBasis {
  /** The newest record on a host's disk. */
  readonly stored: StoredRecord | undefined;
  readonly desired: DesiredVm | undefined;
  /** The host's record with the desired state applied. */
  readonly current: StoredRecord | undefined;
}

export function basisOf(
  { inventory, records }: VmComponents,
  vm: VmId,
  replica: readonly StoredRecord[],
): VmBasis {
  const stored = inventory.ofVm(vm, "saved", replica);
  const desired = desiredOf(records.desired, vm);
  return { stored, desired, current: desired === undefined ? stored : withDesired(stored, desired) };
}

/** Fetches the replica, which is large, only if some host has not reported to this process. */
export async function replicaIfNeeded({ vmLoop, replicas }: VmComponents): Promise<readonly StoredRecord[]> {
  const { nodes, reports } = vmLoop.cluster;
  return nodes.every((node) => reports[node] !== undefined) ? [] : ((await replicas.records()) ?? []);
}

/** Throws QuorateError unless the cluster's records are in use, for commands that cannot work without them. */
export function requireRecords(isInUse: boolean): void {
  if (isInUse) return;
  throw new QuorateError(
    "UNSAFE",
    "This command needs the cluster's VM records, which are switched on once all hosts run this version. Nothing was changed.",
    "Start all hosts and upgrade them: quorate upgrade",
  );
}

export function isInView({ vmLoop }: VmComponents, node: NodeId): boolean {
  return vmLoop.cluster.members?.includes(node) !== false;
}

/**
 * Commits the entries that `decide` computes from the current records, and calls it again after a conflict. When this
 * resolves, a quorum has stored the entries. Throws QuorateError.
 */
export async function recordCommand(
  components: VmComponents,
  kind: "command" | "definition",
  decide: () => Promise<readonly [DesiredWrite, ...DesiredWrite[]]>,
): Promise<readonly [DesiredVm, ...DesiredVm[]]> {
  const endMs = performance.now() + CONFLICT_LIMIT_MS;
  do {
    const { basis } = components.records;
    const changes = await decide();
    if (await components.records.commit(basis, changes, kind)) {
      const [first, ...others] = changes;
      const entries = [first.desired, ...others.map(({ desired }) => desired)] as const;
      // A host that is in the view logs the command itself, when it reads the entry.
      for (const each of entries)
        if (!isInView(components, each.node)) components.logReason(commandReason(each));
      return entries;
    }
    await delay(Math.random() * CONFIRM_POLL_MS);
  } while (performance.now() < endMs);
  throw new QuorateError(
    "MACHINE_BUSY",
    "Other commands for VMs kept coming first. Nothing was changed.",
    "Try again.",
  );
}

/**
 * Waits until the VM's host has stored the command. It gives up after a timeout, or if that host is not in the view.
 */
export async function confirmation(
  components: VmComponents,
  desired: DesiredVm,
): Promise<{ node: NodeId; isDone: boolean }> {
  const endMs = performance.now() + CONFIRM_LIMIT_MS;
  for (;;) {
    const stored = components.inventory.ofVm(desired.record.vm, "saved");
    const { node, record } = withDesired(stored, desired);
    if (isDone(stored, desired)) return { node, isDone: true };
    // The master gives a VM that should run to another host, which then confirms it.
    const mayGoElsewhere =
      record.wanted === "running" && record.storage === "shared" && record.released !== null;
    if (performance.now() >= endMs || !(isInView(components, node) || mayGoElsewhere))
      return { node, isDone: false };
    await delay(CONFIRM_POLL_MS);
  }
}
