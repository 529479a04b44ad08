/** Which message a receiver gets next. The incidents themselves are the queue. */
import type { Incident, Phase, Scope } from "./types.ts";

/** After so many failures in a row the cause may be the message, so the others get their turn. */
const ATTEMPTS_PER_TURN = 3;

export interface Pending {
  readonly scope: Scope;
  readonly id: string;
  readonly phase: Phase;
}

/** How it goes with one receiver. */
export interface Channel {
  readonly name: string;
  readonly inFlight: Pending | null;
  /** The failed attempts since the last success. */
  readonly failures: number;
  readonly problem: string | null;
  /** The ids of the incidents that have had their turn, the latest last. */
  readonly postponed: readonly string[];
  readonly notBeforeMs: number;
}

export function idleChannel(name: string, notBeforeMs = 0): Channel {
  return { name, inFlight: null, failures: 0, problem: null, postponed: [], notBeforeMs };
}

export function postponedAfterFailure({ postponed, failures }: Channel, id: string): readonly string[] {
  if ((failures + 1) % ATTEMPTS_PER_TURN !== 0) return postponed;
  return [...postponed.filter((each) => each !== id), id];
}

/** The oldest message goes first. But while attempts fail, those that have had their turn go last. */
export function turnOf({ postponed, failures }: Channel, id: string): number {
  return failures === 0 ? 0 : postponed.indexOf(id);
}

/** The receivers of an incident that do not have its closing message. */
export function waitingFor({ receivers, closing }: Incident): readonly string[] {
  return receivers.filter((receiver) => closing?.doneFor.includes(receiver) !== true);
}

export function isFinished(incident: Incident): boolean {
  return incident.closing !== null && waitingFor(incident).length === 0;
}

/**
 * Returns the messages that a receiver lacks, the opening one first. `own` lists the receivers of this host. An edited
 * receiver cannot be told from a new one, so each gets the open incidents, and those that wait for a receiver which
 * this host does not have.
 */
export function phasesFor(incident: Incident, receiver: string, own: readonly string[]): Phase[] {
  const isOwed =
    incident.closing === null ||
    waitingFor(incident).some((each) => each === receiver || !own.includes(each));
  if (!isOwed) return [];
  return (["opening", "closing"] as const).filter(
    (phase) => incident[phase]?.doneFor.includes(receiver) === false,
  );
}

/** A receiver that has had the opening message is owed the closing one. */
export function withDone(incident: Incident, phase: Phase, done: readonly string[]): Incident {
  const message = incident[phase];
  if (message === null) return incident;
  return {
    ...incident,
    receivers: union(incident.receivers, done),
    [phase]: { ...message, doneFor: union(message.doneFor, done) },
  };
}

/** A receiver's id begins with its kind. */
export function kindOf(id: string): string {
  return id.replace(/:.*/, "");
}

/**
 * Returns the receivers of a peer for which this host has no counterpart. Where each host has a token of its own, one of
 * the same kind that the peer lacks leads to the same people.
 */
export function withoutCounterpart(ofPeer: readonly string[], own: readonly string[]): string[] {
  const kinds = new Set(own.filter((receiver) => !ofPeer.includes(receiver)).map(kindOf));
  return ofPeer.filter((receiver) => !kinds.has(kindOf(receiver)));
}

/**
 * Stops waiting for receivers that are not in `ofPeers`, once those of this host have the messages instead. Returns
 * `incidents` itself if there are none.
 */
export function withoutRemoved(
  incidents: readonly Incident[],
  own: readonly string[],
  ofPeers: ReadonlySet<string>,
): readonly Incident[] {
  const next = incidents.map((incident) => {
    if (!own.every((receiver) => incident.closing?.doneFor.includes(receiver))) return incident;
    const removed = waitingFor(incident).filter((receiver) => !ofPeers.has(receiver));
    return removed.length === 0 ? incident : withDone(incident, "closing", removed);
  });
  return next.every((incident, index) => incident === incidents[index]) ? incidents : next;
}

/** It is sorted, so that all hosts come to the same list. */
export function union(left: readonly string[], right: readonly string[]): string[] {
  return [...new Set([...left, ...right])].sort();
}
