/** What `vm adopt` says about the VMs whose adoption it did not complete. */
import { isOutcomeUnknown, type QuorateError, quotedForShell } from "@quorate/contracts";

export interface LeftVm {
  readonly vm: string;
  readonly why: string;
  readonly hint: string;
  /** True if it is managed, but was not migrated to a process that can be fenced, or not replicated. Null if that is not known. */
  readonly managed: boolean | null;
}

/** `isDefined`: the error came after Quorate had accepted the VM's definition. */
export function failedEntry(
  vm: string,
  error: QuorateError,
  isDefined: boolean,
  isToMigrate: boolean,
): LeftVm {
  const managed = isDefined || (isOutcomeUnknown(error) ? null : false);
  const state =
    managed === null
      ? "It is not known whether the VM is managed now (quorate vm list)."
      : managed
        ? `The VM is managed${isToMigrate ? ", but fails over only with proof that its host is off until it has been migrated" : ""}.`
        : "The VM is not managed, and stays as it was.";
  const hint = `${error.hint} ${state} To try again: quorate vm adopt ${quotedForShell(vm)}`;
  return { vm, why: error.message, hint, managed };
}

export function summaryOf(adopted: number, left: readonly LeftVm[]): string {
  const names = (managed: boolean | null) =>
    left.flatMap((each) => (each.managed === managed ? each.vm : []));
  const [unfinished, unknown] = [names(true), names(null)];
  return `${[
    `${adopted + unfinished.length} of ${adopted + left.length} VMs are managed by Quorate now.`,
    ...(unfinished.length === 0 ? [] : [`Not completed: ${unfinished.join(", ")}.`]),
    ...(unknown.length === 0 ? [] : [`Not known: ${unknown.join(", ")}.`]),
  ].join(" ")}\n`;
}
