/**
 * Computes the downtime of the address, the service and the VMs. Which journal explains an incident depends on where
 * the question is asked, so the times always come from the journal of the host that took over.
 */
import type { ReasonCode } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { durationUs, numberFact, peerOf, vmOf } from "../incidents/rows.ts";
import { SKEW_MS } from "../incidents/timing.ts";
import type { Cause } from "./cause.ts";
import { causeOf, WAITS_FOR_LOST_HOST } from "./causes.ts";
import type { Explanation } from "./explain.ts";
import { duration } from "./phrases.ts";
import type { Outage } from "./schema.ts";
import { CAUSE_US, removalsWithoutJournal, roleAfter, vmsOf } from "./rows.ts";

type Journals = readonly (readonly JournalRow[])[];

/**
 * The limits of one incident: a new master has the address well within the first, and a VM starts within the second.
 */
const TAKEN_WITHIN_MS = 10_000;
const STARTED_WITHIN_MS = 120_000;

const VM_LOST: readonly ReasonCode[] = [
  ...WAITS_FOR_LOST_HOST,
  "VM_WAITS_FOR_DEVICE",
  "VM_WAITS_FOR_RESET",
  "VM_NEEDS_HUMAN",
  "VM_RUNS_ON",
  "VM_LEASE_LAPSED",
  "VM_PLACED",
  "VM_STARTED",
];
/** A start that follows one of these is not due to a lost host. */
const VM_OTHER_CAUSE: readonly ReasonCode[] = [
  "VM_ORDERED",
  "VM_RESTARTING",
  "VM_MOVING",
  "VM_FAILED",
  "VM_GUEST_RESTARTED",
];

const VM_BACK: readonly ReasonCode[] = ["VM_STARTED", "VM_REACHABLE", "VM_LEASE_REGAINED"];
/** A host records these when its VMs may have lost their network or storage too. */
const HOST_CUT_OFF: readonly ReasonCode[] = ["NO_CARRIER", "STORAGE_GONE"];

const SERVICE_EVENTS: ReadonlySet<JournalRow["event"]> = new Set([
  "failover.service_ready",
  "failover.service_failed",
  "failover.gate_shut",
]);

/** Returns the outages of an incident, or an empty list if there was no downtime. */
export function outagesIn(
  { decision, cause }: Pick<Explanation, "decision" | "cause">,
  journals: Journals,
): Outage[] {
  const atMs = decision.wallMs;
  // The election that ends a loss of quorum may come long after the VMs were cut off.
  const cutOffMs = cause?.kind === "cut-off" ? silentSinceMs(cause) : null;
  const fromMs = Math.min(atMs - TAKEN_WITHIN_MS, (cutOffMs ?? atMs) - SKEW_MS);
  const rows = journals
    .flat()
    .filter(({ wallMs }) => wallMs > fromMs && wallMs < atMs + STARTED_WITHIN_MS)
    .toSorted((left, right) => left.wallMs - right.wallMs);
  const address = addressOutage(rows, journals, atMs, cause);
  const away: Outage[] = [];
  if (address !== null) {
    const { opened, lostMs } = address;
    away.push({ what: "address", name: null, ms: opened.wallMs - lostMs });
    const ready = rows.find(
      ({ event, wallMs }) => event === "failover.service_ready" && wallMs >= opened.wallMs,
    );
    if (ready !== undefined) {
      const downMs = Math.min(lostMs, failedSinceMs(journals, ready) ?? lostMs);
      away.push({ what: "service", name: null, ms: ready.wallMs - downMs });
    }
  }
  const silentMs = address?.silentMs ?? silentSinceMs(cause);
  return [...away, ...vmOutages(rows, journals, atMs, silentMs)];
}

