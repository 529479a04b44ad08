import type { VmLine, NodeLine } from "@quorate/queries";
import { currentCopies } from "@quorate/queries/copy-texts";
import type { Tone } from "./mark.tsx";

export function toneOfNode({ state }: NodeLine): Tone {
  switch (state) {
    case "joined":
      return "good";
    case "suspect":
    case "one-way":
      return "warn";
    case "left":
      return "off";
    case "unknown":
      return "unknown";
    default:
      return "bad";
  }
}

/** Fencing closes the host's gates. It does not stop a VM that no gate covers, or one that is unprotected. */
export function fenceText(fence: "yes" | "pending", lines: readonly Pick<VmLine, "vm" | "state">[]): string {
  if (fence === "pending") return "Not fenced yet: it may still run VMs.";
  const unknown = lines.filter(({ state }) => state === "unknown").map(({ vm }) => vm);
  const fenced = "Fenced: its lease has expired, and its gates are closed.";
  if (unknown.length === 0) return fenced;
  return `${fenced} ${unknown.length > 3 ? `${unknown.length} VMs` : unknown.join(", ")} may still run there.`;
}

export function toneOfVm({ state, wanted, movingTo, blocked, troubles, replication }: VmLine): Tone {
  if (state === "unknown") return "unknown";
  if (movingTo !== null || state === "migrating" || state === "starting") return "busy";
  if (wanted !== "running") return troubles.length === 0 ? "off" : "warn";
  const lacksCopy = replication !== undefined && currentCopies(replication).length < 2;
  if (state === "running") return troubles.length === 0 && blocked === null && !lacksCopy ? "good" : "warn";
  return "bad";
}

export function gib(mib: number): string {
  return mib % 1024 === 0 || mib >= 10_240 ? `${Math.round(mib / 1024)}` : (mib / 1024).toFixed(1);
}

export function plural(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}

/** The formatters are created once, because creating one costs far more than using it. */
const CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const DAY = new Intl.DateTimeFormat("en-GB", { weekday: "short", day: "numeric", month: "short" });

export function clock(time: number | Date): string {
  return CLOCK.format(time);
}

export function day(ms: number): string {
  return DAY.format(ms);
}

export function seconds(ms: number): string {
  return ms < 10_000 ? `${(ms / 1000).toFixed(1)} s` : `${Math.round(ms / 1000)} s`;
}

export function moment(ms: number): string {
  return `${day(ms)}, ${clock(ms)}`;
}
