import type { NodeId } from "@quorate/contracts";

/** The warning shown before an operator confirms that a host is off. The console and the command share it. */
export function offWarning(id: NodeId, address: string): string[] {
  return [
    `You confirm that node ${id} (${address}) is switched off: it has no power, not merely no network.`,
    "Its VMs that still wait are then started on other hosts. If the host runs on, each of them runs twice, both copies write to the same disks, and their data is lost. Quorate cannot detect that from here.",
    "Your confirmation is valid until that host is heard again.",
  ];
}
