/** Follows the hosts and VMs through one `quorate shutdown`, to tell what it explains from what has failed meanwhile. */
import type { NodeId } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import {
  beginningOf,
  isAdmission,
  isJoining,
  isRemoval,
  isSilence,
  isStart,
  isStop,
  isVmOrder,
  peerOf,
  vmFailureOf,
} from "./rows.ts";
import { CAUSE_MS } from "./timing.ts";

export function isShutdownOrder({ code, facts }: JournalRow): boolean {
  return code === "CLUSTER_SHUTDOWN" && facts["step"] === "ordered";
}

export function isFailedPowerOff({ code, facts }: JournalRow): boolean {
  return code === "CLUSTER_SHUTDOWN" && facts["step"] === "failed";
}

function isFailure(row: JournalRow): boolean {
  const isStoreFault = row.event === "quorum.amnesia_found" || row.event === "config.store_failed";
  return isSilence(row) || row.new === "one-way" || isStoreFault || beginningOf(row) === "fault";
}

export class Shutdown {
  /** The hosts that have taken the order, and have not joined the cluster since. */
  readonly #hosts = new Map<NodeId, { bootId: string; phase: "ordered" | "stopped" | "returning" }>();
  readonly #back = new Set<NodeId | null>();
  /** The VMs that wait for their next start. */
  readonly #vms = new Set<string>();
  #failedMs = Number.NEGATIVE_INFINITY;

  /** Must be given every decision about hosts, in order. */
  takesHostRow(row: JournalRow): boolean {
    const { node, bootId, code } = row;
    if (isShutdownOrder(row)) this.#hosts.set(node, { bootId, phase: "ordered" });
    if (isAdmission(row)) this.#back.add(peerOf(row));
    if (code === "HOST_WENT_DOWN") this.#hosts.delete(node);
    const host = this.#hosts.get(node);
    if (host === undefined) return false;
    if (bootId !== host.bootId || (host.phase === "stopped" && isStart(row))) host.phase = "returning";
    else if (isStop(row)) host.phase = "stopped";
    if (isFailedPowerOff(row) || (host.phase === "returning" && isJoining(row))) this.#hosts.delete(node);
    // Stopping a node also stops its NATS server.
    if (code === "CLUSTER_SHUTDOWN" || (code === "BUS_AWAY" && host.phase === "stopped")) return true;
    // The master role may pass to a host that is powering off, where systemd starts no more units.
    if (code === "SERVICE_FAILED" && host.phase !== "returning") return true;
    if (isFailure(row) || (code === "NODE_SILENT" && host.phase !== "returning")) {
      this.#failedMs = row.wallMs;
      return false;
    }
    // An election that follows a failure belongs to that failure.
    return (
      beginningOf(row) !== "symptom" && (host.phase !== "ordered" || row.wallMs - this.#failedMs > CAUSE_MS)
    );
  }

  /** Must be given every decision about VMs, in order. */
  takesVmRow(row: JournalRow, vm: string): boolean {
    if (isVmOrder(row) || vmFailureOf(row) !== null) {
      this.#vms.delete(vm);
      return false;
    }
    if (this.#hosts.has(row.node)) this.#vms.add(vm);
    const isBack = ["VM_PLACED", "VM_STARTED", "VM_REACHABLE"].includes(row.code);
    return isBack ? this.#vms.delete(vm) : this.#vms.has(vm);
  }

  /** Whether a decision of a host that has just joined is still part of the cluster's start. */
  isSettling(row: JournalRow): boolean {
    // The first master removes the hosts that are slower to start.
    if (isRemoval(row)) return !this.#hosts.has(row.node) && !this.#back.has(peerOf(row));
    const losesRole = row.event === "quorum.role_changed" && row.new !== "master";
    return beginningOf(row) === "routine" && !losesRole && !isStop(row) && !isFailure(row);
  }
}
