/**
 * Delays the planned replacement of a process that a live migration depends on. Early in the migration, that would abort
 * it. At its end it would lengthen the guest's pause.
 */
import { type InstanceState, nullIfExpected, type Reason } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { requestVms } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";

/** libvirt's control connection passes through both. */
const NEEDED: readonly string[] = ["nats-server", "failover-actuator"];
const COPYING: readonly InstanceState[] = ["migrating", "incoming"];
/** The source reports `ended` until its record is on disk. */
const ENDING: readonly InstanceState[] = ["moved-out", "ended", "incoming-complete"];

const POLL_MS = 250;
/** The waits have limits, because the restart may be the remedy for an instance that is stuck. */
const LIMIT_MS = 3_600_000;
const ENDING_LIMIT_MS = 10_000;

export async function awaitMigrations(
  process: string,
  { bus, recordReason }: { bus: Bus; recordReason(reason: Reason): void },
  signal: AbortSignal,
): Promise<void> {
  if (!NEEDED.includes(process)) return;
  let copyingMs = performance.now();
  let awaited: string | null = null;
  const isOver = async () => {
    const report = (await requestVms(bus, bus.nodeId).catch(nullIfExpected))?.report;
    // Without VM management there is no report. One lost answer during a migration does not end the wait.
    if (signal.aborted || (report == null && awaited === null)) return true;
    const vm = report?.copies.find(({ state }) => COPYING.includes(state))?.vm;
    if (vm !== undefined) copyingMs = performance.now();
    if (vm !== undefined && vm !== awaited) {
      awaited = vm;
      const message = `${process} will be replaced when the live migration of ${vm} has ended.`;
      recordReason({ code: "renewal_waits", message, facts: { process, vm } });
    }
    const isIdle = vm === undefined && report?.copies.some(({ state }) => ENDING.includes(state)) === false;
    return isIdle || performance.now() - copyingMs >= ENDING_LIMIT_MS;
  };
  await poll(isOver, { everyMs: POLL_MS, limitMs: LIMIT_MS });
}
