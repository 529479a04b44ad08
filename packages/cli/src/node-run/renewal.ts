import type { Successor, SupervisedProcess } from "./supervised-process.ts";

export interface RenewalDeps {
  /** Returns this node's current problems, as a map from name to message. */
  troubles(): Promise<ReadonlyMap<string, string>>;
  /**
   * How long the node must be healthy before the next process is replaced: one token, in which every lease is renewed.
   */
  readonly settledMs: number;
  /** A node that is not healthy after this time counts as broken. */
  readonly wellLimitMs: number;
}

const LOOK_EVERY_MS = 250;

/**
 * Replaces these processes one at a time, as long as the node has no problem that it did not have at the start. Returns
 * why it stopped early, or null if all were replaced or `signal` aborted it.
 */
export async function renewAll(
  processes: readonly SupervisedProcess[],
  doors: RenewalDeps,
  signal: AbortSignal,
): Promise<{ process: string; why: string } | null> {
  const ending = new AbortController();
  const end = () => ending.abort();
  signal.addEventListener("abort", end, { once: true });
  try {
    return await renewLoaded(processes, doors, signal, ending.signal);
  } finally {
    // This kills any successor that was loaded but not used.
    end();
    signal.removeEventListener("abort", end);
  }
}

async function renewLoaded(
  processes: readonly SupervisedProcess[],
  doors: RenewalDeps,
  signal: AbortSignal,
  ending: AbortSignal,
): Promise<{ process: string; why: string } | null> {
  let loading = load(processes[0], ending);
  // Existing problems do not block the restart, because the old programs may be their cause.
  const known = await settle(new Map(), doors, signal);
  for (const [index, one] of processes.entries()) {
    if (signal.aborted) return null;
    const process = one.program.name;
    try {
      await one.renew(await loading);
    } catch (error) {
      if (signal.aborted) return null;
      const why = error instanceof Error ? error.message : String(error);
      return { process, why: `Its new version does not start, so the old one runs on: ${why}` };
    }
    // The next successor loads once the node is healthy again, during the settling time. Loading it earlier would take
    // CPU from a process whose leases are running out.
    const wellAgain = () => {
      loading = load(processes[index + 1], ending);
    };
    const troubles = await settle(known, doors, signal, wellAgain);
    const [worse] = troubles.entries().filter(([name]) => !known.has(name));
    if (worse !== undefined && !signal.aborted) return { process, why: `Since it was replaced: ${worse[1]}` };
  }
  return null;
}

function load(one: SupervisedProcess | undefined, ending: AbortSignal): Promise<Successor | null> {
  const loading = one === undefined ? Promise.resolve(null) : one.load(ending);
  // A failure is handled when the promise is awaited.
  loading.catch(() => undefined);
  return loading;
}

/**
 * Waits until the node has had only `known` problems for `settledMs`, or until the timeout, and returns its problems
 * then. Calls `onFirstHealthy` once, as soon as there are no others.
 */
async function settle(
  known: ReadonlyMap<string, string>,
  doors: RenewalDeps,
  signal: AbortSignal,
  wellFirst: () => void = () => {},
): Promise<ReadonlyMap<string, string>> {
  const endMs = performance.now() + doors.wellLimitMs;
  let wellSinceMs: number | null = null;
  let wasWell = false;
  for (;;) {
    const troubles = await doors.troubles();
    const nowMs = performance.now();
    const isWell = [...troubles.keys()].every((name) => known.has(name));
    if (isWell && !wasWell) {
      wasWell = true;
      wellFirst();
    }
    wellSinceMs = isWell ? (wellSinceMs ?? nowMs) : null;
    const isSettled = wellSinceMs !== null && nowMs - wellSinceMs >= doors.settledMs;
    if (isSettled || nowMs >= endMs || signal.aborted) return troubles;
    await new Promise((resolve) => setTimeout(resolve, LOOK_EVERY_MS));
  }
}
