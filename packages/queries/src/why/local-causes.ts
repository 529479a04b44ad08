import type { NodeId } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { linkStateOf, signalOf } from "../incidents/facts.ts";
import { durationUs, isStopOrLeave, numberFact, textFact } from "../incidents/rows.ts";
import { type Cause, lower } from "./cause.ts";
import { clock, duration, list } from "./phrases.ts";
import { roleAfter } from "./rows.ts";

/** Shorter stalls only count as the cause when nothing better is found, because a busy host has many. */
const SURE_STALL_MS = 1500;
const LONG_STALL_MS = 500;

const HIGH_PRESSURE_PERCENT = 20;

/** Finds a cause on this host itself. The most fundamental causes are tried first. */
export function localCause(near: readonly JournalRow[], headline: JournalRow): Cause | null {
  const link = carrier(near);
  const dead = killed(near);
  // A lost link cannot end a process, so a process that ended after it is a newer, independent fault.
  const isOutdated = link !== null && (isBackBefore(near, link.rows, headline) || isLater(dead, link));
  return (
    kernelPaused(near) ??
    stalled(near, SURE_STALL_MS) ??
    (isOutdated ? null : link) ??
    combined(disk(near), dead) ??
    crashed(near) ??
    dead ??
    unhealthy(near) ??
    stalled(near, LONG_STALL_MS) ??
    busDown(near) ??
    interference(near) ??
    clockStep(near) ??
    operator(near, headline) ??
    link ??
    stalled(near, 0)
  );
}

/** Combines two independent causes. Returns null if there is no first one. */
function combined(first: Cause | null, second: Cause | null): Cause | null {
  if (first === null || second === null) return first;
  return {
    ...first,
    phrase: `${first.phrase}; also, ${second.phrase}`,
    rows: [...first.rows, ...second.rows],
  };
}

function isLater(left: Cause | null, right: Cause): boolean {
  const [from] = left?.rows ?? [];
  const [than] = right.rows;
  return from !== undefined && than !== undefined && from.wallMs > than.wallMs;
}

/**
 * Returns whether the link was back before the headline. Its loss then only counts as the cause if nothing else does.
 */
function isBackBefore(
  near: readonly JournalRow[],
  lost: readonly JournalRow[],
  headline: JournalRow,
): boolean {
  const lostAtMs = lost[0]?.wallMs ?? headline.wallMs;
  return near.some(
    (row) => linkStateOf(row) === "up" && row.wallMs > lostAtMs && row.wallMs < headline.wallMs,
  );
}

function kernelPaused(near: readonly JournalRow[]): Cause | null {
  const row = near.findLast(({ code }) => code === "HOST_WAS_SUSPENDED");
  if (row === undefined) return null;
  const pauseMs = numberFact(row, "pauseMs") ?? 0;
  const phrase = `the kernel of this host stalled for ${duration(pauseMs)} (it was suspended or paused)`;
  return { kind: "kernel-paused", phrase, rows: [row] };
}

function stalled(near: readonly JournalRow[], atLeastMs: number): Cause | null {
  for (const [code, kind] of [
    ["PROCESS_FROZEN", "processes-frozen"],
    ["PROCESS_STARVED", "host-overloaded"],
    ["PROCESS_BUSY", "process-busy"],
  ] as const) {
    const rows = near.filter((row) => row.code === code && durationUs(row) >= atLeastMs * 1000);
    if (rows.length === 0) continue;
    const worst = rows.reduce((left, right) => (durationUs(right) > durationUs(left) ? right : left));
    const services = [...new Set(rows.map(({ service }) => service))].sort();
    const who =
      services.length > 1 ? "Quorate's processes on this node" : `the ${services[0]} process on this node`;
    const long = duration(durationUs(worst) / 1000);
    const from = clock(worst.wallMs - durationUs(worst) / 1000);
    const verb = services.length > 1 ? "were" : "was";
    const pressure = pressureText(worst);
    const phrases = {
      "processes-frozen": `${who} ${verb} frozen for ${long} from ${from} (SIGSTOP, a frozen container or a blocked kernel${pressure})`,
      "host-overloaded": `${who} got no CPU for ${long} from ${from}: the host was overloaded${pressure}`,
      "process-busy": `${who} ${verb} blocked by one task for ${long} from ${from}`,
    };
    return { kind, phrase: phrases[kind], rows };
  }
  return null;
}

