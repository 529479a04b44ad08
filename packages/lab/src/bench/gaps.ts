/** Converts an observation of the cluster address into sample values. */
import type { TallyReport } from "../watch/tally.ts";
import { latenessOf } from "./stalled-samples.ts";

export function gapsOf(report: TallyReport): Record<string, number> {
  return {
    vip_gap_ms: report.silence.icmp.longestMs,
    arp_gap_ms: report.silence.arp.longestMs,
    service_gap_ms: report.silence.http.longestMs,
    dual_ms: report.dualMs,
    ...latenessOf(report),
  };
}
