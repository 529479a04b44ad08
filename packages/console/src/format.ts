import type { HostNames } from "@quorate/contracts/host-names";
import type { JournalRow } from "@quorate/journal-file";
import type { VmLine, NodeLine } from "@quorate/queries";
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
  if (unknown.length === 0) return "Fenced: its lease has expired, and its gates are closed.";
  return `Fenced: its lease has expired. ${unknown.length > 3 ? `${unknown.length} VMs` : unknown.join(", ")} may still run there.`;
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
  if (ms >= 7_200_000) return `${Math.round(ms / 3_600_000)} h`;
  if (ms >= 180_000) return `${Math.round(ms / 60_000)} min`;
  return ms < 10_000 ? `${(ms / 1000).toFixed(1)} s` : `${Math.round(ms / 1000)} s`;
}

export function moment(ms: number): string {
  return `${day(ms)}, ${clock(ms)}`;
}

/** Returns a decision's message with host names. Its VM may be forgotten by now, so the row supplies that name. */
export function messageOf({ message, facts }: JournalRow, hosts: HostNames): string {
  const vm = facts["vm"];
  return (typeof vm === "string" ? hosts.keeping([vm]) : hosts).inText(message);
}

export function rowName({ run, seq }: JournalRow): string {
  return `${run} ${seq}`;
}

/** For text that begins with a host. A host's own name keeps its spelling. */
export function hostFirst(text: string): string {
  return text.replace(/^node (?=\d)/, "Node ");
}

/** Turns a note of the commands, such as "it is unprotected", into a sentence. */
export function sentence(note: string): string {
  return note.replace(
    /^(?:it|its|a|no|the|to|when|on|somebody|disk)(?= )/,
    (word) => word.charAt(0).toUpperCase() + word.slice(1),
  );
}

export function memoryText(mib: number): string {
  return mib < 1024 ? `${mib} MiB` : `${gib(mib)} GiB`;
}

/** Numeric order puts vm2 before vm10. */
export const { compare: compareNames } = new Intl.Collator("en", { numeric: true });

/** A configured time, exactly. */
export function timeText(ms: number): string {
  return ms >= 120_000 && ms % 60_000 === 0 ? `${ms / 60_000} min` : `${ms / 1000} s`;
}