/** Describes the kernel's pressure figures at that time. Empty unless one of them is high. */
function pressureText(row: JournalRow): string {
  const parts = [
    ["cpuPressurePercent", "CPU"],
    ["memoryPressurePercent", "memory"],
    ["ioPressurePercent", "disk"],
  ].flatMap(([fact = "", name = ""]) => {
    const percent = numberFact(row, fact);
    return percent === null || percent < HIGH_PRESSURE_PERCENT ? [] : [`${name} ${Math.round(percent)} %`];
  });
  return parts.length === 0 ? "" : `; pressure on the host: ${parts.join(", ")}`;
}

export function carrier(near: readonly JournalRow[]): Cause | null {
  const row = near.find(
    (each) =>
      each.code === "NO_CARRIER" || each.code === "INTERFACE_MISSING" || (linkStateOf(each) ?? "up") !== "up",
  );
  if (row !== undefined) {
    const isMissing = row.code === "INTERFACE_MISSING" || linkStateOf(row) === "missing";
    return {
      kind: "no-carrier",
      phrase: `at ${clock(row.wallMs)} this node reported: ${lower(row.message)} (${isMissing ? "check CloudIpDev" : "cable or switch port"})`,
      rows: [row],
    };
  }
  const apart = near.find(({ code }) => code === "NOT_REACHED");
  if (apart !== undefined) {
    // The message also mentions the handover. That part is removed, because it is the effect being explained.
    const why = apart.message.replace(/^.*hands over to node \d+: /, "");
    const phrase = `${lower(why)} (cable, switch port, VLAN or a firewall)`;
    return { kind: "not-reached", phrase, rows: [apart] };
  }
  const address = near.findLast(({ code }) => code === "ADDRESS_MISSING");
  return address === undefined
    ? null
    : { kind: "address-missing", phrase: lower(address.message), rows: [address] };
}

export function disk(near: readonly JournalRow[]): Cause | null {
  const rows = near.filter(({ code }) => code === "DISK_REFUSED" || code === "DISK_FULL");
  const row = rows.find(({ service }) => service === "quorum-evaluator") ?? rows[0];
  return row === undefined ? null : { kind: "disk-refused", phrase: lower(row.message), rows };
}

const HEALTH_CAUSES: Readonly<Record<string, string>> = {
  DISK_SLOW: "disk-slow",
  MEMORY_LOW: "memory-low",
  CPU_SHORT: "host-overloaded",
  SERVICE_SLOW: "service-slow",
};

/** Finds a case in which nothing has failed yet, but the host found that it performs badly or soon would. */
export function unhealthy(near: readonly JournalRow[]): Cause | null {
  for (const row of near) {
    const kind = HEALTH_CAUSES[row.code];
    if (kind !== undefined) return { kind, phrase: lower(row.message), rows: [row] };
  }
  return null;
}

/** Finds a service that crashed, which is a bug in Quorate. */
export function crashed(near: readonly JournalRow[]): Cause | null {
  const rows = near.filter(({ code }) => code === "CRASHED");
  const [first] = rows;
  if (first === undefined) return null;
  const recording = textFact(first, "recording");
  const recordingNote = recording === null ? "" : ` (recording: ${recording})`;
  const phrase = `${first.service} on this node crashed at ${clock(first.wallMs)}: ${first.message}${recordingNote}`;
  return { kind: "service-crashed", phrase, rows };
}

/** Codes that mean the supervisor itself died, so that no process exits were recorded. */
const SUPERVISOR_ENDS: readonly string[] = [
  "node_start_after_kill",
  "supervisor_restarted",
  "SUPERVISOR_GONE",
];

