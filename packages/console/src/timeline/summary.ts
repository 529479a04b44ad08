/** An incident in one line: what happened, and what came of it. */
import type { ReasonCode } from "@quorate/contracts";
import type { HostNames } from "@quorate/contracts/host-names";
import type { JournalRow } from "@quorate/journal-file";
import { hostFirst, messageOf, moment, plural, seconds } from "../format.ts";
import type { Tone } from "../mark.tsx";
import {
  beganMs,
  BLACKOUT_TITLE,
  blackoutText,
  type Incident,
  isAdmission,
  isElection,
  isSilence,
  isVmFault,
  type Outcome,
  outcomesOf,
  peerOf,
  removalsIn,
  type Stage,
  vmOf,
} from "@quorate/queries/incidents";

export interface Summary {
  tone: Tone;
  title: string;
  /** Sentences; empty if nothing more is known. */
  effect: string;
}

const NAMED_AT_MOST = 2;

const REMOVALS: Readonly<Record<string, string | undefined>> = {
  NODE_SILENT: "fell silent",
  NODE_ONE_WAY: "could not hear the master",
  NODE_LEFT: "left the cluster",
  NODE_LEAVES: "left the cluster",
  NODE_REBOOTED: "rebooted",
};

/** What can happen to a VM while its host stays in the cluster. */
const HOST_FAULTS: ReadonlySet<string> = new Set<ReasonCode>([
  "VM_LEASE_LAPSED",
  "VM_GATE_LATE",
  "VM_STORAGE_GONE",
  "VM_STRANDED",
  "VM_NO_ROOM",
  "DISKS_ALONE",
  "COPY_FAILED",
]);

/** Each follows "was" or "were", and precedes a host. */
export const STAGE_TEXTS: Readonly<Record<Exclude<Stage, "waiting">, string>> = {
  assigned: "assigned to",
  started: "started on",
  booting: "booting on",
  ready: "ready on",
  resumed: "resumed on",
  migrated: "live-migrated to",
};

/** Routine holds nothing that an administrator would ask about, such as a configuration that is committed again. */
export function isRoutine(incident: Incident): boolean {
  if (incident.rows.every(({ code }) => code === "VM_FOREIGN")) return true;
  return incident.kind === "routine" && !incident.rows.some((row) => isNews(row) || isAdmission(row));
}

/** The command that the console ran records the order itself. */
function isNews({ weight, code }: JournalRow): boolean {
  return weight === "important" && code !== "CONSOLE_ORDER";
}

export function summaryOf(incident: Incident, hosts: HostNames): Summary {
  const { kind, first, rows } = incident;
  const outcomes = outcomesOf(rows);
  const { tone, title, more = "" } = headOf(incident, hosts);
  const elected = rows.findLast(isElection);
  const back = kind === "loss" ? peersOf(rows.filter(isAdmission)) : [];
  const effects = [
    more,
    elected === undefined ? "" : `${hostFirst(hosts.of(elected.node))} became master.`,
    back.length === 0 ? "" : `${hostFirst(hostsText(back, hosts))} rejoined.`,
    ...outcomeTexts(
      outcomes,
      kind === "vm" && outcomes.length === 1 ? first.wallMs : beganMs(incident),
      hosts,
    ),
  ];
  return { tone, title, effect: effects.filter((text) => text !== "").join(" ") };
}

type Head = Pick<Summary, "tone" | "title"> & { more?: string };

function headOf(incident: Incident, hosts: HostNames): Head {
  const { kind, first, rows } = incident;
  const about = (nodes: readonly number[], what: string) => `${hostFirst(hostsText(nodes, hosts))} ${what}`;
  if (incident.blackout !== null)
    return {
      tone: "bad",
      title: BLACKOUT_TITLE,
      more: hosts.inText(`${blackoutText(incident.blackout).replace(/^a/, "A")}.`),
    };
  if (kind === "loss") return lossHead(incident, hosts);
  if (kind === "vm") return vmHead(incident, hosts);
  if (kind === "command" || kind === "shutdown") return { tone: "off", title: sentenceOf(first, hosts) };
  if (kind === "handover" && rows.some(isElection))
    return { tone: "busy", title: about([first.node], "handed over the master role") };
  const started = unique(rows.filter(({ event }) => event === "node.node_started").map(({ node }) => node));
  const admitted = peersOf(rows.filter(isAdmission));
  if (kind === "start" || (kind === "routine" && admitted.length > 0)) {
    const isReturn = admitted.length > 0 && started.every((node) => admitted.includes(node));
    const title = isReturn ? about(admitted, "rejoined") : `Quorate started on ${hostsText(started, hosts)}`;
    const crashed = unique(rows.filter(({ code }) => code === "HOST_WENT_DOWN").map(({ node }) => node));
    return {
      tone: "good",
      title,
      more: crashed.length === 0 ? "" : about(crashed, "had gone down without a clean shutdown."),
    };
  }
  const row = kind === "routine" ? (rows.find(isNews) ?? first) : first;
  const alike = unique(rows.filter(({ code }) => code === row.code).map(({ node }) => node)).filter(
    (node) => node !== row.node,
  );
  return {
    tone: kind === "fault" ? "warn" : "off",
    title: `${hosts.of(row.node)}: ${sentenceOf(row, hosts)}`,
    more: alike.length === 0 ? "" : `Likewise on ${hostsText(alike, hosts)}.`,
  };
}

