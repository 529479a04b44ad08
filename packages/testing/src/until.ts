import { setTimeout as sleep } from "node:timers/promises";

export type UntilOptions = {
  /** This only ends a test that hangs. It is not an assertion about speed, so the default is generous. */
  readonly timeoutMs?: number | undefined;
  readonly intervalMs?: number;
  /** Added to the error after a timeout, for example a server's log. */
  readonly details?: () => string;
};

/** Polls until the condition holds. An error that the condition throws ends the wait at once. */
export async function until(
  what: string,
  condition: () => boolean | Promise<boolean>,
  { timeoutMs = 30_000, intervalMs = 2, details }: UntilOptions = {},
): Promise<void> {
  const endMs = performance.now() + timeoutMs;
  while (!(await condition())) {
    if (performance.now() > endMs) {
      throw new Error(`timed out after ${timeoutMs} ms waiting for: ${what}\n${details?.() ?? ""}`.trimEnd());
    }
    await sleep(intervalMs);
  }
}
