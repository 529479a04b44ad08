import type { NodeId } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { type Cause, lower } from "./cause.ts";
import { clock, list, seconds } from "./phrases.ts";
import { durationUs, numberFact, roleAfter, textFact } from "./rows.ts";

/** Shorter stalls explain something only when nothing better does: on a busy host there are many. */
const SURE_STALL_MS = 1500;
const LONG_STALL_MS = 500;

const HIGH_PRESSURE_PERCENT = 20;

/** What went wrong on this host itself, the most fundamental first. */
export function ownTrouble(near: readonly JournalRow[], headline: JournalRow): Cause | null {
  const link = carrier(near);
  const dead = killed(near);
  // A cable ends no process: one that ended after the link was lost is the later trouble, and an own one.
  const isOutdated = link !== null && (isBackBefore(near, link.rows, headline) || isLater(dead, link));
  return (
    kernelPaused(near) ??
    stopped(near, SURE_STALL_MS) ??
    (isOutdated ? null : link) ??
    besides(disk(near), dead) ??
    crashed(near) ??
    dead ??
    unhealthy(near) ??
    stopped(near, LONG_STALL_MS) ??
    busAway(near) ??
    filter(near) ??
    clockStep(near) ??
    operator(near, headline) ??
    link ??
    stopped(near, 0)
  );
}

/** Two things went wrong, and neither follows from the other. */
function besides(first: Cause | null, second: Cause | null): Cause | null {
  if (first === null || second === null) return first;
  return {
    ...first,
    phrase: `${first.phrase}; besides, ${second.phrase}`,
    rows: [...first.rows, ...second.rows],
  };
}

function isLater(left: Cause | null, right: Cause): boolean {
  const [from] = left?.rows ?? [];
  const [than] = right.rows;
  return from !== undefined && than !== undefined && from.wallMs > than.wallMs;
}

/** Whether the link was there again by then: what was lost before that explains it only when nothing else does. */
function isBackBefore(
  near: readonly JournalRow[],
  lost: readonly JournalRow[],
  headline: JournalRow,
): boolean {
  const lostAtMs = lost[0]?.wallMs ?? headline.wallMs;
  return near.some(
    ({ code, message, wallMs }) =>
      code === "CARRIER" && message.endsWith("up.") && wallMs > lostAtMs && wallMs < headline.wallMs,
  );
}

function kernelPaused(near: readonly JournalRow[]): Cause | null {
  const row = near.findLast(({ code }) => code === "HOST_WAS_SUSPENDED");
  if (row === undefined) return null;
  const pauseMs = numberFact(row, "pauseMs") ?? 0;
  const phrase = `the kernel of this host stood still for ${seconds(pauseMs)} (suspended), which voids every lease`;
  return { kind: "kernel-paused", phrase, rows: [row] };
}

function stopped(near: readonly JournalRow[], atLeastMs: number): Cause | null {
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
      services.length > 1
        ? `the processes of this node (${list(services)})`
        : `the ${services[0]} of this node`;
    const long = seconds(durationUs(worst) / 1000);
    const from = clock(worst.wallMs - durationUs(worst) / 1000);
    const verb = services.length > 1 ? "were" : "was";
    const pressure = pressureText(worst);
    const phrases = {
      "processes-frozen": `${who} ${verb} frozen for ${long} from ${from} on (SIGSTOP, a frozen container, or the kernel blocked them${pressure})`,
      "host-overloaded": `${who} got no CPU for ${long} from ${from} on: the host is overloaded${pressure}`,
      "process-busy": `${who} ${verb} busy with one thing for ${long} from ${from} on`,
    };
    return { kind, phrase: phrases[kind], rows };
  }
  return null;
}

/** What the kernel said of the host's load then, where it is worth a word; empty when nothing is. */
function pressureText(row: JournalRow): string {
  const words = [
    ["cpuPressurePercent", "CPU"],
    ["memoryPressurePercent", "memory"],
    ["ioPressurePercent", "disk"],
  ].flatMap(([fact = "", name = ""]) => {
    const percent = numberFact(row, fact);
    return percent === null || percent < HIGH_PRESSURE_PERCENT ? [] : [`${name} ${Math.round(percent)} %`];
  });
  return words.length === 0 ? "" : `; pressure on the host: ${words.join(", ")}`;
}

