import type { ClusterConfig, PlacementName } from "@quorate/contracts";
import type { VmsSettings } from "@quorate/core-vm";
import type { VmGate } from "@quorate/host";
import { monotonicUs } from "@quorate/runtime";
import { MonitorLink } from "../gates/monitor-link.ts";
import type { RecordStore } from "../inventory/record-store.ts";
import { type Basics, createBasics, type VmSubsystemOptions } from "./basics.ts";
import { applyStorageSettings, createHostParts, type HostParts } from "./host.ts";
import { createLibvirtToolParts, type LibvirtToolParts } from "./libvirt-tools.ts";
import { createLoopParts, type LoopParts } from "./loop.ts";
import { createRecordParts, type RecordParts } from "./records.ts";
import { createReplicationParts, type ReplicationParts } from "./replication.ts";
import { createPlacementChecks, type PlacementChecks } from "./placement-checks.ts";
import { createWatchers, type Watchers } from "./watchers.ts";

/** The components that manage VMs on one node. Only the wiring names this type: a component declares what it uses. */
export type VmComponents = Basics &
  HostParts &
  LoopParts &
  RecordParts &
  ReplicationParts &
  PlacementChecks &
  Watchers &
  LibvirtToolParts & { readonly monitorLink: MonitorLink };

interface VmStart {
  readonly settings: VmsSettings;
  readonly gate: VmGate;
  readonly store: RecordStore;
  readonly incarnation: number;
  readonly firmwareUnsavedUntil: PlacementName;
  readonly verifyingSince: number;
}

/**
 * Creates and connects the components, but does not start them. `config` returns the newest configuration.
 * A group is given the groups before it. Its callbacks reach the groups after it through `later`, which must not be
 * called until all exist.
 */
export function createComponents(
  options: VmSubsystemOptions,
  config: () => ClusterConfig,
  start: VmStart,
): VmComponents {
  const later = (): VmComponents => components;
  const basics = createBasics(options, config, later);
  const host = createHostParts(options, start, basics, later);
  const loop = createLoopParts(options, start, basics, host, later);
  const { vmLoop } = loop;
  const records = createRecordParts(options, basics, host, vmLoop, later);
  const replication = createReplicationParts(options, start, basics, host, vmLoop, records);
  const checks = createPlacementChecks(options, start, basics, host, vmLoop, records);
  const watchers = createWatchers(options, basics, host, vmLoop, { ...checks, ...replication }, () =>
    later().domains.loop.review(),
  );
  const parts = { ...basics, ...host, ...loop, ...records, ...replication, ...checks, ...watchers };
  const monitorLink = new MonitorLink({
    monitor: options.drivers.gateMonitor,
    ruleset: host.ruleset,
    hypervisor: host.hypervisor,
    host: () => vmLoop.host,
    nowUs: monotonicUs,
    logReason: basics.logReason,
    logFailure: (error) => basics.logFailure(error, "VMs are not protected against a flush of nftables"),
  });
  const components = { ...parts, monitorLink, ...createLibvirtToolParts(options, start, parts) };
  applyStorageSettings(host, start.settings);
  return components;
}