/** Returns the outages of all that was down since `lostMs`, and came back in these rows. */
export function outagesSince(lostMs: number, rows: readonly JournalRow[]): Outage[] {
  const of = (what: Outage["what"], event: string): Outage[] => {
    const row = rows.find((each) => each.event === event);
    return row === undefined ? [] : [{ what, name: null, ms: row.wallMs - lostMs }];
  };
  const vms = [...Map.groupBy(rows, vmOf)].flatMap(([name, own]): Outage[] => {
    const start = own.findLast(({ code }) => code === "VM_STARTED");
    if (name === null || start === undefined) return [];
    const later = own.slice(own.indexOf(start) + 1);
    const ready = readyAfter(start, later);
    const readyMs = ready === undefined ? {} : { readyMs: ready.wallMs - lostMs };
    return [{ what: "vm", name, ms: runningAfter(start, later).wallMs - lostMs, ...readyMs }];
  });
  return [...of("address", "failover.gate_opened"), ...of("service", "failover.service_ready"), ...vms];
}

/** A master gives up its role only after its service has failed several times. Returns when that last worked. */
function failedSinceMs(journals: Journals, ready: JournalRow): number | undefined {
  const before = journals
    .flatMap((rows) => rows.filter(({ event, wallMs }) => SERVICE_EVENTS.has(event) && wallMs < ready.wallMs))
    .toSorted((left, right) => left.wallMs - right.wallMs);
  const workedAt = before.findLastIndex(({ event }) => event === "failover.service_ready");
  const since = before.slice(workedAt + 1);
  const failure = since.find(({ event }) => event === "failover.service_failed");
  return failure === undefined ? undefined : (workedAt === -1 ? failure : since[0])?.wallMs;
}

function addressOutage(
  rows: readonly JournalRow[],
  journals: Journals,
  atMs: number,
  fallbackCause: Cause | null,
) {
  const isCommon = fallbackCause?.isCommon === true;
  const untilMs = atMs + (isCommon ? STARTED_WITHIN_MS : TAKEN_WITHIN_MS);
  const opened = rows.find(
    ({ event, wallMs }) => event === "failover.gate_opened" && wallMs >= atMs - SKEW_MS && wallMs < untilMs,
  );
  if (opened === undefined) return null;
  const journal = journalOf(journals, opened);
  const elected = journal.findLast(
    (row) => roleAfter(row) === "master" && row.wallMs <= opened.wallMs + SKEW_MS,
  );
  const isNew = elected !== undefined && opened.wallMs - elected.wallMs < TAKEN_WITHIN_MS;
  const silenceMs = silentSinceMs(isNew && !isCommon ? causeOf(journal, elected) : fallbackCause);
  // If details have been pruned from a journal, an old silence could be mistaken for the cause.
  const isServedSince = (row: JournalRow) =>
    row.event === "failover.gate_opened" &&
    row.wallMs > (silenceMs ?? 0) &&
    row.wallMs < opened.wallMs - TAKEN_WITHIN_MS;
  const silentMs = journals.some((each) => each.some(isServedSince)) ? null : silenceMs;
  const closed = rows.findLast(
    ({ event, wallMs }) => event === "failover.gate_shut" && wallMs <= opened.wallMs,
  );
  const lostMs = silentMs ?? closed?.wallMs;
  // An outage that began after the decision belongs to the next incident.
  return lostMs === undefined || lostMs > atMs + 2 * SKEW_MS ? null : { opened, lostMs, silentMs };
}

/**
 * Returns the outages of the VMs that were lost around `atMs`. `defaultLostMs` is the start of the outage for VMs whose
 * lost host no master has named.
 */