export function carrier(near: readonly JournalRow[]): Cause | null {
  const row = near.find(
    ({ code, message }) =>
      code === "NO_CARRIER" ||
      code === "INTERFACE_MISSING" ||
      (code === "CARRIER" && !message.endsWith("up.")),
  );
  if (row !== undefined) {
    const isMissing = row.code === "INTERFACE_MISSING" || row.message.endsWith("missing.");
    return {
      kind: "no-carrier",
      phrase: `${lower(row.message)} since ${clock(row.wallMs)} (${isMissing ? "is CloudIpDev right?" : "cable or switch port"})`,
      rows: [row],
    };
  }
  const apart = near.find(({ code }) => code === "NOT_REACHED");
  if (apart !== undefined) {
    // The hand-over, which names it too, is what is being explained.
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

const AILMENTS: Readonly<Record<string, string>> = {
  DISK_SLOW: "disk-slow",
  MEMORY_LOW: "memory-low",
  CPU_SHORT: "host-overloaded",
  SERVICE_SLOW: "service-slow",
};

/** Nothing has failed yet: the host found that it serves badly, or soon would. */
export function unhealthy(near: readonly JournalRow[]): Cause | null {
  for (const row of near) {
    const kind = AILMENTS[row.code];
    if (kind !== undefined) return { kind, phrase: lower(row.message), rows: [row] };
  }
  return null;
}

/** A service that ended itself: a fault of ours. */
export function crashed(near: readonly JournalRow[]): Cause | null {
  const rows = near.filter(({ code }) => code === "CRASHED");
  const [first] = rows;
  if (first === undefined) return null;
  const recording = textFact(first, "recording");
  const kept = recording === null ? "" : ` (recording: ${recording})`;
  const phrase = `${first.service} of this node ended by an error of its own at ${clock(first.wallMs)}: ${first.message}${kept}`;
  return { kind: "service-crashed", phrase, rows };
}

/** Nobody was there to see the processes end. */
const SUPERVISOR_ENDS: readonly string[] = [
  "node_start_after_kill",
  "supervisor_restarted",
  "SUPERVISOR_GONE",
];

/** Processes of ours that ended by themselves or by a signal. */
export function killed(near: readonly JournalRow[]): Cause | null {
  const rows = near.filter(({ code }) => code === "process_exit");
  const [first] = rows;
  if (first === undefined) {
    const gone = near.find(({ code }) => SUPERVISOR_ENDS.includes(code));
    return gone === undefined ? null : { kind: "process-killed", phrase: lower(gone.message), rows: [gone] };
  }
  const names = [...new Set(rows.map((row) => textFact(row, "process") ?? "?"))];
  const how = textFact(first, "how") ?? "ended";
  const verb = names.length > 1 ? "were" : "was";
  const what = how.startsWith("killed by") ? `${verb} ${how}` : how === "ended" ? how : `ended (${how})`;
  const phrase = `${list(names)} of this node ${what} at ${clock(first.wallMs)}`;
  return { kind: "process-killed", phrase, rows };
}

/** What the managed service did by itself, or what was done to it. */
export function service(near: readonly JournalRow[]): Cause | null {
  const row = near.findLast(({ code }) => code === "SERVICE_FAILED");
  return row === undefined ? null : { kind: "service-failed", phrase: lower(row.message), rows: [row] };
}

function busAway(near: readonly JournalRow[]): Cause | null {
  const stop = near.find(({ event }) => event === "node.node_stopped");
  // A node that is stopped ends its message server too: that follows from the order and explains nothing.
  const row = near.findLast(
    ({ code, monoUs }) => code === "BUS_AWAY" && (stop === undefined || monoUs < stop.monoUs),
  );
  return row === undefined
    ? null
    : {
        kind: "bus-away",
        phrase: `the local NATS server stopped answering at ${clock(row.wallMs)}`,
        rows: [row],
      };
}

/** What others did to the kernel's state that is ours. */
function filter(near: readonly JournalRow[]): Cause | null {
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
        phrase: `another machine is at the address: ${lower(claim.message)}`,
        rows: [claim],
      };
}

export function clockStep(near: readonly JournalRow[]): Cause | null {
  const row = near.find(({ code }) => code === "CLOCK_STEPPED");
  return row === undefined ? null : { kind: "clock-stepped", phrase: lower(row.message), rows: [row] };
}

const ORDERS: readonly string[] = ["MOVE_ORDERED", "PRIO_RAISED", "DRAINED", "DRAIN_ORDERED", "signal"];

export function operator(near: readonly JournalRow[], headline: JournalRow): Cause | null {
  const heir = newMasterOf(headline);
  const row = near.find((each) => {
    if (!ORDERS.includes(each.code) || each.monoUs > headline.monoUs) return false;
    const named = each.code === "MOVE_ORDERED" ? numberFact(each, "node") : null;
    // The order of another move, which came to nothing, is not why this one leads.
    return heir === null || named === null || named === heir;
  });
  if (row === undefined) return null;
  // Who raised it stands with the configuration.
  const edit = row.code === "PRIO_RAISED" ? near.find(({ code }) => code === "operator_prio") : undefined;
  const phrase = [row, edit].flatMap((each) => (each === undefined ? [] : lower(each.message))).join(": ");
  return { kind: "operator", phrase, rows: edit === undefined ? [row] : [edit, row] };
}

/** Who leads from then on; null when the decision names nobody. */
function newMasterOf(row: JournalRow): NodeId | null {
  if (roleAfter(row) === "master") return row.node;
  return row.event === "quorum.master_changed" && typeof row.new === "number" ? row.new : null;
}
