import { doubtsOf } from "@quorate/contracts";
import { backOffUs, wakeAt } from "@quorate/core-step";
import { samePlacement } from "../../placement.ts";
import { withMoveHold } from "../disk-moves.ts";
import { candidateNodes, lacksDisk } from "../place.ts";
import { newestRecord } from "../queries.ts";
import { endsOf, noteCrash, setEnds } from "../restart-limit.ts";
import { block, type OwnedEntry, type RelocatorContext } from "../state.ts";
import { dropOwner } from "../vm-state.ts";
import { watchPlacement } from "./placement-end.ts";

const RETRY_FIRST_US = 500_000;
export const RETRY_MOST_US = 10_000_000;

/** Handles the state `placed`. If the VM ends although it should run, that is a failure, and it is tried again later. */
export function reviewPlaced(context: RelocatorContext, entry: OwnedEntry): void {
  const { vm, placement } = entry;
  const { owner } = entry.state;
  const end = watchPlacement(context, entry);
  if (end === null) return;
  dropOwner(context, entry);
  const record = newestRecord(context, vm)?.record;
  if (
    record !== undefined &&
    withMoveHold(context, entry, record).hold !== undefined &&
    end.code !== undefined
  ) {
    entry.retryAtUs = context.nowUs + RETRY_MOST_US;
    block(
      context,
      vm,
      "VM_FAILED",
      `The disks of ${vm} could not be held on node ${owner}: ${end.why}`,
      owner,
    );
  }
  if (record?.wanted !== "running") return;
  if (record.onlyByTool === true || doubtsOf(record).length > 0) return;
  // The VM was started again before its ordered end was reported.
  const given = context.masterState.lastSent[owner]?.given[vm];
  if (given?.wasStopped === true && samePlacement(given.placement, placement) && end.code === undefined) {
    entry.wasStopped = true;
    return;
  }
  // A claim removes `firstNode`, so a tool on the owner has ended the instance since, and is starting the next.
  if (record.firstNode === owner && samePlacement(record.placement, placement) && end.code === undefined)
    return;
  if (end.code === "VM_ENDED" || end.code === "VM_SHUT_DOWN")
    setEnds(context, entry, endsOf(context, entry) + 1);
  if (end.code === "VM_ENDED") noteCrash(context, entry);
  entry.failures += 1;
  const others = candidateNodes(context).filter(
    ({ node, memoryMib }) => memoryMib > 0 && !entry.tries.includes(node) && node !== owner,
  );
  // After its first crash a VM is restarted on the same host. If it fails again, it goes elsewhere.
  // With VM_ENDED the VM had been running there, so nothing is known against the host.
  const stays = end.code === "VM_ENDED" && entry.failures === 1 && !lacksDisk(context, owner);
  if (stays) entry.tries = context.nodes.filter((node) => node !== owner);
  else entry.tries = others.length === 0 ? [owner] : [...entry.tries, owner];
  entry.retryAtUs = context.nowUs + backOffUs(RETRY_FIRST_US, RETRY_MOST_US, entry.failures - 1);
  wakeAt(context, entry.retryAtUs);
  const where = stays ? "there" : "on another host if possible";
  const message = `${vm} does not run on node ${owner}: ${end.why} It will be retried, ${where}.`;
  block(context, vm, "VM_FAILED", message, owner);
}
