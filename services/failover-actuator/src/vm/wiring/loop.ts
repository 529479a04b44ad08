import type { VmReport } from "@quorate/contracts";
import { type Inventory, identityOf, VmsLoop, type VmsSettings } from "@quorate/core-vm";
import { BoottimeJumpDetector } from "@quorate/runtime";
import { executeVmStep, type VmDeps } from "../executor.ts";
import type { FirmwareSync } from "../firmware/firmware-sync.ts";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import type { RecordReconciler } from "../inventory/record-reconciler.ts";
import type { Domains } from "../domains/domains.ts";
import type { ReleasedVms } from "../libvirt-tools/released-vms.ts";
import type { ToolSnapshots } from "../libvirt-tools/tool-snapshots.ts";
import type { ToolStarts } from "../libvirt-tools/tool-starts.ts";
import { VmLoopShell } from "../loop-shell.ts";
import { publishVmMessage } from "../messages.ts";
import type { OfferWatch } from "../offers/offer-watch.ts";
import type { GuardWatch } from "../outside/guard-watch.ts";
import { OwnPauses } from "../pause-markers.ts";
import { filesOfOthers } from "../storage/others-files.ts";
import type { ReplicatedDisks } from "../replication/replicated-disks.ts";
import { SettingsWatch } from "../settings.ts";
import { isClearReplicationAsked } from "../upgrade/clear-replication.ts";
import { UpgradeWatch } from "../upgrade/upgrade-watch.ts";
import type { PortalWatch } from "../watchers/portal-watch.ts";
import type { MemoryWatch } from "../watchers/memory-watch.ts";
import type { SpaceWatch } from "../watchers/space-watch.ts";
import type { Basics, VmSubsystemOptions } from "./basics.ts";
import { applyStorageSettings, type HostParts } from "./host.ts";
import { readableByAll } from "../upgrade/readable-report.ts";

/** The loop of the two VM cores, with the shell that executes its steps and sends its reports. */
export interface LoopParts {
  readonly vmLoop: VmsLoop;
  readonly inventory: Inventory;
  readonly shell: VmLoopShell;
  readonly settingsWatch: SettingsWatch;
}

type Options = Omit<VmSubsystemOptions, "publishEvent">;

interface Later {
  readonly vmLoop: VmsLoop;
  readonly records: Pick<ClusterRecords, "commitGrace" | "commitProofs" | "definition">;
  readonly recordReconciler: Pick<RecordReconciler, "review">;
  readonly replicated: Pick<ReplicatedDisks, "switchOf" | "reported">;
  readonly firmware: FirmwareSync;
  readonly guard: GuardWatch;
  readonly domains: Domains;
  readonly toolStarts: ToolStarts;
  readonly toolSnapshots: ToolSnapshots;
  readonly released: ReleasedVms;
  readonly offers: Pick<OfferWatch, "own" | "starts">;
  readonly portals: Pick<PortalWatch, "reported">;
  readonly space: Pick<SpaceWatch, "reported">;
  readonly memory: Pick<MemoryWatch, "reported">;
}

export function createLoopParts(
  options: Options,
  { settings, incarnation }: { settings: VmsSettings; incarnation: number },
  basics: Basics,
  host: HostParts,
  later: () => Later,
): LoopParts {
  const { context, bus, logger } = options;
  const { inventory: stored, lost: areRecordsLost } = host.store.readRecords(logger);
  const stepDeps = createStepDeps(options, areRecordsLost, basics, host, later);
  const boottime = new BoottimeJumpDetector();
  const shell = new VmLoopShell(context.nodeId, {
    suspendedUs: () => options.kernelPauseUs?.() ?? boottime.check(),
    extensions: options.drivers.extensions,
    executeStep: async (step) => {
      const outcome = await executeVmStep(step, stepDeps);
      if (step.kind === "start-instance") later().offers.starts.onStart(outcome.kind !== "failed");
      return outcome;
    },
    completeReport: reportCompleter(areRecordsLost, context.runDir, host, later),
    publish: (message) => publishVmMessage(bus, message),
    masterFailed: (error) =>
      logger.error(
        { code: "VM_MASTER_FAILED", stack: stackOf(error) },
        "the cluster's VMs could not be processed",
      ),
    loadReplica: () => host.replicas.records(),
    commitGrace: (grace) => later().records.commitGrace(grace),
    commitProofs: (proofs, isOptional) => later().records.commitProofs(proofs, isOptional),
    switchOff: (device, isWanted) => host.devices.switchOff(device, isWanted),
    logReason: basics.logReason,
    reportChanged: () => options.reportChanged(),
  });

  /** A watchdog that cannot be armed is reported as absent, so that no VM that needs one is placed here. */
  const withWatchdog = (next: VmsSettings): VmsSettings =>
    host.watchdog.problem() === null ? next : { ...next, watchdog: null };
  // CLOCK_MONOTONIC starts at boot, so the boot time is 0.
  const start = { settings: withWatchdog(settings), inventory: stored, incarnation, bootedAtUs: 0 };
  const vmLoop = new VmsLoop(start, shell.deps);
  const settingsWatch = new SettingsWatch(context.nodeId, (next) => {
    applyStorageSettings(host, next);
    vmLoop.configure(withWatchdog(next));
    later().recordReconciler.review();
    later().toolStarts.review();
    later().toolSnapshots.review();
  });
  return { vmLoop, inventory: vmLoop.inventory, shell, settingsWatch };
}

