/** Derives the configuration of the two VM cores from the cluster's. */
import type { NodeId, VmsConfig, WatchdogConfig } from "@quorate/contracts";
import type { VmHostConfig } from "./agent/state.ts";
import type { RelocatorConfig } from "./master/state.ts";

/** The settings that derive from the cluster's configuration. */
export interface VmsSettings {
  readonly node: NodeId;
  /** The node list, sorted. */
  readonly nodes: readonly NodeId[];
  readonly tokenUs: number;
  readonly machines: VmsConfig;
  /** The hosts that an operator has drained. No VM is placed on them. */
  readonly blocked: readonly NodeId[];
  /** Hosts that a power device can switch off. */
  readonly devices: readonly NodeId[];
  readonly devicesKey: string;
  readonly watchdog: WatchdogConfig | null;
}

export function hostConfigOf(
  settings: VmsSettings,
  capacity: Pick<VmHostConfig, "memoryMib" | "vcpus">,
): VmHostConfig {
  const { node, tokenUs, machines: vmsConfig, watchdog } = settings;
  return {
    node,
    tokenUs,
    ...capacity,
    shutdownGraceUs: vmsConfig.stopsWait === true ? null : vmsConfig.shutdownGraceMs * 1000,
    storageSettleUs: vmsConfig.storageSettleMs * 1000,
    relocateAfterMs: vmsConfig.relocateAfterMs,
    rules: vmsConfig.rules,
    startsPerNode: vmsConfig.startsPerNode,
    readyAfterMs: vmsConfig.readyAfterMs,
    followsTools: vmsConfig.libvirtTools === "follow",
    joinsStorage: (vmsConfig.luns?.length ?? 0) > 0,
    watchdogUs: watchdog === null ? null : watchdog.timeoutMs * 1000,
    storageTimeoutUs: vmsConfig.storagePatienceMs === undefined ? null : vmsConfig.storagePatienceMs * 1000,
  };
}

export function relocatorConfigOf(settings: VmsSettings, bootedAtUs: number): RelocatorConfig {
  const { node, nodes, tokenUs, machines: vmsConfig, blocked, devices, devicesKey } = settings;
  return {
    node,
    nodes: [...nodes],
    tokenUs,
    storageSettleUs: vmsConfig.storageSettleMs * 1000,
    relocateAfterUs: (vmsConfig.relocateAfterMs ?? 0) * 1000,
    storagePatienceUs: (vmsConfig.storagePatienceMs ?? 0) * 1000,
    bootGraceUs: vmsConfig.bootGraceMs * 1000,
    bootedAtUs,
    devices,
    devicesKey,
    policy: {
      memoryPercent: vmsConfig.memoryPercent,
      vcpuPercent: vmsConfig.vcpuPercent,
      vcpusOnlyRank: vmsConfig.vcpusOnlyRank,
      maximumPerNode: vmsConfig.maximumPerNode,
      liveMovesPerNode: vmsConfig.liveMovesPerNode,
      together: vmsConfig.together,
      apart: vmsConfig.apart,
      softTogether: vmsConfig.softTogether,
      softApart: vmsConfig.softApart,
      rules: vmsConfig.rules,
      rebalance: vmsConfig.rebalance,
      blocked,
    },
  };
}
