import type { NodeId } from "@quorate/contracts";
import { type Entry, seconds } from "./recorder.ts";

/**
 * Codes that occur in every failover and would only clutter a log. A script's `show` makes single ones visible again.
 * `quorate sim --scenario NAME --trace` prints all of them.
 */
const HIDDEN = new Set([
  "ADOPTED",
  "ANNOUNCED",
  "answer-missing",
  "COMMITTED",
  "FILE_REMOVED",
  "FILE_WRITTEN",
  "heard-both-ways",
  "LOADED",
  // This is the actuator repeating the evaluator's decision, which is logged just before it.
  "NOT_MASTER",
  "OK",
  "OPERATOR",
  "RESTAMPED",
  // This duplicates ROLE_TAKEN.
  "role-master",
]);
const MERGE_WINDOW_US = 60_000;
const WHO_WIDTH = 11;

/** `text` omits the VM name at the start of the entry's text. */
type Line = { entry: Entry; text: string; nodes: NodeId[]; vms: string[] };

/**
 * Renders one line per event. Identical entries that are close in time are merged, whether they come from several nodes
 * or from one node about several VMs.
 */
export function renderLog(entries: readonly Entry[], show: readonly string[]): string[] {
  const lines: Line[] = [];
  for (const entry of entries) {
    if (HIDDEN.has(entry.code) && !show.includes(entry.code)) continue;
    const { who } = entry;
    const [vm] = /^vm\d+(?= )/.exec(entry.text) ?? [];
    const text = vm === undefined ? entry.text : entry.text.slice(vm.length);
    const nodes = typeof who === "number" ? [who] : [];
    const vms = vm === undefined ? [] : [vm];
    // A line lists several nodes for the same VMs, or several VMs of one node, but never both.
    const alike = lines.findLast(
      (line) =>
        entry.atUs - line.entry.atUs <= MERGE_WINDOW_US &&
        line.nodes.length > 0 &&
        line.entry.code === entry.code &&
        line.text === text &&
        (typeof who === "number" && line.nodes.includes(who)
          ? line.nodes.length === 1
          : line.vms.join() === vms.join()),
    );
    if (typeof who !== "number" || alike === undefined) lines.push({ entry, text, nodes, vms });
    else if (!alike.nodes.includes(who)) alike.nodes.push(who);
    else if (vm !== undefined && !alike.vms.includes(vm)) alike.vms.push(vm);
  }
  return lines.map((line) => renderLine(line));
}

function renderLine({ entry, text, nodes, vms }: Line): string {
  const sorted = nodes.toSorted((left, right) => left - right);
  const who =
    typeof entry.who === "string" ? entry.who : `${sorted.length > 1 ? "nodes" : "node"} ${sorted.join(" ")}`;
  const code = entry.code === "" ? "" : `${entry.code}: `;
  return `${seconds(entry.atUs).padStart(6)}  ${who.padEnd(WHO_WIDTH)} ${code}${vms.join(", ")}${text}`;
}
