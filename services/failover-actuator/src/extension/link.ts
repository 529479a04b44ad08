import { MessageChannel, type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import { isSameJson } from "@quorate/contracts";
import type { Extendable, Extension, ExtensionPort } from "@quorate/core-failover";
import type { GateElements, OnRenewed } from "@quorate/host";
import type { Allowed } from "./messages.ts";

const NONE: readonly never[] = [];

/** The main thread's end of the connection to the extension thread, for one kind of gate. It outlives the thread. */
export class ExtensionLink<Opening> implements ExtensionPort<Opening> {
  #port: MessagePort | null = null;
  #elementsOf: ((openings: readonly Opening[]) => GateElements) | null = null;
  #sent: Extendable<Opening> | null = null;
  #unread: Extension<Opening>[] = [];
  #extendedUntilUs = 0;

  /** The options that connect a gate's driver. */
  readonly gateOptions: { onRenewed: OnRenewed<Opening>; extendedUntilUs(): number } = {
    onRenewed: (elementsOf) => {
      this.#elementsOf = elementsOf;
    },
    extendedUntilUs: () => {
      this.#receive();
      return this.#extendedUntilUs;
    },
  };

  /** Returns the port for a new thread. Its predecessor must have exited, because its announcements are read for the last time. */
  connect(): MessagePort {
    this.#receive();
    this.#port?.close();
    const { port1, port2 } = new MessageChannel();
    this.#port = port1;
    this.#sent = null;
    return port2;
  }

  allow(extendable: Extendable<Opening> | null): void {
    const elementsOf = this.#elementsOf;
    if (this.#port === null || elementsOf === null || isUnchanged(this.#sent, extendable)) return;
    this.#sent = extendable;
    const allowed: Allowed | null =
      extendable === null ? null : { ...extendable, elements: elementsOf(extendable.openings) };
    this.#port.postMessage(allowed, []);
  }

  take(): readonly Extension<Opening>[] {
    this.#receive();
    return this.#unread.length === 0 ? NONE : this.#unread.splice(0);
  }

  #receive(): void {
    const port = this.#port;
    if (port === null) return;
    for (let next = receiveMessageOnPort(port); next !== undefined; next = receiveMessageOnPort(port)) {
      const extension = next.message as Extension<Opening>;
      this.#unread.push(extension);
      this.#extendedUntilUs = Math.max(this.#extendedUntilUs, extension.grant.leaseEndUs);
    }
  }
}

/** A newer grant alone is not worth waking the thread. It is sent with the renewal that follows. */
function isUnchanged<Opening>(sent: Extendable<Opening> | null, next: Extendable<Opening> | null): boolean {
  if (sent === null || next === null) return sent === next;
  return (
    sent.openUntilUs === next.openUntilUs &&
    sent.tokenUs === next.tokenUs &&
    sent.grant.term === next.grant.term &&
    sent.grant.generation === next.grant.generation &&
    isSameJson(sent.openings, next.openings)
  );
}
