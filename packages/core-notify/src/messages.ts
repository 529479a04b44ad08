/** The texts of the opening and the closing message. */
import type { Finding, Incident, Observation } from "./types.ts";

/** These limits keep a message readable on a phone. The JSON form lists all VMs. */
const FINDINGS_SHOWN = 8;
const VMS_SHOWN = 12;
const VMS_IN_TITLE = 4;
/** The text of a finding with such a key names its VM. */
const VM_KEYS = ["vm", "guest", "loop"];

interface Text {
  readonly title: string;
  readonly lines: readonly string[];
}

interface Background {
  readonly cause: string | null;
  readonly vmStates: ReadonlyMap<string, string>;
}

/** `findings` begins with the most important one. */
export function openingText(findings: readonly Finding[], vms: readonly string[], more: Background): Text {
  const [first] = findings;
  // That a VM does not run is said by its state, which is newer.
  const shown = findings.filter((each) => each === first || each.event !== undefined || !isAboutVm(each));
  const texts = [...new Set(shown.map(({ text }) => text))];
  const remedies = new Set(findings.flatMap(({ remedy }) => remedy ?? []));
  // A fault has not affected the VMs that planned work names at the same time.
  const ofPlans = findings.flatMap((each) => (each !== first && each.isPlanned === true ? each.vms : []));
  const others = vms.filter(
    (vm) => !ofPlans.includes(vm) && !VM_KEYS.some((kind) => first?.key === `${kind}:${vm}`),
  );
  const rest = others.length > VMS_IN_TITLE ? ` and ${others.length - VMS_IN_TITLE} more` : "";
  const affected =
    others.length === 0 ? "" : `; affected: ${others.slice(0, VMS_IN_TITLE).join(", ")}${rest}`;
  return {
    title: `${firstSentence(first?.text ?? "")}${affected}`,
    lines: [
      ...some(texts, FINDINGS_SHOWN),
      ...(texts.includes(more.cause ?? "") ? [] : causeLines(more)),
      ...vmLines(vms, more).filter((line) => !texts.includes(line)),
      ...[...remedies].slice(0, 3).map((remedy) => `What to do: ${remedy}`),
    ],
  };
}

export function closingText(
  { opening, items, vms }: Incident,
  more: Background,
  results?: Observation["results"],
): Text {
  const [result] = items.flatMap(({ key }) => results?.get(key)?.text ?? []);
  if (result !== undefined) return { title: firstSentence(result), lines: [result, ...vmLines(vms, more)] };
  const returns = Math.max(0, ...items.map((item) => (item.isCause ? item.returns : 0)));
  const again =
    returns === 0 ? [] : [`It happened ${returns} more ${returns === 1 ? "time" : "times"} meanwhile.`];
  // The only VMs that a shutdown names are those that were stopped just before it.
  const hasStops = vms.length > 0 && items.every(({ code }) => code === "CLUSTER_SHUTDOWN");
  const stops = hasStops
    ? ["These VMs were stopped just before the shutdown, so they did not start with the hosts:"]
    : [];
  return {
    title: `Resolved: ${opening.title}`,
    lines: ["This incident is over.", ...again, ...causeLines(more), ...stops, ...vmLines(vms, more)],
  };
}

function isAboutVm({ key }: Finding): boolean {
  return key.startsWith("vm:");
}

function causeLines({ cause }: Background): string[] {
  return cause === null ? [] : [`Cause: ${cause}`];
}

function vmLines(vms: readonly string[], { vmStates }: Background): readonly string[] {
  return some(
    vms.flatMap((vm) => vmStates.get(vm) ?? []),
    VMS_SHOWN,
  );
}

function some(lines: readonly string[], limit: number): readonly string[] {
  if (lines.length <= limit) return lines;
  return [...lines.slice(0, limit), `${lines.length - limit} more are not listed here.`];
}

function firstSentence(text: string): string {
  return text.replace(/\.(?: [A-Z].*)?$/s, "");
}
