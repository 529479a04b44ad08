import { isGone, type ProcessIdentity } from "./pid-file.ts";

/** The supervisor sets this environment variable for a successor, which must wait until its predecessor is gone. */
export const SUCCESSOR_VARIABLE = "QUORATE_SUCCESSOR";

/** The IPC message by which a successor reports that it has loaded its program and is ready to take over. */
export const SUCCESSOR_READY = "waiting";

/** The IPC message by which the supervisor tells a successor to take over from the process `after`. */
export interface TakeoverMessage {
  after: ProcessIdentity;
}

/**
 * Makes a successor wait until it may take over, and returns the result of `warmUp`. In any other process it returns at
 * once. A successor starts while its predecessor still runs, so that loading the program, which is most of a start, is
 * already done. Until this returns, it may read and run read-only tools, but must not write, lock or open anything. It
 * exits if its supervisor does, because nothing could then tell it to take over.
 */
export async function waitForTakeover<Ready>(warmUp: () => Promise<Ready>): Promise<Ready | undefined> {
  if (process.env[SUCCESSOR_VARIABLE] === undefined || process.send === undefined) return undefined;
  delete process.env[SUCCESSOR_VARIABLE];
  const abandoned = () => process.exit(0);
  process.once("disconnect", abandoned);
  const takeover = new Promise<TakeoverMessage>((resolve) => process.once("message", resolve));
  const ready = await warmUp();
  process.send?.(SUCCESSOR_READY);
  const { after } = await takeover;
  process.off("disconnect", abandoned);
  process.disconnect?.();
  if (!isGone(after)) throw new Error(`process ${after.pid} is to be succeeded and still lives`);
  return ready;
}
