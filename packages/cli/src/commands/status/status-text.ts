/** Formats `quorate status`: the verdict, then the problems with their remedies, then a few lines on the cluster. */
import {
  clusterRouteText,
  type HostNames,
  printable,
  type ReceivedReason,
  someNames,
} from "@quorate/contracts";
import {
  groupByCause,
  isSameStorageFault,
  type ProblemGroup,
  startingVms,
  type Status,
  troubledHosts,
  verdictOf,
} from "@quorate/queries";
import { statusDetails } from "./status-details.ts";

/** Colours text. Without colour support the text is returned unchanged. */
export interface Colors {
  good(text: string): string;
  bad(text: string): string;
  faint(text: string): string;
}

export const PLAIN: Colors = { good: (text) => text, bad: (text) => text, faint: (text) => text };

export interface StatusStyle {
  readonly hosts: HostNames;
  readonly colors: Colors;
  readonly isVerbose: boolean;
}

/** Without --verbose longer lists are cut, so that the verdict stays on the screen. */
const LISTED_HOSTS_LIMIT = 6;
const LISTED_PROBLEMS_LIMIT = 4;

export function statusText(status: Status, style: StatusStyle): string {
  const { hosts, colors, isVerbose } = style;
  const groups = groupByCause(status.degraded);
  const verdict = verdictOf(status);
  const others = troubledHosts(status).map(({ where, problems }) => ({
    where,
    groups: groupByCause(problems),
  }));
  const shown = isVerbose ? others : others.slice(0, LISTED_PROBLEMS_LIMIT);
  const count = others.reduce((sum, each) => sum + each.groups.length, groups.length);
  const headline = `${verdict}: ${verdictSentence(status, count, hosts)}`;
  const warnings = groupByCause(status.warnings ?? []);
  const blocks = [
    ...(status.maintenance === undefined ? [] : [[printable(status.maintenance.text)]]),
    ...groups.map((group) => groupLines(group, style)),
    ...shown.map((each) => [
      printable(each.where),
      ...each.groups.flatMap((group) => groupLines(group, style)),
    ]),
    ...(shown.length < others.length ? [["Further hosts have problems: quorate status --verbose"]] : []),
    ...warnings.map((group) => ["A warning until the upgrade is over:", ...groupLines(group, style)]),
    ...(status.notes === undefined
      ? []
      : [["Not a fault:", ...groupLines({ causes: status.notes, related: [] }, style)]]),
  ];
  const lines = [
    verdict === "OK" ? colors.good(headline) : colors.bad(headline),
    ...blocks.flatMap((block) => ["", ...block]),
    ...(blocks.length > 0 || isVerbose ? [""] : []),
    ...(isVerbose ? statusDetails(status, hosts, colors) : overview(status, style)),
  ];
  return `${lines.join("\n")}\n`;
}

function verdictSentence(status: Status, problems: number, hosts: HostNames): string {
  const here = hosts.of(status.node.id);
  if (status.quorate === "unknown") {
    return status.degraded.some(({ code }) => code === "not_running")
      ? `Quorate does not run on ${here}. Ask another host about the cluster.`
      : `${here} does not report its state. Ask another host about the cluster.`;
  }
  if (status.maintenance?.kind === "shutdown") return "a shutdown is in progress.";
  if (status.starting === true) return `${here} is starting.`;
  if (status.quorate === "no") return `${here} has no quorum and is suspended.`;
  if (status.leader === null) return `${here} knows no master.`;
  const count = `${problems} problem${problems === 1 ? "" : "s"}`;
  const waiting = status.machines?.waiting.length ?? 0;
  const state = waiting > startingVms(status) ? "not known to be running" : "starting";
  if (waiting > 0) return `${waiting === 1 ? "1 VM is" : `${waiting} VMs are`} ${state}; ${count}.`;
  return problems === 0 ? "nothing is degraded." : `the cluster is degraded; ${count}.`;
}

