/** What passes between the failover-actuator's main thread and its extension thread. */
import type { MessagePort } from "node:worker_threads";
import type { Extendable, GateKind } from "@quorate/core-failover";
import type { GateElements } from "@quorate/host";
import type { BusAccess } from "@quorate/runtime";

/**
 * Raise this with any change to the messages. A process that was loaded before an upgrade may start the thread from the
 * new version's file.
 */
export const MESSAGES_VERSION = 2;

export type Allowed = Extendable<unknown> & { readonly elements: GateElements };

export interface ThreadData extends BusAccess {
  readonly version: number;
  /** Each carries `Allowed` or null to the thread, and its announcements back. Both ends read it synchronously. */
  readonly ports: Readonly<Record<GateKind, MessagePort>>;
}
