/** `vm protect` and `vm unprotect` (ADR 46). Each VM's host decides whether it can follow, in `agent/protection.ts`. */
import { type NodeId, nodesText, QuorateError, type VmCommandOf, type VmId } from "@quorate/contracts";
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
}

export interface ProtectionFacts {
  readonly listed: readonly ListedVm[];
  /** The VMs that any host has stored as unprotected. */
  readonly marked: readonly HostedVm[];
  /** The hosts that are not members. Null without a master. */
  readonly away: readonly NodeId[] | null;
}

export interface ProtectionFailure {
  readonly why: string;
  /** The host may have carried out the request. */
  readonly isUnknown?: boolean;
}

/** Returns the VMs whose hosts get the request. Throws QuorateError. */
export function planProtect(
  { listed, marked, away }: ProtectionFacts,
  { names, isWanted }: Omit<VmCommandOf<"protect">, "kind">,
): readonly HostedVm[] {
  if (names === "all" && isWanted) return marked;
  const chosen =
    names === "all"
      ? listed.filter(({ state }) => state !== "stopped")
      : names.map((vm) => requireListed(listed, vm));
  // Every host must store the change, so without one of them the command would time out.
  if (!isWanted && chosen.some(({ unprotected }) => !unprotected) && away?.length !== 0) {
    const what =
      away === null ? "there is no master" : `${nodesText(away)} ${away.length === 1 ? "is" : "are"} away`;
    throw new QuorateError(
      "MACHINE_BUSY",
      `Every host has to store that a VM is unprotected, and ${what}.`,
      "Bring all hosts back, or remove those that are gone: quorate node remove NODE",
    );
  }
  return chosen.map(({ vm, keeper }) => ({ vm, node: keeper }));
}

export function requireListed<Vm extends ListedVm>(listed: readonly Vm[], vm: VmId): Vm {
  const found = listed.find((each) => each.vm === vm);
  if (found === undefined) throw unknownVm(vm);
  return found;
}

/** Says what the VMs are now. Throws QuorateError MACHINE_BUSY, which says that too, if any has failed. */
export function protectionOutcome(
  chosen: readonly HostedVm[],
  isWanted: boolean,
  failures: ReadonlyMap<VmId, ProtectionFailure>,
): string[] {
  if (chosen.length === 0) return [`No VM ${isWanted ? "is unprotected" : "runs"}.`];
  const state = isWanted
    ? "protected."
    : "unprotected: it runs on without Quorate, and is not started elsewhere if its host fails.";
  const done = chosen.flatMap(({ vm, node }) =>
    failures.has(vm) ? [] : `${vm} on node ${node} is ${state}`,
  );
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
