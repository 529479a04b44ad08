/** Measures each step of a failover or a handover. */
import type { JournalRow } from "@quorate/journal-file";
import type { Incident } from "./incidents.ts";
import { isElection, isRemoval, isSilence, peerOf } from "./rows.ts";
import type { Outcome } from "./outcomes.ts";

export interface Step {
  name: string;
  /** Milliseconds since the first sign of the failover. */
  atMs: number;
}

/** The hosts that the master removed. A host that was cut off itself records the others as silent. */
export function removalsIn({ rows }: Incident): JournalRow[] {
  return rows.filter(isRemoval);
}

function silenceIn(incident: Incident): JournalRow | undefined {
  const [removal] = removalsIn(incident);
  return incident.rows.find(
    (row) => isSilence(row) && removal !== undefined && peerOf(row) === peerOf(removal),
  );
}

/** Returns the lost host's last heartbeat, or when the master stepped down. Null: there is nothing to measure. */
export function beganMs(incident: Incident): number | null {
  if (incident.kind === "start" || incident.kind === "vm" || incident.kind === "shutdown") return null;
  if (incident.kind === "blackout") return incident.beganMs;
  const silence = silenceIn(incident);
  const silentMs = silence?.facts["silentMs"];
  if (silence !== undefined && typeof silentMs === "number") return silence.wallMs - silentMs;
  const steppedDown = incident.rows.find(
    ({ event, old, new: now }) => event === "quorum.role_changed" && old === "master" && now === "slave",
  );
  return steppedDown?.wallMs ?? null;
}

/** Returns the steps in the order in which they were reached. */
export function stepsOf(incident: Incident, outcomes: readonly Outcome[]): Step[] {
  const fromMs = beganMs(incident);
  // The steps of a failover say little when the hosts were off for most of the time.
  if (fromMs === null || incident.kind === "blackout") return [];
  const { rows } = incident;
  const elected = rows.findLast(isElection);
  const opened = rows.find(
    ({ event, node, wallMs }) =>
      event === "failover.gate_opened" && node === elected?.node && wallMs >= elected.wallMs,
  );
  const down = outcomes.filter(({ stage }) => stage !== "resumed" && stage !== "migrated");
  const probed = down.filter(({ stage }) => stage === "booting" || stage === "ready");
  const ofVms = (all: readonly Outcome[], what: string, timeOf: (outcome: Outcome) => number | undefined) => {
    const times = all.flatMap((outcome) => timeOf(outcome) ?? []);
    const some = times.length === all.length ? "" : `${times.length} of ${all.length} `;
    const name = `${some}${all.length === 1 ? "VM" : "VMs"} ${what}`;
    return [name, times.length === 0 ? undefined : Math.max(...times)] as const;
  };
  const reached: readonly (readonly [string, number | undefined])[] = [
    ["silence noticed", silenceIn(incident)?.wallMs],
    ["master elected", elected?.wallMs],
    ["fenced", rows.find(({ event }) => event === "quorum.node_fenced")?.wallMs],
    ["address answers", opened?.wallMs],
    ofVms(down, "assigned", ({ placedMs }) => placedMs),
    ofVms(down, "started", ({ startedMs }) => startedMs),
    ofVms(probed, probed.length === down.length ? "ready" : "with a probe ready", ({ stage, row }) =>
      stage === "ready" ? row.wallMs : undefined,
    ),
  ];
  return reached
    .flatMap(([name, wallMs]) => (wallMs === undefined ? [] : { name, atMs: Math.max(0, wallMs - fromMs) }))
    .toSorted((left, right) => left.atMs - right.atMs);
}