function groupLines({ causes, related }: ProblemGroup, { colors, isVerbose }: StatusStyle): string[] {
  const listed = (problems: readonly ReceivedReason[], mark: (code: string) => string) => {
    const shown = isVerbose ? problems : problems.slice(0, LISTED_PROBLEMS_LIMIT);
    const more = problems.length - shown.length;
    return [
      ...shown.map((problem) => `${mark(`[${codesOf(problem)}]`)} ${printable(problem.message)}`),
      ...(more === 0 ? [] : [`and ${more} more like this: quorate status --verbose`]),
    ];
  };
  const remedy = (problem: ReceivedReason | undefined) =>
    `  what to do: ${printable(String(problem?.facts?.["remedy"]))}`;
  // A waiting VM may need a decision of its own, such as confirm-off. The other related problems end with their cause.
  const needsRemedy = ({ code, facts }: ReceivedReason) =>
    isVerbose || (code === "machine_waits" && facts?.["why"] !== undefined);
  const lost = [...causes, ...related].filter(({ code }) => code === "storage_gone");
  const isRepetition = (problem: ReceivedReason) => lost.some((each) => isSameStorageFault(each, problem));
  const news = related.filter((problem) => isVerbose || !isRepetition(problem));
  const alike = Map.groupBy(news, (problem) =>
    needsRemedy(problem) ? codesOf(problem) + remedy(problem) : codesOf(problem),
  );
  const relatedLines = [...alike.values()].flatMap((problems) => [
    ...listed(problems, (code) => code),
    ...problems.slice(0, 1).filter(needsRemedy).map(remedy),
  ]);
  return [
    ...listed(causes, (code) => colors.bad(code)),
    remedy(causes[0]),
    ...relatedLines.map((line) => `    ${line}`),
  ];
}

/** A waiting VM has a second code, under which the manual lists its remedy. */
function codesOf({ code, facts }: ReceivedReason): string {
  const why = facts?.["why"];
  return code === "machine_waits" && typeof why === "string" ? `${code}, ${why}` : code;
}

/** Returns at most ten lines, however large the cluster is. */
function overview(status: Status, { hosts, colors }: StatusStyle): string[] {
  const { version, committed } = status.configuration;
  const configuration =
    version === null ? "unknown" : `${version}, ${committed ? "" : "not known to be "}committed`;
  const rows: [string, string | null][] = [
    ["Cluster", `${status.cluster}, seen from ${hosts.of(status.node.id)}; configuration ${configuration}`],
    ["Master", masterText(status, hosts)],
    ["Routes", routesText(status)],
    ["Hosts", hostsText(status, hosts)],
    ["Quorum", quorumText(status)],
    ["Fencing", fencingText(status, hosts)],
    ["VMs", vmsText(status)],
    ["Watchdog", WATCHDOG_FAULTS.get(status.machines?.watchdog?.state ?? "") ?? null],
    ["Console", status.console.length === 0 ? null : status.console.join(" ")],
  ];
  return [
    ...rows.flatMap(([name, text]) => (text === null ? [] : `${name.padEnd(10)}${text}`)),
    colors.faint(`${"More".padEnd(10)}quorate status --verbose`),
  ];
}

const WATCHDOG_FAULTS: ReadonlyMap<string, string> = new Map([
  ["missing", "CANNOT BE USED on this host"],
  ["starving", "IS NOT FED, and will reset this host"],
]);

function masterText(
  { leader, node, quorate, clusterIp, service, degraded }: Status,
  hosts: HostNames,
): string {
  if (leader === null) return quorate === "unknown" ? "unknown" : "none known";
  const master = hosts.of(leader);
  const addresses = clusterIp.addresses.map(({ address }) => address).join(" and ");
  if (addresses === "") return master;
  // Of another master this host knows only that it is elected and eligible, not that it holds the address.
  if (leader !== node.id) {
    const isUnable = degraded.some(({ code }) => code === "MASTER_UNABLE");
    return `${master}, ${isUnable ? "which cannot serve" : "in charge of"} ${addresses}`;
  }
  if (clusterIp.state === "unknown") return `${master}; whether it holds ${addresses} is unknown`;
  const holds = clusterIp.state === "present" && clusterIp.gate === "open";
  const ready = service.state === "ready" ? "; the service is ready" : "";
  return `${master}, which ${holds ? "holds" : "does not hold"} ${addresses}${ready}`;
}

