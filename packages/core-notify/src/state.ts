import type { NodeId } from "@quorate/contracts";
import type { Channel } from "./delivery.ts";
import { NO_TIMERS, type Timers } from "./tracking.ts";
import type { Announcement, Incidents, Observation, Scope } from "./types.ts";

export interface Peer extends Omit<Announcement, "incidents"> {
  readonly heardAtMs: number;
}

export interface NotifyState {
  readonly node: NodeId;
  /** The only part that is stored. */
  readonly incidents: Incidents;
  readonly timers: Readonly<Record<Scope, Timers>>;
  /** The receivers in this host's file, by id. It is empty while that file is refused. */
  readonly channels: ReadonlyMap<string, Channel>;
  readonly observation: Observation | null;
  /** The hosts that were heard lately. */
  readonly peers: ReadonlyMap<NodeId, Peer>;
  /** Set while this host is the one that sends the cluster's messages. */
  readonly sender: { readonly sinceMs: number; readonly isCaughtUp: boolean } | null;
  /** The questions to `quorate why`. The cause is undefined until the answer arrives. */
  readonly questions: ReadonlyMap<string, { readonly askedAtMs: number; readonly cause?: string | null }>;
  readonly announced: { readonly atMs: number; readonly content: string } | null;
}

export function initialState(node: NodeId, incidents: Incidents = { cluster: [], host: [] }): NotifyState {
  return {
    node,
    incidents,
    timers: { cluster: NO_TIMERS, host: NO_TIMERS },
    channels: new Map(),
    observation: null,
    peers: new Map(),
    sender: null,
    questions: new Map(),
    announced: null,
  };
}

/** Whether a message is being prepared, so that the host should be observed more often. */
export function isUnsettled({ timers }: NotifyState): boolean {
  return Object.values(timers).some(
    ({ draft, goneSince, seenSince }) => draft !== null || goneSince.size + seenSince.size > 0,
  );
}
