/** The page's live data and its age. It all comes from one stream of server-sent events. */
import type { VmLine, VmList, Status } from "@quorate/queries";
import type { JournalRow } from "@quorate/journal-file";
import { computed, signal } from "@preact/signals";
import { compareNames, rowName } from "./format.ts";

/** The stream sends an event every second. After this much silence, the page shows the age of its data. */
const STALE_MS = 3500;
/** After this much silence, the page shows the state as unknown. */
const UNKNOWN_MS = 15_000;
/** A stream that is silent for this long is reopened. */
const RECONNECT_MS = 5000;
/** A page that has been hidden for this long closes its stream. */
const HIDDEN_LIMIT_MS = 60_000;
const ROWS_LIMIT = 2000;

export const lastStatus = signal<Status | null>(null);
export const machines = signal<VmList | null>(null);
/** The VMs by host, with null for those that have none. An unchanged list stays the same object. */
export const linesByHost = signal<ReadonlyMap<number | null, readonly VmLine[]>>(new Map());
export const decisions = signal<readonly JournalRow[]>([]);
export const witness = computed(() => lastStatus.value?.witness?.id ?? null);

/** When the last status arrived, by the browser's monotonic clock. */
const heardMs = signal(0);
const nowMs = signal(0);

export const ageMs = computed(() => (lastStatus.value === null ? null : nowMs.value - heardMs.value));
export type Freshness = "live" | "old" | "unknown";
export const freshness = computed<Freshness>(() => {
  const age = ageMs.value;
  if (age === null || age >= UNKNOWN_MS) return "unknown";
  return age >= STALE_MS ? "old" : "live";
});
/** When the last status arrived, by the wall clock. */
export const heardAt = signal<Date | null>(null);

/**
 * Keeps the stream open. `onRefused` is called when the node answers without a stream, as it does once a login has
 * expired.
 */
export function follow(onRefused: () => void): void {
  let stream = open();
  let hiddenMs: number | null = null;
  setInterval(() => {
    nowMs.value = performance.now();
    if (!document.hidden) hiddenMs = null;
    else hiddenMs ??= nowMs.value;
    const isWatched = hiddenMs === null || nowMs.value - hiddenMs < HIDDEN_LIMIT_MS;
    if (isWatched && stream.readyState === EventSource.CLOSED) onRefused();
    if (!isWatched) stream.close();
    // The stream is reopened by hand, because a browser does not retry after an answer that is not a stream, or after
    // the cluster address has moved to another host.
    else if (
      stream.readyState === EventSource.CLOSED ||
      nowMs.value - Math.max(heardMs.value, openedMs) > RECONNECT_MS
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
    // The node was upgraded, so the page is reloaded to match its API.
    if (version !== null && version !== now) location.reload();
    version = now;
  });
  on("status", (data) => {
    const now = data as Status;
    const { nodes, losses } = lastStatus.value ?? { nodes: [], losses: [] };
    lastStatus.value = {
      ...now,
      nodes: reuseUnchanged(nodes, now.nodes),
      losses: reuseUnchanged(losses, now.losses),
    };
    heardMs.value = performance.now();
    nowMs.value = heardMs.value;
    heardAt.value = new Date();
  });
  on("machines", (data) => takeVms(data as VmList | null, []));
  on("machines-changed", (data) => {
    const { gone, machines: changed, ...rest } = data as VmList & { gone: string[] };
    const isOld = new Set([...gone, ...changed.map(({ vm }) => vm)]);
    const unchanged = (machines.value?.machines ?? []).filter(({ vm }) => !isOld.has(vm));
    takeVms({ ...rest, machines: changed }, unchanged);
  });
  on("decisions", (data) => addDecisions(data as JournalRow[]));
  return stream;
}

/** Reuses the old object for each unchanged item, so that only the hosts that changed are rendered again. */
function reuseUnchanged<Of>(before: readonly Of[], now: readonly Of[]): Of[] {
  return now.map((each, index) => {
    const old = before[index];
    return old !== undefined && JSON.stringify(old) === JSON.stringify(each) ? old : each;
  });
}

function takeVms(list: VmList | null, unchanged: readonly VmLine[]): void {
  const lines = [...unchanged, ...(list?.machines ?? [])].toSorted((left, right) =>
    compareNames(left.vm, right.vm),
  );
  machines.value = list === null ? null : { ...list, machines: lines };
  linesByHost.value = grouped(lines);
}

function grouped(lines: readonly VmLine[]): ReadonlyMap<number | null, readonly VmLine[]> {
  const groups = new Map<number | null, VmLine[]>();
  for (const line of lines) {
    // A VM that is moving is shown on both hosts.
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
  const all = new Map([...decisions.value, ...rows].map((row) => [rowName(row), row]));
  decisions.value = [...all.values()]
    .toSorted((left, right) => right.wallMs - left.wallMs || right.monoUs - left.monoUs)
    .slice(0, ROWS_LIMIT);
}
