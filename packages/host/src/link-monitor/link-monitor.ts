export type LinkEvent =
  | {
      readonly kind: "address";
      readonly change: "added" | "removed";
      readonly device: string;
      readonly address: string;
    }
  | {
      readonly kind: "link";
      readonly change: "changed" | "removed";
      readonly device: string;
      /** The kernel's interface index, which differs when a link of the same name is created again. */
      readonly index?: number;
      /** The bridge or bond that it is a port of. */
      readonly master?: string;
      readonly carrier: boolean;
    }
  /** The monitor was restarted, so any event may have been missed. */
  | { readonly kind: "restarted" };

/**
 * Reports at once when an address or a link of this host changes. Events are only wake-up signals: the caller must
 * inspect the current state afterwards. They may be duplicated, and may be lost during a restart, which `restarted`
 * signals.
 */
export interface LinkMonitor {
  /** Calls the listener for every event until the returned function is called. */
  listen(listener: (event: LinkEvent) => void): () => void;
  /** Starts listening to the kernel. No event is missed once this has resolved. Throws QuorateError TOOL_MISSING. */
  start(): Promise<void>;
  close(): Promise<void>;
}
