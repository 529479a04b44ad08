/**
 * Finds the times at which no host was up, and at least one had not been shut down. No host can record that, so it is
 * inferred from their boots. A lost quorum and a restart of Quorate change no boot id, and so are never a blackout.
 */
import type { NodeId } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { isElection, isPeerState, isStart, numberFact, peerOf, textFact } from "./rows.ts";
import { BLACKOUT_SPREAD_MS, QUIET_MS, TOGETHER_MS } from "./timing.ts";

export interface DownHost {
  node: NodeId;
  /**
   * - `crashed`, `stopped`: by its own journal.
   * - `rebooted`: its journal is missing, but the master found it with a new boot id.
   * - `unheard`: nobody has heard it since, so it is presumed to be down.
   */
  how: "crashed" | "stopped" | "rebooted" | "unheard";
  /** When it went down, if it or another host recorded that. */
  downMs: number | null;
  /** The boot in which it returned, if its journal is there. */
  bootId: string | null;
}

export interface Blackout {
  hosts: DownHost[];
  /** The last time at which some host is known to have run. Null if the clocks contradict each other. */
  lastUpMs: number | null;
  /** The last host went down within seconds of `lastUpMs`. Otherwise it may have run until `backMs`. */
  isTimed: boolean;
  /** When the first host was up again. */
  backMs: number;
  /** The first record of an unclean shutdown. */
  report: JournalRow;
  /** The decisions in which hosts that were still up missed those that had gone down. */
  signs: JournalRow[];
}

interface Boot {
  node: NodeId;
  bootId: string;
  rows: JournalRow[];
  fromMs: number;
  untilMs: number;
  /** How the boot before it ended. Null if the rows do not reach back to that. */
  previous: { lastMs: number; isTimed: boolean; report: JournalRow | undefined } | null;
}

/** `rows` are those of all hosts, oldest first. The witness is no host, and may stay up. */
export function blackoutsIn(rows: readonly JournalRow[], witness: NodeId | null): Blackout[] {
  if (!rows.some(({ code }) => code === "HOST_WENT_DOWN")) return [];
  const boots = [...Map.groupBy(rows, ({ node }) => node).values()].flatMap(bootsOf);
  const states = Map.groupBy(rows.filter(isPeerState), peerOf);
  const blackouts: Blackout[] = [];
  for (const boot of boots.toSorted((left, right) => left.fromMs - right.fromMs)) {
    const found = blackoutBefore(boot, boots, states, witness);
    const known = new Set(blackouts.at(-1)?.hosts.map(({ node, bootId }) => `${node} ${bootId}`));
    if (found?.hosts.some(({ node, bootId }) => bootId !== null && !known.has(`${node} ${bootId}`)) === true)
      blackouts.push(found);
  }
  return blackouts;
}

function bootsOf(own: readonly JournalRow[]): Boot[] {
  const boots: Boot[] = [];
  for (const [bootId, rows] of Map.groupBy(own, (row) => row.bootId)) {
    const [first, last] = [rows[0], rows.at(-1)];
    if (first === undefined || last === undefined) continue;
    const previous = previousEnd(rows, boots.at(-1));
    boots.push({ node: first.node, bootId, rows, fromMs: first.wallMs, untilMs: last.wallMs, previous });
  }
  return boots;
}

function previousEnd(rows: readonly JournalRow[], before: Boot | undefined): Boot["previous"] {
  const report = rows.find(({ code }) => code === "HOST_WENT_DOWN");
  if (report === undefined) {
    const isStopped = before?.rows.some(({ event }) => event === "node.node_stopped") === true;
    return before !== undefined && isStopped ? { lastMs: before.untilMs, isTimed: true, report } : null;
  }
  const lastMs = lastSeenUpMs(report) ?? before?.untilMs ?? 0;
  return { lastMs, isTimed: numberFact(report, "awayMs") !== null, report };
}

/**
 * Returns when a host last ran before its HOST_WENT_DOWN. Earlier versions know only their last decision, which on a
 * quiet host may be days old.
 */
export function lastSeenUpMs(report: JournalRow): number | null {
  const awayMs = numberFact(report, "awayMs");
  const lastMs = awayMs === null ? Date.parse(textFact(report, "lastAt") ?? "") : report.wallMs - awayMs;
  return Number.isNaN(lastMs) ? null : lastMs;
}

/** The changes of state that other hosts recorded about each node. */
type PeerStates = ReadonlyMap<NodeId | null, readonly JournalRow[]>;

