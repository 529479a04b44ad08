import {
  assertNever,
  type ErrorCode,
  type NodeId,
  QuorateError,
  RETRY_HINTS,
  runningDefinition,
  VmIdSchema,
  type VmRecord,
} from "@quorate/contracts";
import { type identityOf, type InstanceEnd, isGivenUp, type VmOutcome, type VmStep } from "@quorate/core-vm";
import { type Hypervisor, type ObservedVm, type VmGate, vmNumber, prepareDefinition } from "@quorate/host";
import {
  type DiskHolds,
  type DiskPresence,
  refuseUngatedNetworks,
  withErrorDefaults,
} from "@quorate/host/resources";
import { type Definitions, addRecordToRuleset } from "./inventory/definitions.ts";
import type { ConfiguredWatchdog } from "./fencing/configured-watchdog.ts";
import type { FirmwareSync } from "./firmware/firmware-sync.ts";
import type { GateRuleset } from "./gates/ruleset.ts";
import type { Domains } from "./domains/domains.ts";
import type { ReleasedVms } from "./libvirt-tools/released-vms.ts";
import type { ToolSnapshots } from "./libvirt-tools/tool-snapshots.ts";
import type { ToolStarts } from "./libvirt-tools/tool-starts.ts";
import type { GuardWatch } from "./outside/guard-watch.ts";
import type { OwnPauses } from "./pause-markers.ts";
import type { DiskMoves } from "./migration/disk-moves.ts";
import type { Migrations } from "./migration/migrations.ts";
import type { RecordStore } from "./inventory/record-store.ts";
import { describeFullDisk } from "./storage/storage-uses.ts";
import type { VmStorage } from "./storage/vm-storage.ts";
import { gateNics } from "./gates/added-nics.ts";
import { hasGatedPorts, refuseBypassedPorts } from "./gates/open-vswitch.ts";
import { probeGuest } from "./guest-probe.ts";
import { moveFailure, stepFailure } from "./step-failure.ts";

export interface VmDeps {
  readonly hypervisor: Hypervisor;
  readonly gate: VmGate;
  readonly ruleset: GateRuleset;
  readonly store: RecordStore;
  readonly definitions: Definitions;
  readonly watchdog: ConfiguredWatchdog;
  readonly pauses: OwnPauses;
  readonly holds: DiskHolds;
  readonly presence: Pick<DiskPresence, "doubtsBeforeStart">;
  readonly storage: VmStorage;
  readonly migrations: Pick<Migrations, "send" | "awaitEnd" | "inherited" | "forget" | "cancel">;
  readonly diskMoves: Pick<DiskMoves, "prepareArrival" | "deleteImages" | "settle">;
  firmware(): Pick<FirmwareSync, "install" | "captureLast" | "expectArrival">;
  guard(): Pick<GuardWatch, "whileStarting" | "expectArrival">;
  followsTools(): boolean;
  domains(): Pick<Domains, "prepareBoot" | "prepareHold" | "prepareMigration">;
  toolStarts(): Pick<ToolStarts, "start" | "definitionFor">;
  toolSnapshots(): Pick<ToolSnapshots, "isWaiting">;
  released(): Pick<ReleasedVms, "hasEnded">;
  /** The switch to replicated disks that is in progress. */
  diskSwitchOf(vm: string): Promise<unknown> | null;
  /** The nodes that may have a record's definition, the most likely first. */
  likelyHolders(): readonly NodeId[];
  /** A VM's record, from any source that this host knows. */
  recordOf(vm: string): VmRecord | null;
  filesOfOthers(vm: string): Promise<ReadonlySet<string>>;
  /** Whether this host has no unreleased record of the VM on disk. */
  isReleased(vm: string): boolean;
  identityOf(vm: string): ReturnType<typeof identityOf>;
  /** Takes the names of all running domains. */
  inspected(names: readonly string[]): void;
  /** Whether a VM may be running on this host, according to the observed instances or the stored records. */
  mayHaveVms(): boolean;
  /** Logs a failure that does not fail the step. */
  logFailure(error: unknown, what: string): void;
  /** Logs an unexpected exception in a step. */
  nodeId(): NodeId;
  unexpected(step: VmStep, error: unknown): void;
}

