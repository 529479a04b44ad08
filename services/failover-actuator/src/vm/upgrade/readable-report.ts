import { isAsciiName, isPreviousRelease, type VmReport } from "@quorate/contracts";
import type { ClusterReader } from "@quorate/core-vm";

/**
 * Leaves out the unmanaged domains for whose names a host with 1.1.0 would reject the whole report. No managed VM has such
 * a name beside that release, so no master needs to know of them.
 */
export function readableByAll(
  report: VmReport,
  { nodes, reports }: Pick<ClusterReader, "nodes" | "reports">,
): VmReport {
  const isReadable = ({ vm }: { vm: string }) => isAsciiName(vm);
  if (report.copies.every(isReadable) || !nodes.some((node) => isPreviousRelease(reports[node])))
    return report;
  return { ...report, copies: report.copies.filter((each) => isReadable(each) || each.placement !== null) };
}
