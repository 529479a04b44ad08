import type { FailbackWait } from "@quorate/contracts";

/** Returns a clause that follows the VM's name or "it". */
export function failbackText({ to, why, inMs }: FailbackWait): string {
  if (inMs === undefined) return `does not fail back to node ${to} now: ${why}`;
  const seconds = Math.ceil(inMs / 1000);
  const time = seconds < 120 ? `${seconds} s` : `${Math.ceil(seconds / 60)} min`;
  return `fails back to node ${to} in ${time} at the earliest: ${why}`;
}
