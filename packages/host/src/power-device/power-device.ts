/** Switches one host off, and reports its power state. */
export interface PowerDevice {
  /** Throws QuorateError if the device does not report the state. */
  isOff(signal: AbortSignal): Promise<boolean>;
  /** Resolves when the device has accepted the command. Only `isOff` confirms that the host is off. */
  switchOff(signal: AbortSignal): Promise<void>;
}
