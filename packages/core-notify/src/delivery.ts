/** Which message a receiver gets next. The incidents themselves are the queue. */
import type { Incident, Phase, Scope } from "./types.ts";

export interface Pending {
  readonly scope: Scope;
  readonly id: string;
  readonly phase: Phase;
}

/** How it goes with one receiver. */
export interface Channel {
  readonly inFlight: Pending | null;
  /** The failed attempts since the last success. */
  readonly failures: number;
  readonly problem: string | null;
  readonly isRefusal: boolean;
  readonly notBeforeMs: number;
}

export const IDLE_CHANNEL: Channel = {
  inFlight: null,
  failures: 0,
  problem: null,
  isRefusal: false,
  notBeforeMs: 0,
};

/** Returns the next message of each incident for this receiver. A closing message never overtakes its opening one. */
export function pendingFor(incidents: readonly Incident[], scope: Scope, receiver: string) {
  return incidents.flatMap((incident) => {
    const phase = (["opening", "closing"] as const).find((each) =>
      incident[each]?.waitingFor.includes(receiver),
    );
    return phase === undefined ? [] : { scope, phase, incident, atMs: incident[phase]?.atMs ?? 0 };
  });
}

/** Stops waiting for the receivers that `isDone` selects. Returns `incidents` itself if there are none. */
export function withoutWaiting(
  incidents: readonly Incident[],
  isDone: (id: string, phase: Phase, receiver: string) => boolean,
): readonly Incident[] {
  const next = incidents.map((incident) => {
    let result = incident;
    for (const phase of ["opening", "closing"] as const) {
      const message = incident[phase];
      if (message === null) continue;
      const waitingFor = message.waitingFor.filter((receiver) => !isDone(incident.id, phase, receiver));
      if (waitingFor.length < message.waitingFor.length)
        result = { ...result, [phase]: { ...message, waitingFor } };
    }
    return result;
  });
  return next.every((incident, index) => incident === incidents[index]) ? incidents : next;
}
