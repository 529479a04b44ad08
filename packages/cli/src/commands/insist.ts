import { setTimeout } from "node:timers/promises";
import { type ErrorCode, QuorateError } from "@quorate/contracts";

const LOOK_AGAIN_MS = 250;
/** A new master first commits the configuration again, and accepts no change until then. */
const NEW_MASTER_LIMIT_MS = 10_000;
const PASSING: readonly ErrorCode[] = ["NOT_MASTER", "CONFIG_STALE"];

/**
 * Retries `act` while it fails with a transient error, so that the user need not wait for an election and repeat the
 * command.
 */
export async function insist<Result>(
  act: () => Promise<Result>,
  passing: readonly ErrorCode[] = PASSING,
): Promise<Result> {
  const giveUpMs = performance.now() + NEW_MASTER_LIMIT_MS;
  for (;;) {
    try {
      return await act();
    } catch (error) {
      const passes = error instanceof QuorateError && passing.includes(error.code);
      if (!passes || performance.now() >= giveUpMs) throw error;
      await setTimeout(LOOK_AGAIN_MS);
    }
  }
}