function lossHead(incident: Incident, hosts: HostNames): Head {
  const { first, rows } = incident;
  const removals = removalsIn(incident);
  const [removal] = removals;
  if (removal !== undefined) {
    const isAlike = removals.every(({ code }) => code === removal.code);
    const what = (isAlike ? REMOVALS[removal.code] : undefined) ?? "dropped out of the cluster";
    const title = `${hostFirst(hostsText(incident.hosts, hosts))} ${what}`;
    return { tone: what === REMOVALS["NODE_LEFT"] ? "off" : "bad", title };
  }
  const own = rows.filter(({ node }) => node === first.node);
  const who = hostFirst(hosts.of(first.node));
  const isSuspended = own.some(
    ({ event, new: now }) => event === "quorum.role_changed" && now === "suspended",
  );
  return {
    tone: isSuspended ? "bad" : "warn",
    title: `${who} lost contact with ${hostsText(peersOf(own.filter(isSilence)), hosts)}`,
    more: isSuspended ? "It was suspended." : "",
  };
}

function vmHead({ first, rows }: Incident, hosts: HostNames): Head {
  const others = unique(rows.flatMap((row) => vmOf(row) ?? [])).filter((vm) => vm !== vmOf(first));
  const failure = rows.find(({ code }) => code === "VM_MOVE_FAILED" || code === "VM_FAILED");
  const isFault = failure !== undefined || isVmFault(first) || HOST_FAULTS.has(first.code);
  const { by } = first.facts;
  const isMove = first.code === "VM_MOVING";
  const restart = rows.find(({ code }) => code === "VM_GUEST_RESTARTED");
  const held = rows.findLast(({ code }) => code === "VM_RESTART_HELD" || code === "VM_CRASH_LOOP");
  const who = others.length === 0 ? vmOf(first) : `${others.length + 1} VMs`;
  const likewise = others.length === 0 ? "" : `, and ${plural(others.length, "more VM")} likewise`;
  const sentence = sentenceOf(first, hosts);
  // The message was written for the journal of one host.
  const where = /\b(?:here|this (?:host|node))\b/i.test(sentence) ? `${hosts.of(first.node)}: ` : "";
  const shortened =
    first.code === "VM_PROBE_FAILED"
      ? `${who} failed ${others.length === 0 ? "its probe" : "their probes"}`
      : null;
  return {
    tone: isFault ? "warn" : isMove ? "busy" : "off",
    title: isMove ? `Live migration of ${who}` : (shortened ?? `${where}${sentence}${likewise}`),
    more: [
      ...(typeof by === "string" && isMove ? [`Ordered by ${by}.`] : []),
      // The message says why the master moves a VM by itself.
      ...(isMove && typeof by !== "string" ? [messageOf(first, hosts)] : []),
      ...(restart === undefined || restart === first || others.length > 0 ? [] : ["It was restarted."]),
      ...[failure, held].flatMap((row) => (row === undefined || row === first ? [] : messageOf(row, hosts))),
    ].join(" "),
  };
}

/** One sentence for each stage. `fromMs` is the failure from which the times are counted. */
function outcomeTexts(outcomes: readonly Outcome[], fromMs: number | null, hosts: HostNames): string[] {
  return [...Map.groupBy(outcomes, ({ stage }) => stage)].map(([stage, group]) => {
    const who =
      group.length > NAMED_AT_MOST ? `${group.length} VMs` : group.map(({ vm }) => vm).join(" and ");
    if (stage === "waiting") return `${who} had to wait.`;
    const where = hostsText(unique(group.flatMap(({ node }) => node ?? [])), hosts);
    const isTimed = fromMs !== null && stage !== "assigned" && stage !== "booting";
    const after = isTimed
      ? ` after ${seconds(Math.max(...group.map(({ row }) => row.wallMs)) - fromMs)}`
      : "";
    return `${who} ${group.length === 1 ? "was" : "were"} ${STAGE_TEXTS[stage]} ${where}${after}.`;
  });
}

/** Leaves out what only the details show: a tool's own output, and the whole command with which an order ends. */
function sentenceOf(row: JournalRow, hosts: HostNames): string {
  const { by } = row.facts;
  const text = messageOf(row, hosts)
    .replace(/^nft failed: [^]*/, "An nftables command failed")
    .replace(/\n[^]*/, "")
    .replace(/\.$/, "")
    .replace(/(?<=until )\d{4}-[\d-]+T[\d:.]+Z/, (time) => moment(Date.parse(time)));
  if (typeof by !== "string") return text;
  const end = text.indexOf(` (${by} `);
  return (end === -1 ? text : text.slice(0, end)).replace(/^(?:An|The) operator/, () => by);
}

function hostsText(nodes: readonly number[], hosts: HostNames): string {
  return nodes.length > 3
    ? `${nodes.length} hosts`
    : hosts.list(nodes.toSorted((left, right) => left - right));
}

function peersOf(rows: readonly JournalRow[]): number[] {
  return unique(rows.flatMap((row) => peerOf(row) ?? []));
}

function unique<Of>(all: readonly Of[]): Of[] {
  return [...new Set(all)];
}