const DONE: VmOutcome = { kind: "done" };

/** Executes one step. It never throws: a failure is returned as an outcome. */
export async function executeVmStep(step: VmStep, deps: VmDeps): Promise<VmOutcome> {
  try {
    return await perform(step, deps);
  } catch (error) {
    if (!(error instanceof QuorateError)) deps.unexpected(step, error);
    return step.kind === "migrate-instance" || step.kind === "receive-instance"
      ? moveFailure(error, deps.nodeId())
      : stepFailure(error);
  }
}

async function perform(step: VmStep, deps: VmDeps): Promise<VmOutcome> {
  const { hypervisor, gate, ruleset, store } = deps;
  if ("vm" in step && deps.holds.has(step.vm) && (await performOnHold(step, deps))) return DONE;
  switch (step.kind) {
    case "inspect-instances": {
      // A host that never reports blocks every start in the cluster and is never readmitted, so a host without libvirt
      // reports no instances. A host that may have a VM waits for libvirt itself, because a container may merely lack
      // libvirt's directory.
      const hasNone = !deps.mayHaveVms() && (await hypervisor.isAbsent());
      // The results come first, so that the domains are not listed as they were before one.
      const migrations = await deps.migrations.inherited();
      const domains = hasNone ? [] : await domainsOf(deps);
      deps.inspected(domains.map(({ name }) => name));
      const seen = [...domains, ...deps.holds.inspect()].filter(({ name }) => isVmName(name));
      const gone = step.vms.filter((vm) => !seen.some(({ name }) => name === vm));
      const ends = await endsOf(gone, deps);
      const stopped = gone.filter((vm) => ["shut-down", "destroyed", "saved"].includes(ends[vm] ?? ""));
      await Promise.all(stopped.map((vm) => deps.storage.leaveAfterEnd(vm)));
      const instances = seen.map(({ name, held, fullDisk, ...rest }: ObservedVm) => ({
        ...{ vm: name, ...rest },
        ...(fullDisk !== undefined && {
          fullDisk: describeFullDisk(deps.definitions, deps.recordOf(name), fullDisk),
        }),
        ...(held === true && !deps.pauses.has(name) && { held }),
      }));
      return { kind: "instances-seen", instances, ends, ...(migrations.length > 0 && { migrations }) };
    }
    case "inspect-gates": {
      if (!(await ruleset.isNeeded())) return { kind: "gates-seen", open: [] };
      await ruleset.load();
      const open = ruleset.takeOpenGates() ?? (await gate.inspect()).open;
      return { kind: "gates-seen", open: open.map((each) => ({ ...each })) };
    }
    case "renew-gates":
      return await renew(step, deps);
    case "shut-gates": {
      ruleset.takeOpenGates();
      const closing = await gate.closeGate(step.vms);
      if (closing.outcome === "confirmed") return DONE;
      if (!(await ruleset.isNeeded())) return DONE;
      // If the tables were deleted, all traffic passes. They are therefore recreated, with all gates closed.
      ruleset.invalidate();
      await ruleset.load();
      return failed(
        "TOOL_FAILED",
        `${step.vms.join(", ") || "The VMs here"} could not be cut off from network and storage: ${closing.message}`,
        "It is tried again. The kernel closes a gate that is not renewed.",
      );
    }
    case "reset-storage": {
      // This is the first step of a start, so the VM may not be in the ruleset yet.
      const record = deps.recordOf(step.vm);
      if (record !== null && !isGivenUp(record)) await addToRuleset(record, deps);
      // An unmanaged domain has no user of its own, and so no connections that could be reset.
      if (!ruleset.has(step.vm)) return DONE;
      await ruleset.load();
      await gate.resetStorage(step.vm, { keepsIdle: await keepsIdle(step, hypervisor) });
      await deps.storage.reset(step.vm, step.ended);
      if (step.ended && deps.isReleased(step.vm)) deps.migrations.forget(step.vm);
      return DONE;
    }
    case "join-storage":
      return await deps.storage.join(step);
    case "fence-storage":
      await deps.storage.fence(step);
      return DONE;
    case "save-records":
      await store.writeRecords(step);
      return DONE;
    case "start-instance":
    case "receive-instance":
      return await start(step, deps);
    case "pause-instance":
      try {
        deps.pauses.add(step.vm);
      } catch (error) {
        // The VM is paused regardless. Its record also shows that Quorate paused it, unless that write failed too.
        deps.unexpected(step, error);
      }
      await hypervisor.pause(step.vm);
      return DONE;
    case "resume-instance":
      // The guest's memory exists only here, so it resumes even if hooking fails. Its record then marks it as not
      // gated.
      await ruleset
        .hookPorts(step.vm)
        .catch((error: unknown) => deps.logFailure(error, "a port is not gated"));
      await gateNics(deps, deps.recordOf(step.vm)).catch((error: unknown) =>
        deps.logFailure(error, "a NIC is not gated"),
      );
      // The guest must not write to the overlay of a switch.
      await deps.diskSwitchOf(step.vm);
      await deps.storage.beforeResume(step.vm);
      await resume(step.vm, deps);
      if (step.pausesAgain === true) await hypervisor.pause(step.vm);
      return DONE;
    case "destroy-instance":
      await destroy(step, deps);
      return DONE;
    case "shutdown-instance":
      await hypervisor.askToShutDown(step.vm);
      return DONE;
    case "migrate-instance":
      if (step.disks?.isStopped !== true) await deps.domains().prepareMigration(step.vm);
      await deps.migrations.send(step);
      // libvirt ends the source of a live migration, and the core relies on that.
      if (step.disks?.isStopped === true) await deps.holds.destroy(step.vm);
      return DONE;
    case "cancel-migration":
      await deps.migrations.cancel(step.vm);
      return DONE;
    case "settle-arrival":
      await deps.diskMoves.settle(step);
      return DONE;
    case "delete-images":
      await deps.diskMoves.deleteImages(step.vm, step);
      return DONE;
    case "announce-instance":
      await hypervisor.announce(step.vm);
      return DONE;
    case "probe-guest":
      return await probeGuest(step, hypervisor, deps.storage);
    case "check-backup":
      return { kind: "backup-seen", sign: await hypervisor.signOfBackup(step.vm) };
    case "set-clock":
      return { kind: "clock-set", failure: await hypervisor.setClock(step.vm) };
    case "reboot-in-place":
      await hypervisor.rebootInPlace(step.vm);
      return DONE;
    case "adopt-watchdog":
    case "arm-watchdog": {
      const { watchdog } = deps;
      const timeoutMs =
        step.kind === "adopt-watchdog"
          ? await watchdog.adopt()
          : await watchdog.arm(Math.floor(step.timeoutUs / 1000));
      if (timeoutMs === null) return DONE;
      return { kind: "armed", timeoutUs: timeoutMs * 1000, isOnTime: watchdog.isOnTime() };
    }
    case "feed-watchdog":
      deps.watchdog.feed();
      return DONE;
    case "disarm-watchdog":
      await deps.watchdog.disarm();
      return DONE;
    default:
      return assertNever(step);
  }
}

