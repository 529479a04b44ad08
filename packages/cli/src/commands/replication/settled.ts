/** Repeats a request that is refused because its VM is being started or moved. */
import { nullIfExpected, QuorateError } from "@quorate/contracts";
import { type Dialogue, fetchLines, lineIn } from "./dialogue.ts";

const POLL_MS = 1000;
/** The reports may lag. */
const GRACE_MS = 3000;
/** The host that the VM has left deletes its images, which may be large. */
const AFTER_MOVE_MS = 300_000;

/** It waits for as long as a move lasts. Throws QuorateError. */
export async function whenSettled<Result>(
  dialogue: Dialogue,
  vm: string,
  request: () => Promise<Result>,
  { hasMoved = false } = {},
): Promise<Result> {
  let endMs = dialogue.nowMs() + (hasMoved ? AFTER_MOVE_MS : GRACE_MS);
  for (let isAnnounced = false; ; await dialogue.sleep(POLL_MS)) {
    try {
      return await request();
    } catch (error) {
      if (!(error instanceof QuorateError) || error.code !== "MACHINE_BUSY") throw error;
      const line = lineIn(await fetchLines(dialogue, [vm]).catch(nullIfExpected), vm);
      if (line !== undefined && (line.movingTo !== null || line.state === "starting")) {
        if (!isAnnounced) dialogue.print([`${error.message} The command waits for that.`]);
        [isAnnounced, endMs] = [true, dialogue.nowMs() + AFTER_MOVE_MS];
      } else if (dialogue.nowMs() >= endMs) throw error;
    }
  }
}
