import type { FeatureInUse, ReplicatedVm, VmFilter } from "@quorate/contracts";
import { describeVms, type StoredRecord, type VmsLoop } from "@quorate/core-vm";
import { hasReplicableDisks } from "@quorate/host";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import type { Definitions } from "../inventory/definitions.ts";
import type { OfferWatch } from "../offers/offer-watch.ts";
import type { PortalWatch } from "../watchers/portal-watch.ts";
import { describeHost, type HostDeps } from "./describe-host.ts";

interface DescribeDeps extends HostDeps {
  readonly vmLoop: Pick<VmsLoop, "host" | "cluster" | "master" | "inventory">;
  readonly records: Pick<ClusterRecords, "exist">;
  readonly definitions: Pick<Definitions, "peek">;
  readonly offers: Pick<OfferWatch, "summary" | "notesOf">;
  readonly portals: Pick<PortalWatch, "notes" | "problems">;
  replicatedVms(): ReplicatedVm[];
  featuresInUse(): FeatureInUse[];
}

/** Answers the `machines` request: the VMs, their owners, and their problems as this host sees them. */
export function describe(deps: DescribeDeps, filter: VmFilter | undefined) {
  const { vmLoop } = deps;
  const { host } = vmLoop;
  const { answer, vms, newest } = describeVms(vmLoop, {
    filter,
    usesRecords: deps.records.exist,
  });
  const isSelected = ({ vm }: { vm: string }) => vms?.has(vm) !== false;
  const own = answer.reports.find(({ node }) => node === host.config.node) ?? null;
  const notes = definitionNotes(deps, newest);
  return {
    ...answer,
    report: host.instancesSeenAtUs === null ? null : own,
    offers: deps.offers.summary(vms),
    obstacles: notes.flatMap(({ vm, obstacles, replicable }) =>
      obstacles.length === 0 ? [] : { vm, obstacles: [...obstacles], replicable },
    ),
    elsewhere: notes.flatMap(({ vm, elsewhere }) =>
      elsewhere.length === 0 ? [] : { vm, notes: [...elsewhere] },
    ),
    powerDevices: deps.devices.configured.map((device) => device.node),
    replicated: deps.replicatedVms().filter(isSelected),
    fencingNotes: deps.portals.notes.filter(isSelected),
    ...(host.config.followsTools === true && { followsTools: true }),
    ...(host.config.shutdownGraceUs !== null && { shutdownGraceMs: host.config.shutdownGraceUs / 1000 }),
    ...(filter === undefined
      ? { ...describeHost(deps), featuresInUse: deps.featuresInUse() }
      : { problems: [] }),
  };
}

/** The failover obstacles and notes of each VM's newest definition. */
function definitionNotes({ definitions, offers }: DescribeDeps, newest: readonly StoredRecord[]) {
  return newest.flatMap(({ record: { vm, definition, wanted, gated, storage } }) => {
    const notes = definitions.peek(definition)?.parsed ?? offers.notesOf(definition);
    if (notes === undefined || wanted === "undefined") return [];
    const replicable = "disks" in notes ? hasReplicableDisks(notes.disks) : notes.replicable;
    // The master acts on the record, so the record takes precedence over the definition.
    return {
      vm,
      obstacles: gated && storage !== "local" ? [] : notes.obstacles,
      replicable,
      elsewhere: notes.elsewhere,
    };
  });
}
