import { isGone, type ProcessIdentity } from "./pid-file.ts";

/** In the environment of a service that is to wait until its predecessor is gone. */
export const SUCCESSOR_VARIABLE = "QUORATE_SUCCESSOR";

/** What a successor says when its program is loaded and all that is left is to begin. */
export const SUCCESSOR_WAITS = "waiting";

/** What it is told then. */
export interface SuccessorTurn {
  after: ProcessIdentity;
}

/**
 * Returns at once in a service that was started to begin at once. A successor is started while its predecessor works: it
 * loads its program, which is most of a start, and waits here: it may have read, and started tools that read, and has
 * written, held and opened nothing. It ends when its supervisor does: then nobody can say any more that its turn has come.
 * Answers with what it has made ready.
 */
export async function waitForTurn<Ready>(warmUp: () => Promise<Ready>): Promise<Ready | undefined> {
  if (process.env[SUCCESSOR_VARIABLE] === undefined || process.send === undefined) return undefined;
  delete process.env[SUCCESSOR_VARIABLE];
  const abandoned = () => process.exit(0);
  process.once("disconnect", abandoned);
  const turn = new Promise<SuccessorTurn>((resolve) => process.once("message", resolve));
  const ready = await warmUp();
  process.send?.(SUCCESSOR_WAITS);
  const { after } = await turn;
  process.off("disconnect", abandoned);
  process.disconnect?.();
  if (!isGone(after)) throw new Error(`process ${after.pid} is to be succeeded and still lives`);
  return ready;
}