/** A domain whose name no managed VM can have would make this host's whole report invalid. */
function isVmName(name: string): boolean {
  return VmIdSchema.safeParse(name).success && !(name in Object.prototype);
}

/** A later process of a released VM is left out, so that it is not taken for the instance of the placement. */
async function domainsOf({ hypervisor, released, identityOf, definitions, likelyHolders }: VmDeps) {
  const domains = await hypervisor.inspect((name) => {
    const vm = isVmName(name) ? identityOf(name) : null;
    const uuids =
      vm?.definitions.flatMap((digest) => definitions.uuidOf(digest, likelyHolders()) ?? []) ?? [];
    return vm && { ...vm, uuids, isComplete: vm.isComplete && uuids.length === vm.definitions.length };
  });
  const areLater = await Promise.all(domains.map(({ name }) => released().hasEnded(name)));
  return domains.filter((_, index) => areLater[index] !== true);
}

/** A connection that waits for a lost answer looks idle too, and only a reset ends that wait. */
async function keepsIdle(step: VmStep & { kind: "reset-storage" }, hypervisor: Hypervisor): Promise<boolean> {
  return step.keepsIdle === true && !(await hypervisor.isPauseStuck(step.vm).catch(() => true));
}

async function destroy(
  { vm, isGone, hasMoved }: VmStep & { kind: "destroy-instance" },
  deps: VmDeps,
): Promise<void> {
  // libvirt opens each image as it ends the source, and would hang in a mount that is left behind the closed gate.
  if (hasMoved === true) await Promise.all([deps.migrations.awaitEnd(vm), deps.storage.abort(vm)]);
  const hasNoProcess =
    isGone === true || deps.toolSnapshots().isWaiting(vm) || (await deps.released().hasEnded(vm));
  await Promise.all([deps.hypervisor.destroy(vm, { isGone: hasNoProcess }), deps.storage.abort(vm)]);
  await deps.firmware().captureLast(vm);
}

