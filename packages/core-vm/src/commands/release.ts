/** `vm release` (ADR 81), as the host on which it was given decides it. The VM's host adds the checks of `hand-back.ts`. */
import {
  type PlanSentences,
  QuorateError,
  quotedForShell,
  type ReleasedVm,
  type VmCommandOf,
  type VmId,
} from "@quorate/contracts";
import { type HostedVm, type ListedVm, type ProtectionFacts, requireListed } from "./protect.ts";

export interface ReleaseFacts extends Pick<ProtectionFacts, "away"> {
  readonly listed: readonly (ListedVm & { readonly rules?: object | undefined })[];
  readonly released: readonly HostedVm[];
}

export interface ReleasePlan extends HostedVm {
  readonly isManaged: boolean;
  readonly shouldRun: boolean;
  readonly hasRules: boolean;
  /** The VM is unprotected before its release, or protected after the release is undone. */
  readonly changesProtection: boolean;
}

/** Throws QuorateError. */
export function planRelease(
  facts: ReleaseFacts,
  { vm, undo }: Omit<VmCommandOf<"release">, "kind">,
): ReleasePlan {
  const plan = planOf(facts, vm, undo);
  // A request to a host that has just died would wait for its whole timeout.
  if (facts.away?.includes(plan.node) !== true) return plan;
  const message = `Node ${plan.node} is away, and ${vm} is there. Nothing was changed.`;
  throw new QuorateError("MACHINE_BUSY", message, "Bring it back first. See: quorate status");
}

function planOf({ listed, released }: ReleaseFacts, vm: VmId, undo: boolean): ReleasePlan {
  const node = released.find((each) => each.vm === vm)?.node;
  if (node !== undefined)
    return { vm, node, isManaged: false, shouldRun: false, hasRules: false, changesProtection: undo };
  const { keeper, wanted, unprotected, rules } = requireListed(listed, vm);
  const shouldRun = wanted === "running";
  const changesProtection = undo ? unprotected : shouldRun && !unprotected;
  return { vm, node: keeper, isManaged: true, shouldRun, hasRules: rules !== undefined, changesProtection };
}

/** `found` is the answer of the VM's host. `copies` says what becomes of the copies of the VM's replicated disks. */
export function releaseSentences(
  { vm, node, isManaged, shouldRun, hasRules }: ReleasePlan,
  found: ReleasedVm,
  copies: readonly string[],
): PlanSentences {
  const name = quotedForShell(vm);
  const needs = dependencyNotes(name, found).map((note) => `  ${note}`);
  if (!isManaged) return outcomeOnly([`${vm} is released already, on node ${node}.`, ...needs]);
  return {
    effects: [
      `${vm} ${found.isRunning ? "keeps running" : "stays off"} on node ${node}, as a plain libvirt domain without failover.`,
      ...copies,
      ...needs,
    ],
    obstacles: [],
    outcome: [
      `${vm} is released. To start it with its host, run on node ${node}: virsh autostart ${name}`,
      ...(hasRules ? [`  To remove its rules from the configuration: quorate vm forget ${name}`] : []),
    ],
    notes: shouldRun
      ? [
          "Until a running VM has been off once, do not save its memory, and take no snapshot after removing Quorate.",
        ]
      : [],
  };
}

export function undoSentences({ vm, isManaged }: ReleasePlan): PlanSentences {
  return outcomeOnly([`Quorate manages ${vm} ${isManaged ? "already" : "again"}.`]);
}

function outcomeOnly(outcome: string[]): PlanSentences {
  return { effects: [], obstacles: [], outcome, notes: [] };
}

/** Says what a released VM still needs of Quorate, and what ends that. */
function dependencyNotes(name: string, { dependsOn, volumes }: ReleasedVm): string[] {
  const restart = `which outlasts Quorate. One restart ends that: virsh shutdown ${name}, and when it is off, virsh start ${name}`;
  const notes = {
    drbd: `It writes through Quorate's DRBD device, ${restart}`,
    "nfs-client": `It writes through Quorate's NFS client, ${restart}`,
    reservation:
      "It writes under its host's key in Quorate's reservation, which a fence of that host, or its reboot without Quorate, may remove. Removing the reservation ends that, without a restart: see san.md in the manual.",
    "storage-gate":
      "So that it can start again, Quorate's packet filter lets all unmanaged VMs of its host reach the network storage, until you adopt or undefine it. Only the start guard then keeps them off a managed VM's disks.",
  };
  const activation = `After each boot of its host, start its libvirt pool, or run: lvchange --activate y ${volumes.map(quotedForShell).join(" ")}`;
  return [...dependsOn.map((each) => notes[each]), ...(volumes.length === 0 ? [] : [activation])];
}
