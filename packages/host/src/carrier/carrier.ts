export type CarrierState =
  /** The device can carry frames. */
  | "up"
  /** The device exists, but has no carrier or is administratively down. */
  | "down"
  | "missing";

/** Reports whether a device can carry frames. To follow changes, listen to the LinkMonitor and then call `inspect`. */
export interface Carrier {
  inspect(device: string): Promise<CarrierState>;
}