/** Returns false if the step is the same as for a guest, or has to be done for one too. */
async function performOnHold(
  { kind, vm }: VmStep & { vm: string },
  { holds, storage }: VmDeps,
): Promise<boolean> {
  if (kind === "pause-instance") await holds.pause(vm);
  if (kind === "resume-instance") holds.resume(vm);
  if (kind === "destroy-instance") await Promise.all([holds.destroy(vm), storage.abort(vm)]);
  return kind === "pause-instance" || kind === "resume-instance";
}

/** A guest that libvirt-guests has shut down with its host looks like one that has shut itself down. */
async function endsOf(
  vms: readonly string[],
  { hypervisor, followsTools }: VmDeps,
): Promise<Record<string, InstanceEnd>> {
  const ends: Record<string, InstanceEnd> = {};
  for (const vm of vms) {
    const how = hypervisor.endOf(vm);
    const mayStayOff = how === "shut-down" || (followsTools() && (how === "destroyed" || how === "saved"));
    if (how !== null)
      ends[vm] =
        mayStayOff && (await hypervisor.isHostStopping({ orGuests: followsTools() })) ? "host-shutdown" : how;
  }
  return ends;
}

async function renew(step: VmStep & { kind: "renew-gates" }, deps: VmDeps): Promise<VmOutcome> {
  const { gate, ruleset } = deps;
  const { leaseEndUs, permitUs } = step;
  const logFailure = (error: unknown) =>
    deps.logFailure(error, "the packet filter for VMs is not up to date");
  // A VM whose definition is missing stays cut off, and the other gates are renewed without it.
  const held = step.open.filter(({ vm }) => ruleset.has(vm));
  if (held.length === 0 || !held.every(({ vm }) => ruleset.isLoaded(vm))) {
    await ruleset.load().catch((error: unknown) => {
      if (!held.some(({ vm }) => ruleset.isLoaded(vm))) throw error;
      logFailure(error);
    });
  }
  const open = held.filter(({ vm }) => ruleset.isLoaded(vm));
  ruleset.takeOpenGates();
  const renewal = await gate.renew({ open, leaseEndUs, permitUs });
  if (renewal.outcome === "open") {
    // Other changes are loaded after the renewal, because a load may be slow, or fail because of another VM.
    void ruleset.load().catch(logFailure);
    deps.storage.opened(open.flatMap(({ vm, storage }) => (storage ? vm : [])));
    return { kind: "renewed", leaseEndUs: renewal.leaseEndUs };
  }
  if (renewal.refusal === "extended") return { kind: "done" };
  if (renewal.refusal === "not-loaded" || renewal.refusal === "tool-failed") ruleset.invalidate();
  const message = `The network and storage of the VMs here could not be kept open: ${renewal.message}`;
  return failed("TOOL_FAILED", message, RETRY_HINTS.sameHost);
}

