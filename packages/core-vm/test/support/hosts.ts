/** The hosts of `VmWorld`: their initial state, and the part of a report that a released version understands. */
import type { NodeId, VmRecord, VmReport } from "@quorate/contracts";
import { createRelocatorState, createVmHostState, type PlanPolicy } from "../../src/index.ts";
import { withRestarts } from "../../src/master/restart-history.ts";
import { withUnmanagedElsewhere } from "../../src/master/unmanaged-disks.ts";
import { type Host, hostConfig, relocatorConfig } from "./model.ts";

export function newHost(
  world: { random(): number; watchdogUs(node: NodeId): number | null },
  node: NodeId,
  boot: number,
  disk: VmRecord[],
): Host {
  const offsetUs = Math.floor(world.random() * 1_000_000_000);
  return {
    node,
    boot,
    offsetUs,
    copies: new Map(),
    gates: new Map(),
    sockets: new Map(),
    disk,
    incarnation: 0,
    alive: false,
    pausedUntilUs: 0,
    inbox: [],
    vms: createVmHostState(hostConfig(node, world.watchdogUs(node)), { records: [] }, 0, 0),
    relocator: createRelocatorState(relocatorConfig(node, 0)),
    clean: null,
    pendingInstanceSteps: 0,
    storageGone: false,
    migrating: new Map(),
    watchdog: null,
    isWatchdogDead: false,
    expiries: node === 2 ? 2 : 1,
    grainUs: world.random() * 1_000_000,
  };
}

/** The report as another host gets it. `isOld` means that one of the two is of a released version. */
export function reportOf({ relocator }: Host, report: VmReport, nowUs: number, isOld: boolean): VmReport {
  return isOld
    ? asReleased(report)
    : withRestarts(withUnmanagedElsewhere(report, relocator, nowUs), relocator, nowUs);
}

function asReleased(report: VmReport): VmReport {
  return { ...report, copies: report.copies.map(({ migration: _unknown, ...instance }) => instance) };
}

export function setPolicy(host: Host, policy: PlanPolicy): void {
  const { config, masterState } = host.relocator;
  const pace = { status: "changed", passAtUs: 0, batchUs: 0 } as const;
  host.relocator = {
    ...host.relocator,
    config: { ...config, policy },
    masterState: masterState === null ? null : { ...masterState, pace },
  };
}
