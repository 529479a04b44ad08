import { hostsWithout, QuorateError, type VmReport } from "@quorate/contracts";

/**
 * Refuses `--relocate-after` while any node has an older version, which would silently drop the value from the VM's
 * record.
 */
export function requireRelocateAfter(reports: readonly VmReport[]): void {
  const byNode = Object.fromEntries(reports.map((report) => [report.node, report]));
  const nodes = reports.map(({ node }) => node);
  const old = hostsWithout("relocate-after", nodes, byNode);
  if (old.length === 0) return;
  throw new QuorateError(
    "MACHINE_BUSY",
    `--relocate-after needs a newer version of Quorate on node ${old.join(", node ")}. Nothing was changed.`,
    "Upgrade all hosts first. See: quorate upgrade --help",
  );
}

/** What a VM's own value means, as the predicate of a sentence about the VM. */
export function relocateAfterText(ms: number | null): string {
  if (ms === null) return "waits for a lost host as long as machines.relocate_after says";
  return ms === 0 ? "does not wait for a lost host" : `waits ${ms / 1000} s for a lost host`;
}