async function start(
  step: VmStep & { kind: "start-instance" | "receive-instance" },
  deps: VmDeps,
): Promise<VmOutcome> {
  deps.migrations.forget(step.vm);
  // The VM must be in the gate's tables before its instance exists. A live migration creates the target instance
  // itself.
  await addToRuleset(step.record, deps);
  await deps.ruleset.load();
  const { resources } = deps.hypervisor;
  if (step.kind === "receive-instance") {
    const runs = deps.definitions.peek(runningDefinition(step.record));
    if (runs !== undefined) deps.hypervisor.claim(runs.parsed);
    const { vm, from, disks: arriving } = step;
    const createFiles = () =>
      arriving && deps.diskMoves.prepareArrival(vm, from, arriving.placement, arriving.move);
    if (arriving?.move.isStopped === true) {
      await createFiles();
      return DONE;
    }
    if (runs !== undefined) await refuseUngatedNetworks(runs.xml, resources);
    if (runs !== undefined) await refuseBypassedPorts(runs.parsed, deps.hypervisor);
    if (runs !== undefined) await deps.firmware().expectArrival(runs.xml);
    await deps.storage.prepareArrival(step.record, step.from, await createFiles());
    await deps.hypervisor.receive();
    deps.guard().expectArrival(step.vm);
    if (runs !== undefined) await deps.hypervisor.copyBootFiles(step.vm, runs.xml);
    return DONE;
  }
  const stored = await deps.definitions.get(step.record.definition, deps.likelyHolders());
  const { xml, parsed } = await deps.toolStarts().definitionFor(step.record, stored);
  deps.hypervisor.claim(parsed);
  const hold = step.record.started?.hold;
  if (hold !== undefined) {
    // libvirt itself starts no domain during a snapshot of it.
    if (!deps.toolSnapshots().isWaiting(step.vm)) await deps.domains().prepareHold(step.vm, parsed.uuid);
    await deps.storage.host.prepare({ vm: step.vm, xml }, null);
    deps.holds.start(step.vm, hold, xml);
    return DONE;
  }
  await refuseUngatedNetworks(xml, resources);
  await refuseBypassedPorts(parsed, deps.hypervisor);
  await deps.firmware().install(xml, step.record.placement);
  const [storage, defined] = [deps.storage.host, { vm: step.vm, xml }];
  await storage.prepare(defined, null);
  const number = vmNumber(parsed.uuid);
  const prepared = prepareDefinition(storage.withBackingImages(defined), { number });
  // A tool that restores or reverts the VM names the images itself.
  const disks =
    step.record.onlyByTool === true
      ? []
      : await deps.presence.doubtsBeforeStart(step.record, xml, prepared, () => deps.filesOfOthers(step.vm));
  if (disks.length > 0) {
    await deps.storage.leaveAfterEnd(step.vm, ["starting"]);
    return { kind: "disks-in-doubt", vm: step.vm, definition: step.record.definition, disks };
  }
  const own = await deps.hypervisor.copyBootFiles(step.vm, prepared);
  // The tap of an Open vSwitch port can be gated only once it exists, and so can a process, so the guest starts paused.
  const paused = hasGatedPorts(parsed) || storage.needsConfining(defined);
  deps.pauses.delete(step.vm);
  const starter = await deps.toolStarts().start(step.record, parsed, own, async () => {
    await deps.domains().prepareBoot(step.vm, parsed.uuid);
    if (paused) deps.pauses.add(step.vm);
    await deps
      .guard()
      .whileStarting(step.vm, () =>
        deps.hypervisor.start(step.vm, withErrorDefaults(own), { paused, memoryMib: parsed.memoryMib }),
      );
  });
  if (starter === "nobody") {
    await deps.storage.leaveAfterEnd(step.vm, ["starting"]);
    return { kind: "not-started", vm: step.vm };
  }
  if (!paused || starter === "tool-ended") return DONE;
  await deps.ruleset.hookPorts(step.vm);
  await storage.confine(defined);
  if (starter === "own") await resume(step.vm, deps);
  return DONE;
}

async function resume(vm: string, { hypervisor, pauses }: VmDeps): Promise<void> {
  await hypervisor.resume(vm);
  pauses.delete(vm);
}

async function addToRuleset(
  record: VmRecord,
  { definitions, likelyHolders, ruleset }: VmDeps,
): Promise<void> {
  await addRecordToRuleset(record, ruleset, (digest) => definitions.find(digest, likelyHolders()));
}

function failed(code: ErrorCode, message: string, hint: string): VmOutcome {
  return { kind: "failed", error: { code, message, hint } };
}