function vmOutages(
  rows: readonly JournalRow[],
  journals: Journals,
  atMs: number,
  defaultLostMs: number | null,
): Outage[] {
  const byVm = Map.groupBy(
    rows.flatMap((row) => vmsOf(row).map((name) => ({ name, row }))),
    ({ name }) => name,
  );
  // The time is cached per host: all its VMs were lost at once, and finding the time takes a pass over a journal.
  const hostLostMs = new Map<number | null, number | null>();
  const lostMsOf = (wait: JournalRow) =>
    hostLostMs.get(peerOf(wait)) ?? silentSinceMs(causeOf(journalOf(journals, wait), wait)) ?? defaultLostMs;
  const laterLosses = removalsWithoutJournal(journals).filter(
    ({ wallMs }) => wallMs > atMs + CAUSE_US / 1000,
  );
  const cutOffs = rows.filter(({ code }) => HOST_CUT_OFF.includes(code));
  return [...byVm].flatMap(([name, entries]): Outage[] => {
    const about = entries
      .map(({ row }) => row)
      .filter(({ wallMs }) => wallMs > (defaultLostMs ?? atMs - SKEW_MS));
    const pausedMs = pausedForSpaceMs(about, atMs);
    if (pausedMs !== null) return [{ what: "vm", name, ms: pausedMs, resumed: true }];
    const from = about.findIndex(({ code }) => VM_LOST.includes(code) || VM_OTHER_CAUSE.includes(code));
    const first = about[from];
    if (first === undefined || VM_OTHER_CAUSE.includes(first.code)) return [];
    if (first.wallMs > atMs + CAUSE_US / 1000) return [];
    const incident = about.slice(from);
    const end = incident.findIndex(
      (row, index) => VM_BACK.includes(row.code) && !isFailedStart(row, incident.slice(index + 1)),
    );
    if (end === -1 || incident[end]?.code === "VM_LEASE_REGAINED") return [];
    const waits = incident.slice(0, end).filter(({ code }) => WAITS_FOR_LOST_HOST.includes(code));
    // The VM may have run in between, on a host that was lost later and cannot be asked.
    const isOfLaterLoss = (row: JournalRow) =>
      laterLosses.some((loss) => peerOf(loss) === peerOf(row) && row.wallMs > loss.wallMs - SKEW_MS);
    if (waits.some(isOfLaterLoss)) return [];
    const [wait] = waits;
    const silentMs = wait === undefined ? defaultLostMs : lostMsOf(wait);
    if (wait !== undefined) hostLostMs.set(peerOf(wait), silentMs);
    if (silentMs === null) return [];
    const lostMs = servedUntilMs(incident.slice(0, end), cutOffs, silentMs) ?? silentMs;
    const back = backFrom(incident.slice(end));
    const ready = back.code === "VM_STARTED" ? readyAfter(back, incident.slice(end + 1)) : undefined;
    return [
      {
        what: "vm",
        name,
        ms: runningAfter(back, incident.slice(end + 1)).wallMs - lostMs,
        ...(back.code === "VM_STARTED" ? {} : { resumed: true }),
        ...(ready === undefined ? {} : { readyMs: ready.wallMs - lostMs }),
      },
    ];
  });
}

/** Whether this is a start that failed, or whose host was lost, before the VM ran. */
function isFailedStart(start: JournalRow, later: readonly JournalRow[]): boolean {
  if (start.code !== "VM_STARTED" || runningAfter(start, later) !== start) return false;
  return later.some(
    (row) =>
      (row.code === "VM_FAILED" || WAITS_FOR_LOST_HOST.includes(row.code)) && peerOf(row) === start.node,
  );
}

/** Returns how long a VM waited whose storage became full at `atMs`. Null if it did not, or has not been resumed. */
function pausedForSpaceMs(ofVm: readonly JournalRow[], atMs: number): number | null {
  const [full, freed] = ofVm.filter(({ code }) => code === "VM_STORAGE_FULL" || code === "VM_STORAGE_FREED");
  const isOfIncident = full?.code === "VM_STORAGE_FULL" && full.wallMs <= atMs + CAUSE_US / 1000;
  return isOfIncident && freed?.code === "VM_STORAGE_FREED" ? numberFact(freed, "pausedMs") : null;
}

