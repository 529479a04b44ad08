/** Decides how the wrapper is answered when libvirt runs qemu-img on an image of a managed VM (ADR 79). */
import type { VmId } from "@quorate/contracts";
import type { VmHostState } from "../agent/state.ts";
import { objectionToToolStart } from "../agent/tool-starts.ts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { belongsTo } from "./views.ts";

export interface ImageCommand {
  readonly vm: VmId;
  readonly stored: StoredRecord | undefined;
  /** Whether the disks can be written only under a hold. */
  readonly needsHold: boolean;
  /** If so, the command is for another domain with the same disk. */
  readonly hasProcess: boolean;
  /** The hold of an earlier command. An `idle` one waits for the next disk. */
  readonly hold: "none" | "idle" | "busy";
}

/** With `pass`, the wrapper runs the command itself. */
export function planImageCommand(
  host: VmHostState,
  { vm, stored, needsHold, hasProcess, hold }: ImageCommand,
  nowUs: number,
): "pass" | "hold" | { readonly objection: string } {
  if (!needsHold && stored?.record.storage === "local") return "pass";
  if (hasProcess) return { objection: "it is running" };
  if (hold !== "none") return hold === "idle" ? "hold" : { objection: "another snapshot still has them" };
  const objection = objectionToToolStart(host, vm, nowUs);
  if (objection !== null) return { objection };
  if (stored === undefined || !belongsTo(host.config.node, stored))
    return { objection: "it does not belong to this host" };
  if (!needsHold && (stored.record.released?.to ?? null) !== null)
    return {
      objection: "it was stopped during a live migration, whose target may still have them. Start it once",
    };
  return needsHold ? "hold" : "pass";
}
