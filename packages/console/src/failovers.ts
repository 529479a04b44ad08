/** Reconstructs each change of master from the hosts' decisions, with the time that each step took. */
import type { JournalRow } from "@quorate/journal-file";

export interface Step {
  name: string;
  /** Milliseconds since the first sign of the failover. */
  atMs: number;
}

export interface Failover {
  /** A unique id, taken from the new master's own decision. */
  id: string;
  atMs: number;
  from: number | null;
  to: number;
  /** True if the old master fell silent, and false if it handed over. */
  isLoss: boolean;
  /** In the order in which they were reached. */
  steps: readonly Step[];
}

/** The cause of an election lies at most this long before it. */
const BEFORE_MS = 15_000;
/** The effects of an election lie at most this long after it. A VM that starts later does so for other reasons. */
const AFTER_MS = 60_000;

/** Returns the failovers, newest first. A cluster's first election is left out, because there is nothing to measure. */
export function failoversOf(decisions: readonly JournalRow[]): Failover[] {
  const rows = decisions.toSorted((left, right) => left.wallMs - right.wallMs);
  const begins = beginsByTerm(rows);
  return rows
    .filter(({ event, new: now }) => event === "quorum.role_changed" && now === "master")
    .flatMap((row) => {
      const begun = (isOther: (term: number) => boolean) =>
        [...begins].filter(([term]) => isOther(term)).map(([, wallMs]) => wallMs);
      const own = row.term ?? 0;
      const untilMs = Math.min(row.wallMs + AFTER_MS, ...begun((term) => term > own));
      // The events that led to the previous election do not belong to this one, however soon it followed.
      const fromMs = Math.max(row.wallMs - BEFORE_MS, ...begun((term) => term < own));
      const near = rows.filter(({ wallMs }) => wallMs > fromMs && wallMs < untilMs);
      return failoverOf(row, near) ?? [];
    })
    .toReversed();
}

/** Returns when any host first saw each term's master. The master's own journal is unavailable if it has died since. */
function beginsByTerm(rows: readonly JournalRow[]): Map<number, number> {
  const begins = new Map<number, number>();
  for (const { event, new: now, term, wallMs } of rows) {
    const isBegin =
      (event === "quorum.role_changed" && now === "master") ||
      (event === "quorum.master_changed" && now !== null);
    if (isBegin && term !== null && !begins.has(term)) begins.set(term, wallMs);
  }
  return begins;
}

function failoverOf(elected: JournalRow, near: readonly JournalRow[]): Failover | null {
  const { node: to, wallMs: electedMs } = elected;
  const released = near.findLast(
    ({ event, wallMs }) => event === "quorum.handover_finished" && wallMs <= electedMs,
  );
  const steppedDown = near.findLast(
    (row) => row.node === released?.node && row.event === "quorum.role_changed" && row.old === "master",
  );
  const removal = near.find(
    ({ event, node, wallMs }) => event === "quorum.node_removed" && node === to && wallMs >= electedMs,
  );
  const from = steppedDown?.node ?? numberOf(removal, "peer");
  const silence = near.find(
    (row) =>
      row.node === to &&
      row.event === "membership.peer_state_changed" &&
      row.new === "failed" &&
      numberOf(row, "peer") === from,
  );
  const silentMs = numberOf(silence, "silentMs");
  const beganMs =
    steppedDown?.wallMs ?? (silence === undefined || silentMs === null ? null : silence.wallMs - silentMs);
  if (beganMs === null) return null;
  const after = near.filter(({ wallMs }) => wallMs >= electedMs);
  const placed = after.filter(({ code, node }) => code === "VM_PLACED" && node === to);
  const vms = new Set(placed.map(({ facts }) => facts["vm"]));
  const last = (code: string) =>
    after.findLast((row) => row.code === code && vms.has(row.facts["vm"]))?.wallMs;
  const reached: readonly (readonly [string, number | undefined])[] = [
    ["silence noticed", steppedDown === undefined ? silence?.wallMs : undefined],
    ["elected", electedMs],
    ["fenced", after.find(({ event, node }) => event === "quorum.node_fenced" && node === to)?.wallMs],
    [
      "address answers",
      after.find(({ event, node }) => event === "failover.gate_opened" && node === to)?.wallMs,
    ],
    ["VMs ordered", placed.at(-1)?.wallMs],
    ["VMs start", last("VM_STARTED")],
    ["VMs reachable", last("VM_REACHABLE")],
  ];
  const steps = reached
    .flatMap(([name, wallMs]) => (wallMs === undefined ? [] : { name, atMs: Math.max(0, wallMs - beganMs) }))
    .toSorted((left, right) => left.atMs - right.atMs);
  return {
    id: `${elected.run} ${elected.seq}`,
    atMs: beganMs,
    from,
    to,
    isLoss: steppedDown === undefined,
    steps,
  };
}

function numberOf(row: JournalRow | undefined, fact: string): number | null {
  const value = row?.facts[fact];
  return typeof value === "number" ? value : null;
}