function createStepDeps(
  { context, logger }: Options,
  areRecordsLost: boolean,
  { otherNodes, logFailure }: Basics,
  host: HostParts,
  later: () => Later,
): VmDeps {
  return {
    ...host,
    pauses: new OwnPauses(context.runDir),
    firmware: () => later().firmware,
    guard: () => later().guard,
    followsTools: () => later().vmLoop.host.config.followsTools === true,
    nodeId: () => later().vmLoop.host.config.node,
    domains: () => later().domains,
    toolStarts: () => later().toolStarts,
    toolSnapshots: () => later().toolSnapshots,
    released: () => later().released,
    diskSwitchOf: (vm) => later().replicated.switchOf(vm),
    likelyHolders: otherNodes,
    recordOf: (vm) => later().vmLoop.inventory.recordOf(vm),
    // The hosts of the other VMs are not asked for their definitions, because a start must not wait for a dead one.
    filesOfOthers: (vm) =>
      filesOfOthers(
        vm,
        later().vmLoop.inventory.all(),
        async (digest) => host.definitions.peek(digest)?.xml ?? (await later().records.definition(digest)),
      ),
    isReleased: (vm) => later().vmLoop.host.vms[vm]?.saved?.released !== null,
    identityOf: (vm) => identityOf(later().vmLoop.host, vm, later().vmLoop.inventory.recordOf(vm)),
    inspected: (names) => later().domains.onInspected(names),
    mayHaveVms: () =>
      areRecordsLost ||
      Object.keys(later().vmLoop.host.unmanagedDomains).length > 0 ||
      Object.values(later().vmLoop.host.vms).some(
        ({ instance, record }) => instance !== null || record?.released === null,
      ),
    logFailure,
    unexpected: (step, error) =>
      logger.error({ step: step.kind, stack: stackOf(error) }, "an operation failed unexpectedly"),
  };
}

/** Returns a function that adds to the core's report what the other components know. */
function reportCompleter(
  areRecordsLost: boolean,
  runDir: string,
  { processors, blockers, storage }: HostParts,
  later: () => Later,
): (report: VmReport) => VmReport {
  const upgrade = new UpgradeWatch();
  return (report) => {
    const { vmLoop, portals, space, memory, domains, replicated, offers, firmware } = later();
    const { leftovers } = domains.loop;
    // `sequence` must stay the last key, so that receivers can recognise a repeated report and parse it only once.
    return {
      ...processors.reported(report),
      ...blockers.reported(report),
      ...(areRecordsLost ? { recordsLost: true } : {}),
      ...portals.reported,
      ...space.reported,
      ...memory.reported,
      ...(leftovers.length === 0 ? {} : { leftovers }),
      ...storage.reported(report),
      ...replicated.reported(),
      ...upgrade.reported(vmLoop.cluster),
      ...(isClearReplicationAsked(runDir) && { goesBack: true }),
      offer: offers.own.offer.digest,
      firmware: firmware.revision,
      ...readableByAll(report, vmLoop.cluster),
    };
  };
}

function stackOf(error: unknown): string | undefined {
  return error instanceof Error ? error.stack : String(error);
}
