/** Turns what a host knows about the managed VMs into the start guard's list. */
import {
  type DiskKeys,
  type GuardedVm,
  type HostNames,
  isLeftUnprotected,
  type NodeId,
  quotedForShell,
  replicatedStorage,
  type Replication,
  runningDefinition,
} from "@quorate/contracts";
import type { ClusterVms, StoredRecord } from "./cluster/cluster-vms.ts";
import { isGivenUp, runsHandedBack } from "./placement.ts";

/** What the guard needs of a definition. */
export interface GuardIdentity {
  readonly uuid: string;
  readonly diskKeys: DiskKeys;
  readonly userKey: string;
}

interface Hosts extends Pick<ClusterVms, "reports"> {
  readonly nodes: readonly NodeId[];
  readonly members: readonly NodeId[] | undefined;
}

export interface GuardView {
  readonly node: NodeId;
  readonly hosts: HostNames;
  readonly followsTools?: boolean | undefined;
  /** Returns undefined while this host lacks the definition. */
  identityOf(digest: string): GuardIdentity | undefined;
  copyKeysOf(paths: readonly string[]): string[];
  readonly replications: Iterable<Replication>;
  /** The entries on disk, which stand in for definitions that this process has not read yet. */
  readonly before: ReadonlyMap<string, GuardedVm>;
  /** All records, while some may be missing. The entry of any other VM then stays. */
  readonly partialInventory?: readonly StoredRecord[] | undefined;
}

/** A forgotten VM still writes to its disks while it shuts down. */
export function guardedRecords(
  all: readonly StoredRecord[],
  { nodes, members, reports }: Hosts,
): StoredRecord[] {
  return all.filter(({ node, record }) => {
    if (record.wanted !== "undefined") return true;
    if (runsHandedBack(record)) return nodes.includes(node);
    if (isGivenUp(record) || members?.includes(node) !== true) return false;
    return reports[node]?.copies.some(({ vm, placement }) => vm === record.vm && placement !== null) === true;
  });
}

/** Until then, a VM that is missing from the inventory may only be unknown to this process. */
export function hasAllReports({ members, reports }: Hosts): boolean {
  return members?.every((node) => node in reports) === true;
}

export function digestsOf({ record }: StoredRecord): string[] {
  return [...new Set([record.definition, runningDefinition(record)])];
}

/** The list, sorted by name. */
export function guardEntries(guarded: readonly StoredRecord[], view: GuardView): GuardedVm[] {
  const known = view.partialInventory && new Set(view.partialInventory.map(({ record }) => record.vm));
  const kept = [...view.before.values()].filter(({ name }) => known?.has(name) === false);
  return [...entriesOf(guarded, view), ...kept].sort((left, right) => (left.name < right.name ? -1 : 1));
}

function entriesOf(vms: readonly StoredRecord[], view: GuardView): GuardedVm[] {
  const copies = new Map<string, string[]>();
  for (const { id, copies: all } of view.replications)
    copies.set(
      replicatedStorage(id),
      view.copyKeysOf(all.find(({ node }) => node === view.node)?.paths ?? []),
    );
  return vms.map((stored) => {
    const { vm: name, storages, unprotected, handedBack } = stored.record;
    const isHere = stored.node === view.node;
    const identities = digestsOf(stored).map((digest) => view.identityOf(digest));
    const before = identities.includes(undefined) ? view.before.get(name) : undefined;
    const diskKeys = [
      ...identities.flatMap((each) => each?.diskKeys.onAllHosts ?? []),
      ...identities.flatMap((each) => (isHere ? (each?.diskKeys.onItsHost ?? []) : [])),
      ...storages.flatMap((storage) => copies.get(storage) ?? []),
      ...identities.flatMap((each) => (view.followsTools === true && each ? each.userKey : [])),
      ...(before?.diskKeys ?? []),
    ];
    return {
      name,
      uuid: identities[0]?.uuid ?? before?.uuid ?? "",
      // No other host starts an unprotected VM, and its administrator may have stopped Quorate.
      isFree:
        isHere &&
        ((unprotected?.stage === "open" && isLeftUnprotected(stored.record)) || handedBack !== undefined),
      text: refusalText(stored, view),
      diskKeys: [...new Set(diskKeys)],
    };
  });
}

/** The list may be old when it is read, since the guard also works while Quorate is down. */
function refusalText({ node, record }: StoredRecord, { node: own, hosts }: GuardView): string {
  const { vm, wanted, released, storage } = record;
  const name = quotedForShell(vm);
  if (record.handedBack !== undefined)
    return `${vm} was released on ${hosts.of(node)}, and may still run there.`;
  const where = `Quorate manages ${vm}, and last had it on ${hosts.of(node)}.`;
  if (wanted === "undefined")
    return `${where} It was forgotten, but has not shut down yet. See: quorate vm list`;
  if (wanted === "stopped") return `${where} To start ${vm}: quorate vm start ${name}`;
  if (node === own || released !== null || storage === "local")
    return `${where} Quorate keeps ${vm} running by itself. See: quorate vm show ${name}`;
  return `${where} To run ${vm} here: quorate vm move ${name} ${hosts.argument(own)}`;
}
