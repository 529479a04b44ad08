/** What the page knows, and since when: one stream of server-sent events, nothing else is asked on its own. */
import type { VmLine, VmList, Status } from "@quorate/answers";
import type { JournalRow } from "@quorate/journal-file";
import { computed, signal } from "@preact/signals";

/** The stream says something each second: after this it is said how old things are, … */
const OLD_MS = 3500;
/** … and after this nobody knows how they are. */
const UNKNOWN_MS = 15_000;
/** A stream that says nothing for so long is dead. */
const DEAF_MS = 5000;
/** A page that nobody sees lets go of the stream after this. */
const ASLEEP_MS = 60_000;
const ROWS_LIMIT = 1000;

export const lastStatus = signal<Status | null>(null);
export const machines = signal<VmList | null>(null);
/** Of each host, and of none; what has not changed since the last time is the same object. */
export const linesByHost = signal<ReadonlyMap<number | null, readonly VmLine[]>>(new Map());
export const decisions = signal<readonly JournalRow[]>([]);

/** By the browser's own steady clock. */
const heardMs = signal(0);
const nowMs = signal(0);

export const ageMs = computed(() => (lastStatus.value === null ? null : nowMs.value - heardMs.value));
export type Freshness = "live" | "old" | "unknown";
export const freshness = computed<Freshness>(() => {
  const age = ageMs.value;
  if (age === null || age >= UNKNOWN_MS) return "unknown";
  return age >= OLD_MS ? "old" : "live";
});
/** Wall clock of the last that was heard. */
export const heardAt = signal<Date | null>(null);

/** `onRefused`: the node answers with no stream, as it does to who is not logged in any more. */
export function follow(onRefused: () => void): void {
  let stream = open();
  let hiddenMs: number | null = null;
  setInterval(() => {
    nowMs.value = performance.now();
    if (!document.hidden) hiddenMs = null;
    else hiddenMs ??= nowMs.value;
    const isWatched = hiddenMs === null || nowMs.value - hiddenMs < ASLEEP_MS;
    if (isWatched && stream.readyState === EventSource.CLOSED) onRefused();
    if (!isWatched) stream.close();
    // Also after an answer that was no stream, and when the address has gone to another host: a browser does not try again
    // by itself then.
    else if (
      stream.readyState === EventSource.CLOSED ||
      nowMs.value - Math.max(heardMs.value, openedMs) > DEAF_MS
    ) {
      stream.close();
      stream = open();
    }
  }, 1000);
}

let version: string | null = null;
let openedMs = 0;

function open(): EventSource {
  openedMs = performance.now();
  const stream = new EventSource("/api/v1/stream");
  const on = (name: string, take: (data: unknown) => void) =>
    stream.addEventListener(name, (event) => take(JSON.parse((event as MessageEvent<string>).data)));
  on("hello", (data) => {
    const { version: now } = data as { version: string };
    // The node was upgraded: its new page understands what it says.
    if (version !== null && version !== now) location.reload();
    version = now;
  });
  on("status", (data) => {
    const now = data as Status;
    const { nodes, losses } = lastStatus.value ?? { nodes: [], losses: [] };
    lastStatus.value = { ...now, nodes: kept(nodes, now.nodes), losses: kept(losses, now.losses) };
    heardMs.value = performance.now();
    nowMs.value = heardMs.value;
    heardAt.value = new Date();
  });
  on("machines", (data) => takeVms(data as VmList | null, []));
  on("machines-changed", (data) => {
    const { gone, machines: changed, ...rest } = data as VmList & { gone: string[] };
    const isOld = new Set([...gone, ...changed.map(({ vm }) => vm)]);
    const kept = (machines.value?.machines ?? []).filter(({ vm }) => !isOld.has(vm));
    takeVms({ ...rest, machines: changed }, kept);
  });
  on("decisions", (data) => addDecisions(data as JournalRow[]));
  return stream;
}

/** What has not changed is the same object: of many hosts only those are drawn anew of which there is news. */
function kept<Of>(before: readonly Of[], now: readonly Of[]): Of[] {
  return now.map((each, index) => {
    const old = before[index];
    return old !== undefined && JSON.stringify(old) === JSON.stringify(each) ? old : each;
  });
}

function takeVms(list: VmList | null, kept: readonly VmLine[]): void {
  const lines = [...kept, ...(list?.machines ?? [])].toSorted((left, right) => (left.vm < right.vm ? -1 : 1));
  machines.value = list === null ? null : { ...list, machines: lines };
  linesByHost.value = grouped(lines);
}

function grouped(lines: readonly VmLine[]): ReadonlyMap<number | null, readonly VmLine[]> {
  const groups = new Map<number | null, VmLine[]>();
  for (const line of lines) {
    // One that moves is shown on both.
    for (const host of new Set([line.node, line.movingTo ?? line.node])) {
      const group = groups.get(host);
      if (group === undefined) groups.set(host, [line]);
      else group.push(line);
    }
  }
  return new Map(
    [...groups].map(([host, group]) => {
      const old = linesByHost.value.get(host);
      const isSame = old?.length === group.length && group.every((line, index) => line === old[index]);
      return [host, isSame ? old : group];
    }),
  );
}

function addDecisions(rows: readonly JournalRow[]): void {
  const all = new Map([...decisions.value, ...rows].map((row) => [`${row.run} ${row.seq}`, row]));
  decisions.value = [...all.values()]
    .toSorted((left, right) => right.wallMs - left.wallMs || right.monoUs - left.monoUs)
    .slice(0, ROWS_LIMIT);
}
