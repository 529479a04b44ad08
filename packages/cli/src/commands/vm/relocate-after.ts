/** What a VM's own value means, as the predicate of a sentence about the VM. */
export function relocateAfterText(ms: number | null): string {
  if (ms === null) return "waits for a lost host as long as machines.relocate_after says";
  return ms === 0 ? "does not wait for a lost host" : `waits ${ms / 1000} s for a lost host`;
}
