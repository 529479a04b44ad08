/** Decides which of libvirt's domains are Quorate's, and what should become of each. */
import { isAdoptedProcess, type NodeId, type SeenDomain, type VmRecord } from "@quorate/contracts";
import type { VmHostState } from "../agent/state.ts";
import type { DesiredVms, StoredRecord } from "../cluster/cluster-vms.ts";
import { definitionSerial, desiredOf } from "../desired.ts";
import { isHeldForMove, nameOf } from "../placement.ts";
import type { BaselineFacts, DomainGoal, DomainView, StoredDefinition } from "./state.ts";
import { domainStateOf } from "../agent/unmanaged.ts";

/** Each list and map stays the same object until it changes, except `baselines` and `busy`. */
export interface ViewSources {
  readonly host: Pick<VmHostState, "config" | "vms" | "unmanagedDomains">;
  readonly records: readonly StoredRecord[];
  readonly desired: DesiredVms;
  catalogOf(uuid: string): string | null;
  /** The managed VMs. A UUID is empty or missing until the VM's definition has been read. */
  readonly identities: ReadonlyMap<string, { readonly name: string; readonly uuid: string }>;
  /** By UUID. */
  readonly baselines: ReadonlyMap<string, BaselineFacts>;
  /** Whether libvirt waits for this host with the VM's start or snapshot, or its disks are being switched. */
  isBusy(vm: string): boolean;
}

/** A VM that is stopped belongs to its last host. A hold opens its gates, so no host has its domain meanwhile. */
export function belongsTo(own: NodeId, { node, record }: StoredRecord): boolean {
  if (isHeld(record)) return false;
  // A stop at the very end of a live migration leaves the source's record as the newest.
  const hasLeft = record.wanted === "running" && (record.released?.to ?? null) !== null;
  return node === own && record.wanted !== "undefined" && !hasLeft;
}

/** Whether libvirt may have a definition that this host has written. A release that has failed leaves a baseline without one. */
export function mayBeDefined(baseline: BaselineFacts | undefined): boolean {
  return baseline !== undefined && (baseline.isToRelease !== true || baseline.digest !== null);
}

function isHeld({ hold, started }: VmRecord): boolean {
  return (hold ?? started?.hold) !== undefined;
}

/** A domain about whose VM too little is known is left out, and so left alone. */
export function domainViews(sources: ViewSources, domains: readonly SeenDomain[]): DomainView[] {
  const { host, records, identities, baselines } = sources;
  const { node, followsTools = false } = host.config;
  if (!followsTools && baselines.size === 0) return [];
  const byUuid = new Map(domains.map((domain) => [domain.uuid, domain]));
  const byName = new Map(domains.map((domain) => [domain.name, domain]));
  const written = Map.groupBy(baselines.values(), ({ vm }) => vm);
  return records.flatMap((stored) => {
    const { vm, wanted } = stored.record;
    const uuid = wanted === "undefined" ? null : (identities.get(vm)?.uuid ?? "");
    if (uuid === "") return [];
    const view = (of: string, goal: DomainGoal): DomainView => ({
      vm,
      uuid: of,
      goal: isInTransit(sources, vm) || isNeeded(sources, vm, goal) ? { kind: "busy" } : goal,
      listed: byUuid.get(of) ?? null,
      baseline: baselines.get(of) ?? null,
    });
    const former = (written.get(vm) ?? []).flatMap((each) =>
      each.uuid === uuid ? [] : view(each.uuid, formerGoal(sources, stored)),
    );
    if (uuid === null) return former;
    const [listed, baseline] = [byUuid.get(uuid), baselines.get(uuid)];
    const isOurs =
      baseline === undefined
        ? // Another domain with the VM's name or UUID is its administrator's, and is reported as such.
          followsTools &&
          listed === byName.get(vm) &&
          (belongsTo(node, stored) || listed?.persistent === true)
        : // After a rename, the domain is first removed under its old name.
          baseline.vm === vm && (followsTools || baseline.isToRelease !== true);
    return isOurs ? [...former, view(uuid, goalOf(sources, stored, uuid))] : former;
  });
}

/** libvirt deletes the TPM state of a process that it has started itself, if that ends without a definition. */
function isNeeded({ host }: ViewSources, vm: string, goal: DomainGoal): boolean {
  const { record = null, instance = null } = host.vms[vm] ?? {};
  return goal.kind === "absent" && instance !== null && record !== null && isAdoptedProcess(record);
}

function formerGoal({ host }: ViewSources, { node, record }: StoredRecord): DomainGoal {
  if (record.handedBack === undefined || node !== host.config.node) {
    const why =
      record.wanted === "undefined" ? "no VM of that name is managed any more" : "its UUID has changed";
    return { kind: "absent", stored: null, why };
  }
  // Only this host's own record keeps it from destroying what libvirt starts from the plain definition.
  const saved = host.vms[record.vm]?.saved;
  return saved?.handedBack === undefined ? { kind: "busy" } : { kind: "released", record: saved };
}

function goalOf(sources: ViewSources, newest: StoredRecord, uuid: string): DomainGoal {
  const { config, vms } = sources.host;
  const { vm, definition, gated, storages } = newest.record;
  const desired = desiredOf(sources.desired, vm);
  const serial = desired === undefined ? null : definitionSerial(desired);
  const catalog = sources.catalogOf(uuid);
  const stored: StoredDefinition = { definition, serial, isGated: gated, storages, catalog };
  if (config.followsTools !== true) return { kind: "absent", stored, why: "libvirt_tools is not follow" };
  if (isHeldForMove(newest.record))
    return { kind: "absent", stored, why: "it is being moved with its disks" };
  if (isHeld(newest.record)) return { kind: "absent", stored, why: "its disks are held by quorate vm hold" };
  if (!belongsTo(config.node, newest)) return { kind: "absent", stored, why: "another host has it" };
  const [state, placement] = [domainStateOf(sources.host, vm), vms[vm]?.instance?.placement ?? null];
  const process = state === "running" || state === "paused" || state === "migrating" ? state : "none";
  return { kind: "persistent", stored, process, placement: placement && nameOf(placement) };
}

export function isInTransit(sources: ViewSources, vm: string): boolean {
  if (sources.isBusy(vm)) return true;
  const { movedTo = null, record } = sources.host.vms[vm] ?? {};
  if (record?.started?.hold !== undefined) return false;
  const state = domainStateOf(sources.host, vm);
  return movedTo !== null || state === "starting" || state === "incoming" || state === "incoming-complete";
}