/** Returns the blackout that ended with this boot, or null if any host may have been up then. */
function blackoutBefore(
  first: Boot,
  boots: readonly Boot[],
  states: PeerStates,
  witness: NodeId | null,
): Blackout | null {
  const backMs = first.fromMs;
  if (first.previous === null || boots.some(({ fromMs, untilMs }) => fromMs < backMs && untilMs >= backMs))
    return null;
  const next = [...Map.groupBy(boots, ({ node }) => node).values()].flatMap(
    (own) => own.find(({ fromMs }) => fromMs >= backMs) ?? [],
  );
  const election = next
    .flatMap(({ rows }) => rows.find(isElection) ?? [])
    .reduce((earliest, { wallMs }) => Math.min(earliest, wallMs), Number.POSITIVE_INFINITY);
  // Hosts that were added later are not concerned.
  const early = next.flatMap(({ rows }) => rows.filter(({ wallMs }) => wallMs < election + QUIET_MS));
  const named = early.flatMap((row) => [row.node, isPeerState(row) ? peerOf(row) : null]);
  const nodes = [...new Set(named)].flatMap((node) => (node === null || node === witness ? [] : node));
  const hosts: DownHost[] = [];
  for (const node of nodes.toSorted((left, right) => left - right)) {
    const boot = next.find((each) => each.node === node);
    const how = howDown(node, boot, backMs, early);
    if (how === null) return null;
    hosts.push({ node, how, downMs: null, bootId: boot?.bootId ?? null });
  }
  const ends = next.flatMap(({ node, previous }) =>
    previous !== null && hosts.some((host) => host.node === node && host.how !== "unheard") ? previous : [],
  );
  const [report] = ends
    .flatMap((end) => end.report ?? [])
    .toSorted((left, right) => left.wallMs - right.wallMs);
  // A few hosts that boot and hear nobody may just have lost their switch too.
  const confirmed = hosts.filter(({ how }) => how !== "unheard").length;
  const isCertain = confirmed * 2 > hosts.length || Number.isFinite(election);
  if (report === undefined || hosts.length < 2 || !isCertain) return null;
  const lastUpMs = boots.reduce(
    (latest, { untilMs }) => (untilMs < backMs ? Math.max(latest, untilMs) : latest),
    Math.max(...ends.map(({ lastMs }) => lastMs)),
  );
  const signs = hosts.map((host) => {
    const previous = next.find(({ node }) => node === host.node)?.previous;
    const fromMs = Math.max(lastUpMs - BLACKOUT_SPREAD_MS, (previous?.lastMs ?? 0) - TOGETHER_MS);
    const missed = missedSince(states.get(host.node) ?? [], fromMs, backMs);
    const stoppedMs = host.how === "stopped" ? previous?.lastMs : undefined;
    host.downMs = missed[0] === undefined ? (stoppedMs ?? null) : lastHeardMs(missed[0]);
    return missed;
  });
  return {
    hosts,
    lastUpMs: lastUpMs > 0 && lastUpMs < backMs ? lastUpMs : null,
    isTimed: ends.every(({ isTimed }) => isTimed),
    backMs,
    report,
    signs: signs.flat(),
  };
}

/** Returns how a host is known to have been down at `backMs`, or null if it is not. */
function howDown(
  node: NodeId,
  boot: Boot | undefined,
  backMs: number,
  early: readonly JournalRow[],
): DownHost["how"] | null {
  const about = early.filter((row) => row.node !== node && peerOf(row) === node);
  const heard = about.find((row) => isPeerState(row) && row.new === "joined");
  if (boot?.previous != null) {
    const { lastMs, report } = boot.previous;
    // A last time after the boot shows only that the clock was set back.
    // A power cut may have taken the last rows of its journal, so another host's word counts too.
    const wasUp =
      (lastMs > backMs && lastMs < boot.fromMs) ||
      (heard !== undefined && heard.wallMs < boot.fromMs - TOGETHER_MS);
    return wasUp ? null : report === undefined ? "stopped" : "crashed";
  }
  if (about.some(({ code }) => code === "NODE_REBOOTED")) return "rebooted";
  const wasRunning = boot !== undefined && !boot.rows.slice(0, 1).every(isStart);
  return !wasRunning && about.some(({ code }) => code === "never-heard") ? "unheard" : null;
}

/** Returns the rows in which others missed a host for good, if they last heard it after `fromMs`. */
function missedSince(states: readonly JournalRow[], fromMs: number, backMs: number): JournalRow[] {
  const before = states.filter(({ wallMs }) => wallMs < backMs);
  return before
    .slice(before.findLastIndex((row) => row.new === "joined") + 1)
    .filter((row) => numberFact(row, "silentMs") !== null && lastHeardMs(row) >= fromMs);
}

function lastHeardMs(row: JournalRow): number {
  return row.wallMs - (numberFact(row, "silentMs") ?? 0);
}

/** When the first host went down, as far as that is known. */
export function blackoutBeganMs({ hosts, lastUpMs, isTimed }: Blackout): number | null {
  const known = hosts.flatMap(({ downMs }) => downMs ?? []);
  if (isTimed && lastUpMs !== null) known.push(lastUpMs);
  const fromMs = (lastUpMs ?? 0) - BLACKOUT_SPREAD_MS;
  const recent = known.filter((ms) => ms >= fromMs);
  return recent.length === 0 ? null : Math.min(...recent);
}
