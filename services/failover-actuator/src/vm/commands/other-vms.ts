/** Finds the few VMs with which a definition may clash, so that it need not be compared with all. */
import { type ImageUse, isConflict, isSameImage, type NodeId, type VmId } from "@quorate/contracts";
import {
  type Inventory,
  isGivenUp,
  shadowedRecords,
  type StoredRecord,
  type VmsLoop,
} from "@quorate/core-vm";
import { imageUsesOf, type VmDefinition, vmNumber } from "@quorate/host";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import type { Definitions } from "../inventory/definitions.ts";

/** Definitions are fetched a few at a time, because parsing blocks the event loop, which also renews the leases. */
const FETCH_CONCURRENCY = 8;
const ACCESSES: readonly ImageUse["access"][] = ["alone", "shareable", "backing"];

export interface OtherVmsDeps {
  readonly inventory: Pick<Inventory, "all" | "ofHosts">;
  readonly records: Pick<ClusterRecords, "desired">;
  readonly definitions: Pick<Definitions, "peek" | "get">;
}

export interface OtherVm extends StoredRecord {
  /** The VM's next definition and its running one, as far as they are available. */
  readonly definitions: readonly VmDefinition[];
  /** No reachable host has the next definition in a readable form. */
  readonly isUnknown: boolean;
}

/** The VMs of the cluster at one moment. */
export interface OtherVms {
  readonly replica: readonly StoredRecord[];
  readonly index: Pick<ResourceIndex<OtherVm>, "near">;
  readonly unknown: readonly OtherVm[];
  /** The VMs that may still write to their disks, although their names now belong to other VMs. */
  readonly shadowed: readonly OtherVm[];
}

/** An index of definitions by UUID, MAC address and disk. */
export class ResourceIndex<Holder> {
  readonly #holders = new Map<string, Holder[]>();

  add(parsed: VmDefinition, holder: Holder): void {
    for (const key of heldKeys(parsed)) this.#holders.getOrInsert(key, []).push(holder);
  }

  /** Returns every holder with which the definition clashes, and perhaps more: equal paths may be on two hosts. */
  near(parsed: VmDefinition): Holder[] {
    // Clones of one base image do not find each other.
    const keys = keysOf(parsed, (use) => ACCESSES.filter((access) => isConflict(use, { ...use, access })));
    return [...new Set(keys.flatMap((key) => this.#holders.get(key) ?? []))];
  }
}

const HELD_KEYS = new WeakMap<VmDefinition, readonly string[]>();

function heldKeys(parsed: VmDefinition): readonly string[] {
  return HELD_KEYS.getOrInsertComputed(parsed, () => keysOf(parsed, ({ access }) => [access]));
}

function keysOf({ uuid, nics, disks }: VmDefinition, accessesOf: (use: ImageUse) => string[]): string[] {
  const images = imageUsesOf(disks).flatMap((use) => {
    const names = use.path === undefined ? use.ids : [...use.ids, use.path];
    return accessesOf(use).flatMap((access) => names.map((name) => `${access} ${name}`));
  });
  return [`number ${vmNumber(uuid)}`, ...nics.map(({ source, mac }) => `mac ${mac} ${source}`), ...images];
}

/** `replica` supplies the records of nodes that have not reported to this process. */
export async function readOtherVms(deps: OtherVmsDeps, replica: readonly StoredRecord[]): Promise<OtherVms> {
  const { inventory, records, definitions } = deps;
  const stored = inventory.all(replica).filter(({ record }) => !isGivenUp(record));
  const shadowed = shadowedRecords(inventory.ofHosts("saved", replica).values(), records.desired);
  const missing = [...stored, ...shadowed].flatMap((each) =>
    digestsOf(each).flatMap((digest) =>
      definitions.peek(digest) === undefined ? { digest, node: each.node } : [],
    ),
  );
  for (let at = 0; at < missing.length; at += FETCH_CONCURRENCY) {
    const some = missing.slice(at, at + FETCH_CONCURRENCY);
    await Promise.allSettled(some.map(({ digest, node }) => definitions.get(digest, [node])));
  }
  const withDefinitions = (each: StoredRecord): OtherVm => ({
    ...each,
    definitions: digestsOf(each).flatMap((digest) => definitions.peek(digest)?.parsed ?? []),
    isUnknown: definitions.peek(each.record.definition) === undefined,
  });
  const all = stored.map(withDefinitions);
  const index = new ResourceIndex<OtherVm>();
  for (const other of all) for (const parsed of other.definitions) index.add(parsed, other);
  const unknown = all.filter(({ isUnknown }) => isUnknown);
  return { replica, index, unknown, shadowed: shadowed.map(withDefinitions) };
}

/** The VMs with which the definition clashes or may clash, sorted by name, without the VM itself or its old name. */
export function vmsNear({ index, unknown }: OtherVms, parsed: VmDefinition, renamed?: VmId): OtherVm[] {
  return [...new Set([...index.near(parsed), ...unknown])]
    .filter(({ record }) => record.vm !== parsed.name && record.vm !== renamed)
    .sort((left, right) => (left.record.vm < right.record.vm ? -1 : 1));
}

/** Names another VM, managed or not, whose disks clash with those that this host would open for the definition. */
export async function otherUserOf(
  deps: OtherVmsDeps & { readonly vmLoop: Pick<VmsLoop, "cluster"> },
  parsed: VmDefinition,
): Promise<string | undefined> {
  const { node: here, reports } = deps.vmLoop.cluster;
  const clashes = (node: NodeId, images: readonly ImageUse[] = []) =>
    imageUsesOf(parsed.disks).some((mine) =>
      images.some(
        (theirs) =>
          isConflict(mine, theirs) &&
          isSameImage(mine, theirs, node === here || mine.isShared === true || theirs.isShared === true),
      ),
    );
  const managed = vmsNear(await readOtherVms(deps, []), parsed).find(({ node, definitions }) =>
    definitions.some(({ disks }) => clashes(node, imageUsesOf(disks))),
  );
  const unmanaged = Object.values(reports).flatMap(({ node, unmanaged: domains = [] }) =>
    domains.filter(({ domain, images }) => domain !== parsed.name && clashes(node, images)),
  );
  return managed?.record.vm ?? unmanaged[0]?.domain;
}

function digestsOf({ record: { definition, started } }: StoredRecord): string[] {
  return started == null || started.definition === definition
    ? [definition]
    : [definition, started.definition];
}