/** Returns when a VM was cut off that ran on with its network and storage. Returns null if it did not, or may not have. */
function servedUntilMs(
  ofVm: readonly JournalRow[],
  cutOffs: readonly JournalRow[],
  silentMs: number,
): number | null {
  const start = ofVm.find(({ code }) => code === "VM_RUNS_ON");
  const end = ofVm.find(({ code }) => code === "VM_LEASE_LAPSED");
  if (start === undefined || end === undefined) return null;
  const isCutOff = cutOffs.some(
    ({ node, wallMs }) => node === end.node && wallMs > silentMs - SKEW_MS && wallMs < end.wallMs,
  );
  // A frozen host records the end late.
  return isCutOff ? null : Math.min(end.wallMs, start.wallMs + 1000 * (numberFact(start, "seconds") ?? 0));
}

/** A start is recorded before libvirt is asked. The VM runs only when its gates are open, which the console counts too. */
function runningAfter(back: JournalRow, later: readonly JournalRow[]): JournalRow {
  if (back.code !== "VM_STARTED") return back;
  const next = later.find(({ code }) => code === "VM_REACHABLE" || code === "VM_STARTED");
  return next?.code === "VM_REACHABLE" && next.node === back.node ? next : back;
}

/** Returns when the guest of this start became ready, unless it was started again before. */
function readyAfter(start: JournalRow, later: readonly JournalRow[]): JournalRow | undefined {
  const next = later.find(({ code }) => code === "VM_READY" || code === "VM_STARTED");
  const isBooting =
    later.find(({ code }) => code === "VM_BOOTING" || code === "VM_REACHABLE")?.code === "VM_BOOTING";
  return isBooting && next?.code === "VM_READY" && next.node === start.node ? next : undefined;
}

/** A resumed guest may pause again until QEMU has reconnected to its storage, so the last resume in a row counts. */
function backFrom([first, ...later]: readonly JournalRow[]): JournalRow {
  if (first === undefined) throw new Error("a VM that is back has a row that says so");
  let back = first;
  for (const row of later) {
    const isAgain = back.code === "VM_REACHABLE" && row.code === "VM_REACHABLE";
    if (!isAgain || row.wallMs - back.wallMs > TAKEN_WITHIN_MS) break;
    back = row;
  }
  return back;
}

/** Returns when the host went silent or stalled, which is when its outage began. */
function silentSinceMs(cause: Cause | null): number | null {
  const silences = (cause?.rows ?? [])
    .filter((row) => durationUs(row) > 0)
    .map((row) => row.wallMs - durationUs(row) / 1000);
  return silences.length === 0 ? null : Math.max(...silences);
}

function journalOf(journals: Journals, row: JournalRow): readonly JournalRow[] {
  return journals.find((journal) => journal.includes(row)) ?? [row];
}

/** From this number on, restarted or resumed VMs are counted instead of listed. */
const MANY_VMS = 3;

/** Formats the outages, as in `Downtime: address 1.0 s, web 10.1 s plus boot.` */
export function outageText(away: readonly Outage[]): string {
  const remarkOf = ({ resumed, readyMs }: Outage) =>
    resumed === true ? "(resumed)" : readyMs === undefined ? "plus boot" : "until ready";
  const vmParts = (remark: ReturnType<typeof remarkOf>) => {
    const vms = away
      .filter((outage) => outage.what === "vm" && remarkOf(outage) === remark)
      .map(({ name, ms, readyMs }) => ({ name, ms: readyMs ?? ms }));
    if (vms.length < MANY_VMS) return vms.map(({ name, ms }) => `${name} ${duration(ms)} ${remark}`);
    return [`${vms.length} VMs up to ${duration(Math.max(...vms.map(({ ms }) => ms)))} ${remark}`];
  };
  const parts = [
    ...away.filter(({ what }) => what !== "vm").map(({ what, ms }) => `${what} ${duration(ms)}`),
    ...vmParts("until ready"),
    ...vmParts("plus boot"),
    ...vmParts("(resumed)"),
  ];
  return parts.length === 0 ? "" : `Downtime: ${parts.join(", ")}.`;
}
