import type { Successor, SupervisedProcess } from "./supervised-process.ts";

export interface RenewalDeps {
  /** What is wrong with this node at present: a sentence for each thing, by a name for it. */
  troubles(): Promise<ReadonlyMap<string, string>>;
  /** So long nothing may be wrong before the next process is touched: a token, in which every lease is renewed. */
  readonly settledMs: number;
  /** Who is not well by then is taken for broken. */
  readonly wellLimitMs: number;
}

const LOOK_EVERY_MS = 250;

/**
 * Renews these processes one after the other, each only while the node is as well as it was before the first. Answers with
 * what ended it early, as a sentence; null when all are renewed, or `signal` broke it off.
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
    // Whoever was loaded and had no turn.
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
  // What is wrong already is no reason to keep old programs: they may be why.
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
    // The next one loads its program while the node shows that it is well with this one. Not before, or it would take the
    // processor from a process whose leases are running out.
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
  // Heard when it is its turn.
  loading.catch(() => undefined);
  return loading;
}

/**
 * Waits until nothing but `known` has been wrong for long enough, or the time is up; answers with what is wrong then. Calls
 * `wellFirst` once, as soon as nothing else is.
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