function routesText({ leader, node, clusterIp: { routes = [] } }: Status): string | null {
  const [first] = routes;
  if (first === undefined) return null;
  const what = routes.length === 1 ? clusterRouteText(first) : `${routes.length} configured`;
  if (leader !== node.id) return `${what}; for the state, ask the master`;
  if (routes.some(({ state }) => state === "unknown")) return `${what}; unknown whether in place`;
  const missing = routes.filter(({ state }) => state === "absent").length;
  return `${what}; ${missing === 0 ? "in place" : `${missing} MISSING`}`;
}

function shortList(ids: readonly number[], hosts: HostNames): string {
  const names = ids.slice(0, LISTED_HOSTS_LIMIT).map((id) => hosts.of(id));
  return `${names.join(", ")}${ids.length > names.length ? ` and ${ids.length - names.length} more` : ""}`;
}

function hostsText({ nodes, ages }: Status, hosts: HostNames): string {
  if (ages.peers === null) return `${nodes.length} configured; which of them are joined is unknown`;
  const isJoined = ({ state }: Status["nodes"][number]) => state === "joined" || state === "suspended";
  const joined = nodes.filter(isJoined).map(({ id }) => id);
  const others = Map.groupBy(
    nodes.filter((node) => !isJoined(node)),
    ({ state }) => state,
  );
  return [
    `${joined.length} of ${nodes.length} joined${joined.length === 0 ? "" : `: ${shortList(joined, hosts)}`}`,
    ...[...others].map(
      ([state, alike]) =>
        `${state}: ${shortList(
          alike.map(({ id }) => id),
          hosts,
        )}`,
    ),
  ].join("; ");
}

function quorumText({ votes, witness, endurance }: Status): string {
  if (votes === null) return "unknown";
  return [
    `${votes.present} of ${votes.total} votes, ${votes.quorum} needed`,
    ...(witness === null ? [] : [`the witness ${witness.votes ? "votes" : "does not vote"}`]),
    ...(endurance === null ? [] : [endurance]),
  ].join("; ");
}

function fencingText({ fences, machines }: Status, hosts: HostNames): string | null {
  const parts = [...Map.groupBy(fences, ({ verdict }) => verdict)].map(([verdict, alike]) => {
    const ids = alike.map(({ node }) => node);
    return `${verdict === "yes" ? "fenced" : "not known to be fenced"}: ${shortList(ids, hosts)}`;
  });
  const power = (machines?.power ?? []).map(({ text }) => printable(hosts.inText(text)));
  return [...parts, ...power].join("; ") || null;
}

function vmsText({ machines }: Status): string | null {
  if (machines === null) return null;
  const { running, waiting, stopped, stopping = [], notRelocatable, masterKnown } = machines;
  if (!masterKnown && running + waiting.length + stopped + stopping.length === 0)
    return "unknown without a master";
  const counts: [number, string][] = [
    [stopping.length, `not stopped yet (${someNames(stopping.map(({ vm }) => vm))})`],
    [notRelocatable.length, "would not fail over at once"],
  ];
  const notes = counts.flatMap(([count, what]) => (count === 0 ? [] : `${count} ${what}`));
  return [
    `${running} running, ${waiting.length} waiting, ${stopped} stopped`,
    ...(masterKnown ? [] : ["as the hosts last reported"]),
    ...(notes.length === 0 ? [] : [`${notes.join(", ")} (quorate vm list)`]),
  ].join("; ");
}
