import { setTimeout } from "node:timers/promises";
import { type ErrorCode, QuorateError } from "@quorate/contracts";

const POLL_MS = 250;
/** A new master first commits the configuration again, and accepts no change until then. */
const NEW_MASTER_LIMIT_MS = 10_000;
const TRANSIENT_ERRORS: readonly ErrorCode[] = ["NOT_MASTER", "CONFIG_STALE"];

/**
 * Retries `act` while it fails with a transient error, so that the user need not wait for an election and repeat the
 * command.
 */
export async function retryTransient<Result>(
  act: () => Promise<Result>,
  transient: readonly ErrorCode[] = TRANSIENT_ERRORS,
): Promise<Result> {
  const giveUpMs = performance.now() + NEW_MASTER_LIMIT_MS;
  for (;;) {
    try {
      return await act();
    } catch (error) {
      const isTransient = error instanceof QuorateError && transient.includes(error.code);
      if (!isTransient || performance.now() >= giveUpMs) throw error;
      await setTimeout(POLL_MS);
    }
  }
}
