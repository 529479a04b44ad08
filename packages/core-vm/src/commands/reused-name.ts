/** When a running domain may be adopted under the name of a forgotten or released VM (ADR 116). */
import { QuorateError, quotedForShell, type VmId, type VmRecord } from "@quorate/contracts";
import { isDone } from "../desired.ts";
import { isGivenUp, runsHandedBack } from "../placement.ts";
import { releasedError } from "./taken.ts";
import { basisIn, type CommandView, type HostVersions, needOfAllHosts } from "./view.ts";

/** `earlier` is the newest record with the domain's name. */
export function objectionToReuse(hosts: HostVersions, earlier: VmRecord): QuorateError | null {
  const { vm } = earlier;
  const name = quotedForShell(vm);
  if (!isGivenUp(earlier)) return notEnded(vm);
  // The other hosts would count on a reset from the first moment, when this host has not armed its watchdog yet.
  if (earlier.watchdogUs !== undefined)
    return new QuorateError(
      "UNSAFE",
      `The earlier VM ${vm} relied on a watchdog, so a VM of this name can be adopted only while it is off.`,
      `virsh shutdown ${name}, and when it is off: quorate vm adopt ${name} && quorate vm start ${name}`,
    );
  // A host that is away may have a later record of the earlier VM, and a master with 1.1.0 would destroy the new one.
  return needOfAllHosts(hosts, "Adopting a running VM under the name of an earlier one");
}

/**
 * Returns the last record of the earlier VM with this name, with all commands for that VM counted as applied. Returns null
 * if there was none. Throws QuorateError.
 */
export function predecessorToAdopt(view: CommandView, vm: VmId): VmRecord | null {
  const { stored, desired, current } = basisIn(view, vm);
  if (current === undefined) return null;
  if (runsHandedBack(current.record)) throw releasedError(current);
  const isSettled = desired === undefined || isDone(stored, desired);
  const objection = isSettled ? objectionToReuse(view, current.record) : notEnded(vm);
  if (objection !== null) throw objection;
  return { ...current.record, applied: Math.max(desired?.serial ?? 0, current.record.applied ?? 0) };
}

function notEnded(vm: VmId): QuorateError {
  const hint = "Try again in a moment; if its host is away, when that is back.";
  return new QuorateError("MACHINE_BUSY", `The earlier VM ${vm} is still being removed.`, hint);
}
