import { setTimeout } from "node:timers/promises";
import { type ErrorCode, isOutcomeUnknown, QuorateError } from "@quorate/contracts";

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

/** A restarted process, a new connection to the bus or a new master is there within moments. */
export const RECONNECTING: readonly ErrorCode[] = ["BUS_UNREACHABLE", "NOT_MASTER"];

/**
 * Sends a repeatable request, and sends it again if its answer was lost, to find out what happened. If that fails too,
 * the error is REQUEST_TIMEOUT, because the first request may still take effect.
 */
export async function repeatIfUnanswered<Result>(
  send: (isRepeated: boolean) => Promise<Result>,
): Promise<Result> {
  try {
    return await send(false);
  } catch (first) {
    if (!isOutcomeUnknown(first)) throw first;
    return await retryTransient(() => send(true), RECONNECTING).catch((second: unknown) => {
      if (!(second instanceof QuorateError)) throw second;
      // The second error's message may say that nothing was changed, which holds only for the second request.
      const message = `${first.message} Asking again failed too (${second.code}).`;
      throw new QuorateError(first.code, message, first.hint, { cause: second });
    });
  }
}
