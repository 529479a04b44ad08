import { VmIdSchema } from "./record.ts";
import type { VmReport } from "../messages/vm.ts";
import { printable } from "../util/printable.ts";
import { isAsciiName } from "./names.ts";

/** The running domains that are not reported as instances. Consent to the end of a namesake must not cover the VM. */
export function otherDomains({ namesakes = [], unmanaged = [], copies }: VmReport): string[] {
  const isReported = (name: string) =>
    isAsciiName(name) ? VmIdSchema.safeParse(name).success : copies.some(({ vm }) => vm === name);
  return [
    ...namesakes.map((name) => `${name} (unmanaged)`),
    ...unmanaged.flatMap(({ domain }) => (isReported(domain) ? [] : printable(domain))),
  ];
}

/** The memory of a host's unmanaged VMs. A domain that is being adopted or released `isCounted` as a managed VM already. */
export function unmanagedMemoryMib(
  { unmanaged = [] }: VmReport,
  isCounted: (domain: string) => boolean,
): number {
  return unmanaged.reduce((sum, { domain, memoryMib = 0 }) => (isCounted(domain) ? sum : sum + memoryMib), 0);
}
