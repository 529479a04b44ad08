/** `vm protect` and `vm unprotect` (ADR 114). Each VM's host decides whether it can follow, in `agent/protection.ts`. */
import {
  MARK_CAUSE_TEXTS,
  type MarkCause,
  type NodeId,
  QuorateError,
  type VmCommandOf,
  type VmId,
} from "@quorate/contracts";
import { unknownVm } from "./view.ts";

export interface HostedVm {
  readonly vm: VmId;
  readonly node: NodeId;
}

/** A managed VM as `vm list` shows it. `keeper` is the host that has its record. */
export interface ListedVm {
  readonly vm: VmId;
  readonly keeper: NodeId;
  readonly state: string;
  readonly wanted: string;
  readonly unprotected: boolean;
  readonly runsWithoutQuorum?: MarkCause | undefined;
}

export interface ProtectionFacts {
  readonly listed: readonly ListedVm[];
  /** The VMs that an operator has left unprotected. */
  readonly marked: readonly HostedVm[];
  /** The hosts that are not members. Null without a master. */
  readonly away: readonly NodeId[] | null;
}

export interface ProtectionFailure {
  readonly why: string;
  /** The host may have carried out the request. */
  readonly isUnknown?: boolean;
}

export interface ChosenVm extends HostedVm {
  /** Set if the VM runs on without a quorum even when no operator asks for that. */
  readonly cause?: MarkCause | undefined;
}

/** Returns the VMs whose hosts get the request. Throws QuorateError. */
export function planProtect(
  { listed, marked, away }: ProtectionFacts,
  { names, isWanted }: Omit<VmCommandOf<"protect">, "kind">,
): readonly ChosenVm[] {
  const causes = new Map(listed.map(({ vm, runsWithoutQuorum }) => [vm, runsWithoutQuorum]));
  const withCause = ({ vm, node }: HostedVm) => ({ vm, node, cause: causes.get(vm) });
  if (names === "all" && isWanted) return marked.map(withCause);
  const chosen =
    names === "all"
      ? listed.filter(({ state }) => state !== "stopped")
      : names.map((vm) => requireListed(listed, vm));
  if (!isWanted && chosen.some(({ unprotected }) => !unprotected) && away === null)
    throw new QuorateError(
      "MACHINE_BUSY",
      "A quorum has to store that a VM is unprotected, and there is no master.",
      "Bring the quorum back first. See: quorate status",
    );
  return chosen.map(({ vm, keeper }) => withCause({ vm, node: keeper }));
}

export function requireListed<Vm extends ListedVm>(listed: readonly Vm[], vm: VmId): Vm {
  const found = listed.find((each) => each.vm === vm);
  if (found === undefined) throw unknownVm(vm);
  return found;
}

/** Says what the VMs are now. Throws QuorateError MACHINE_BUSY, which says that too, if any has failed. */
export function protectionOutcome(
  chosen: readonly ChosenVm[],
  isWanted: boolean,
  failures: ReadonlyMap<VmId, ProtectionFailure>,
): string[] {
  if (chosen.length === 0) return [`No VM ${isWanted ? "is unprotected" : "runs"}.`];
  const state = isWanted
    ? "protected."
    : "unprotected: it runs on without Quorate, and is not started elsewhere if its host fails.";
  const done = chosen.flatMap(({ vm, node, cause }) => {
    if (failures.has(vm)) return [];
    return isWanted && cause !== undefined
      ? `${vm} on node ${node} runs on without a quorum all the same, because ${MARK_CAUSE_TEXTS[cause]}.`
      : `${vm} on node ${node} is ${state}`;
  });
  if (failures.size === 0) return done;
  const failed = [...failures].map(([vm, { why, isUnknown }]) =>
    isUnknown === true
      ? `It is not known whether ${vm} is protected now: ${why}.`
      : `${vm} stays ${isWanted ? "unprotected" : "protected"}: ${why}.`,
  );
  throw new QuorateError(
    "MACHINE_BUSY",
    [...failed, ...done].join("\n"),
    "See: quorate status; quorate vm list",
  );
}
