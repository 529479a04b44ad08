/** Follows a guest that QEMU pauses for lack of space, through the retries, until it runs again. */
import { fullDiskText, type InstanceReport } from "@quorate/contracts";
import { samePlacement } from "../placement.ts";
import type { VmFacts } from "./facts.ts";
import type { SeenInstance } from "./operations.ts";
import type { VmContext } from "./state.ts";

/** QEMU repeats the failed write as soon as the VM is resumed, so a storage that is still full pauses it sooner. */
const RUNS_AFTER_US = 3_000_000;
/** The event with a pause's cause may come late, but not for all the retries within this time. */
const OTHER_CAUSE_AFTER_US = 30_000_000;

export function takeFullDisk(context: VmContext, facts: VmFacts, { state, fullDisk }: SeenInstance): void {
  const { vm, instance } = facts;
  if (facts.full !== undefined && !samePlacement(facts.full.placement, instance?.placement))
    facts.full = undefined;
  if (instance?.placement == null) return;
  if (fullDisk !== undefined) {
    if (facts.full === undefined) {
      const message = `${vm} was paused, because ${fullDiskText(fullDisk)}. It continues by itself once there is space.`;
      context.recordReason("VM_STORAGE_FULL", message, {
        vm,
        disk: fullDisk.disk,
        storage: fullDisk.storage ?? null,
      });
    }
    facts.full = {
      disk: fullDisk,
      placement: instance.placement,
      sinceUs: facts.full?.sinceUs ?? context.nowUs,
      lastAtUs: context.nowUs,
    };
  } else if (state === "paused" && context.nowUs >= (facts.full?.lastAtUs ?? 0) + OTHER_CAUSE_AFTER_US) {
    facts.full = undefined;
  } else if (
    facts.full !== undefined &&
    state === "running" &&
    context.nowUs >= instance.sinceUs + RUNS_AFTER_US
  ) {
    const { disk } = facts.full.disk;
    const pausedMs = Math.round((instance.sinceUs - facts.full.sinceUs) / 1000);
    context.recordReason(
      "VM_STORAGE_FREED",
      `${vm} runs again: disk ${disk} no longer reports a lack of space.`,
      {
        vm,
        disk,
        pausedMs,
      },
    );
    facts.full = undefined;
    facts.relapses = null;
  }
}

/** Somebody else's pause is not tried again, so nothing is known about the storage during it. */
export function fullDiskReport({ full, instance }: VmFacts): Pick<InstanceReport, "fullDisk"> {
  if (full === undefined || instance === null || !samePlacement(full.placement, instance.placement))
    return {};
  const waits = instance.state === "running" || (instance.state === "paused" && instance.held !== true);
  return waits ? { fullDisk: full.disk } : {};
}
