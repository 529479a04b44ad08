import { poll } from "@quorate/contracts/jobs";
import type { Successor, SupervisedProcess } from "./supervised-process.ts";

export interface RollingRestartDeps {
  /** Returns this node's current problems, as a map from name to message. */
  problems(): Promise<ReadonlyMap<string, string>>;
  /** Resolves when this process has no work that its replacement would break. */
  untilIdle(process: string): Promise<void>;
  /**
   * How long the node must be healthy before the next process is replaced: one token, in which every lease is renewed.
   */
  readonly settledMs: number;
  /** A node that is not healthy after this time counts as broken. */
  readonly healthyLimitMs: number;
}

const POLL_MS = 250;

/**
 * Replaces these processes one at a time, as long as the node has no problem that it did not have at the start. Returns
 * why it stopped early, or null if all were replaced or `signal` aborted it.
 */
export async function rollingRestart(
  processes: readonly SupervisedProcess[],
  deps: RollingRestartDeps,
  signal: AbortSignal,
): Promise<{ process: string; why: string } | null> {
  const ending = new AbortController();
  const end = () => ending.abort();
  signal.addEventListener("abort", end, { once: true });
  try {
    return await replaceInOrder(processes, deps, signal, ending.signal);
  } finally {
    // This kills any successor that was loaded but not used.
    end();
    signal.removeEventListener("abort", end);
  }
}

async function replaceInOrder(
  processes: readonly SupervisedProcess[],
  deps: RollingRestartDeps,
  signal: AbortSignal,
  ending: AbortSignal,
): Promise<{ process: string; why: string } | null> {
  let loading = load(processes[0], ending);
  // Existing problems do not block the restart, because the old programs may be their cause.
  const known = await waitUntilSettled(new Map(), deps, signal);
  for (const [index, one] of processes.entries()) {
    if (signal.aborted) return null;
    const process = one.program.name;
    try {
      const successor = await loading;
      await deps.untilIdle(process);
      signal.throwIfAborted();
      await one.replace(successor);
    } catch (error) {
      if (signal.aborted) return null;
      const why = error instanceof Error ? error.message : String(error);
      return { process, why: `Its new version does not start, so the old one runs on: ${why}` };
    }
    // The next successor loads once the node is healthy again, during the settling time. Loading it earlier would take
    // CPU from a process whose leases are running out.
    const onHealthy = () => {
      loading = load(processes[index + 1], ending);
    };
    const problems = await waitUntilSettled(known, deps, signal, onHealthy);
    const [newProblem] = problems.entries().filter(([name]) => !known.has(name));
    if (newProblem !== undefined && !signal.aborted)
      return { process, why: `Since it was replaced: ${newProblem[1]}` };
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
async function waitUntilSettled(
  known: ReadonlyMap<string, string>,
  deps: RollingRestartDeps,
  signal: AbortSignal,
  onFirstHealthy: () => void = () => {},
): Promise<ReadonlyMap<string, string>> {
  let problems = known;
  let healthySinceMs: number | null = null;
  let wasHealthy = false;
  const isOver = async () => {
    problems = await deps.problems();
    const nowMs = performance.now();
    const isHealthy = [...problems.keys()].every((name) => known.has(name));
    if (isHealthy && !wasHealthy) {
      wasHealthy = true;
      onFirstHealthy();
    }
    healthySinceMs = isHealthy ? (healthySinceMs ?? nowMs) : null;
    const isSettled = healthySinceMs !== null && nowMs - healthySinceMs >= deps.settledMs;
    return isSettled || signal.aborted;
  };
  await poll(isOver, { everyMs: POLL_MS, limitMs: deps.healthyLimitMs });
  return problems;
}
