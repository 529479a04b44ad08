import { VmIdSchema } from "./record.ts";
import type { VmReport } from "../messages/vm.ts";
import { printable } from "../util/printable.ts";

/** The running domains that are not reported as instances. Consent to the end of a namesake must not cover the VM. */
export function otherDomains({ namesakes = [], unmanaged = [] }: VmReport): string[] {
  return [
    ...namesakes.map((name) => `${name} (unmanaged)`),
    ...unmanaged.flatMap(({ domain }) => (VmIdSchema.safeParse(domain).success ? [] : printable(domain))),
  ];
}
