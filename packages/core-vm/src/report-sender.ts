import { isSameJson, type UnchangedReport, type VmReport } from "@quorate/contracts";
import { leaseVerdict, type VmHostState } from "./agent/state.ts";
import { silentHosts } from "./master/silent-hosts.ts";
import type { RelocatorState } from "./master/state.ts";

/** The body is repeated this often, for a reader that has missed it and does not ask. */
const BODY_EVERY_US = 30_000_000;

/**
 * Whether a report may be repeated without its body. That requires all members to be heard, because a silent one may have
 * restarted and lost the body. A host without a lease always sends the body, because fencing goes by its reports and it
 * cannot tell who hears them.
 */
export function mayAbridgeReport(host: VmHostState, relocator: RelocatorState, nowUs: number): boolean {
  const members = relocator.quorumStatus?.members;
  if (members === undefined || leaseVerdict(host, nowUs) !== "yes") return false;
  const silent = new Set(silentHosts(relocator, true, nowUs));
  return members.every((node) => relocator.cluster.reports[node] !== undefined && !silent.has(node));
}

/** Decides for one incarnation whether a report is sent whole, or only named as unchanged (ADR 71). */
export class ReportSender {
  #text = "";
  /** The records are most of a report. They are compared separately, because unchanged ones stay the same objects. */
  #records: VmReport["records"] = [];
  /** The sequence of the first report with the present content. */
  #since = 0;
  #lastBody = { sequence: 0, atUs: 0 };
  #isBodyWanted = false;

  /** Returns the message that replaces the report, or null if the report has to be sent whole. */
  abridge(report: VmReport, mayAbridge: boolean, nowUs: number): UnchangedReport | null {
    const { node, incarnation, sequence } = report;
    const text = JSON.stringify({ ...report, sequence: 0, records: [] });
    const isChanged = text !== this.#text || !isSameJson(report.records, this.#records);
    const isBodyDue = this.#isBodyWanted || nowUs >= this.#lastBody.atUs + BODY_EVERY_US;
    if (mayAbridge && !isChanged && !isBodyDue) return { node, incarnation, since: this.#since, sequence };
    if (isChanged) this.#since = sequence;
    this.#text = text;
    this.#records = report.records;
    this.#lastBody = { sequence, atUs: nowUs };
    this.#isBodyWanted = false;
    return null;
  }

  /**
   * Notes that a host could not use the message with this sequence, or needs the body anyway. Returns whether to report
   * again. If many hosts ask at once, one body answers them all.
   */
  want(sequence: number | undefined): boolean {
    if (sequence !== undefined && sequence < this.#lastBody.sequence) return false;
    this.#isBodyWanted = true;
    return true;
  }
}
