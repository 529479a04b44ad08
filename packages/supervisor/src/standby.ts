import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterConfig } from "@quorate/contracts";
import type { Logger } from "@quorate/runtime";
import { RENEWING_SERVICES } from "./programs.ts";
import type { SupervisedProcess } from "./supervised-process.ts";

const POLL_MS = 5000;
/** A program that does not load is broken or half installed, and each attempt costs a second of CPU. */
const RETRY_MS = 300_000;

/**
 * Keeps standby processes while the configuration has VMs, until `signal` aborts. The VMs' gates stay open for half a
 * token after a crash, and on a slow or busy host a cold start takes longer (ADR 15).
 */
export async function keepStandby(
  supervised: readonly SupervisedProcess[],
  { runningConfig, logger }: { runningConfig: () => ClusterConfig; logger: Logger },
  signal: AbortSignal,
): Promise<void> {
  const renewing = RENEWING_SERVICES.flatMap((name) =>
    supervised.filter(({ program }) => program.name === name),
  );
  let waitMs = POLL_MS;
  while (await sleep(waitMs, true, { signal }).catch(() => false)) {
    waitMs = POLL_MS;
    // They load one after the other, so that the running processes keep their share of the CPU.
    for (const each of renewing) {
      try {
        if (runningConfig().machines !== undefined) await each.loadStandby(signal);
        else each.endStandby();
      } catch (error) {
        if (signal.aborted) return;
        waitMs = RETRY_MS;
        const cause = error instanceof Error ? error.message : String(error);
        logger.warn(`No standby for ${each.program.name}, so a restart after a crash is slower: ${cause}`);
      }
    }
  }
}