/** Finds Quorate processes that exited or were killed by a signal. */
export function killed(near: readonly JournalRow[]): Cause | null {
  const rows = near.filter(({ code }) => code === "process_exit");
  const [first] = rows;
  if (first === undefined) {
    const gone = near.find(({ code }) => SUPERVISOR_ENDS.includes(code));
    return gone === undefined ? null : { kind: "process-killed", phrase: lower(gone.message), rows: [gone] };
  }
  const names = [...new Set(rows.map((row) => textFact(row, "process") ?? "?"))];
  const how = textFact(first, "how") ?? "ended";
  const signal = signalOf(first);
  const verb = names.length > 1 ? "were" : "was";
  const what =
    signal !== null ? `${verb} killed by ${signal}` : how === "ended" ? "exited" : `exited (${how})`;
  const phrase = `${list(names)} on this node ${what} at ${clock(first.wallMs)}`;
  return { kind: "process-killed", phrase, rows };
}

/** Finds a failure of the managed service, whether it exited or was killed. */
export function service(near: readonly JournalRow[]): Cause | null {
  const row = near.findLast(({ code }) => code === "SERVICE_FAILED");
  return row === undefined ? null : { kind: "service-failed", phrase: lower(row.message), rows: [row] };
}

/** Returns the cause for a HOST_WENT_DOWN row. */
export function wentDown(row: JournalRow): Cause {
  const phrase = "this node went down without a clean shutdown (power loss, crash or reset)";
  return { kind: "host-went-down", phrase, rows: [row] };
}

function busDown(near: readonly JournalRow[]): Cause | null {
  const stop = near.find(isStopOrLeave);
  // Stopping a node also stops its NATS server, so a bus outage after the stop is not a cause.
  const row = near.findLast(
    ({ code, monoUs }) => code === "BUS_AWAY" && (stop === undefined || monoUs < stop.monoUs),
  );
  return row === undefined
    ? null
    : {
        kind: "bus-away",
        phrase: `the NATS server on this node stopped responding at ${clock(row.wallMs)}`,
        rows: [row],
      };
}

/** Finds interference by other software or hosts with Quorate's nftables rules or addresses. */
function interference(near: readonly JournalRow[]): Cause | null {
  const row =
    near.find(({ code, event }) => code === "TABLES_LOST" && event === null) ??
    near.find(({ code }) => code === "TABLES_LOST");
  if (row !== undefined) return { kind: "ruleset-flushed", phrase: lower(row.message), rows: [row] };
  const changed = near.find(({ code }) => code === "CHANGED_BY_OTHERS");
  if (changed !== undefined) {
    return { kind: "changed-by-others", phrase: lower(changed.message), rows: [changed] };
  }
  const claim =
    near.find(({ code }) => code === "CLAIMANT_KNOWN") ??
    near.find(({ event }) => event === "failover.foreign_claim_seen");
  return claim === undefined
    ? null
    : {
        kind: "foreign-claim",
        phrase: `another computer used the cluster address: ${lower(claim.message)}`,
        rows: [claim],
      };
}

export function clockStep(near: readonly JournalRow[]): Cause | null {
  const row = near.find(({ code }) => code === "CLOCK_STEPPED");
  return row === undefined ? null : { kind: "clock-stepped", phrase: lower(row.message), rows: [row] };
}

const ORDERS: readonly string[] = ["MOVE_ORDERED", "PRIO_RAISED", "DRAINED", "DRAIN_ORDERED", "signal"];

export function operator(near: readonly JournalRow[], headline: JournalRow): Cause | null {
  const newMaster = newMasterOf(headline);
  const row = near.find((each) => {
    if (!ORDERS.includes(each.code) || each.monoUs > headline.monoUs) return false;
    const named = each.code === "MOVE_ORDERED" ? numberFact(each, "node") : null;
    // An order to hand over to a different node does not explain why this one became master.
    return newMaster === null || named === null || named === newMaster;
  });
  if (row === undefined) return null;
  // The row of the configuration change says who raised the priority.
  const edit = row.code === "PRIO_RAISED" ? near.find(({ code }) => code === "operator_prio") : undefined;
  const phrase = [row, edit].flatMap((each) => (each === undefined ? [] : lower(each.message))).join(": ");
  return { kind: "operator", phrase, rows: edit === undefined ? [row] : [edit, row] };
}

/** Returns the new master that the decision names, or null if it names none. */
function newMasterOf(row: JournalRow): NodeId | null {
  if (roleAfter(row) === "master") return row.node;
  return row.event === "quorum.master_changed" && typeof row.new === "number" ? row.new : null;
}
