import { existsSync } from "node:fs";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { parentPort, Worker } from "node:worker_threads";
import type { RunOptions, RunResult } from "./options.ts";
import { runSeed } from "./run.ts";

export type CampaignOptions = Omit<RunOptions, "seed" | "schedule" | "trace" | "cluster"> & {
  seeds: number;
  from: number;
  /** The number of worker threads, by default one per core. With 1, the seeds run in the calling thread. */
  workers?: number;
  /** Called after each seed, in order of completion. */
  onResult?: (result: RunResult) => void;
  /** No further seed is started once this returns true. */
  shouldStop?: () => boolean;
};

/** Totals over many seeds, plus the full result of each run that failed. */
export type Campaign = {
  seeds: number;
  from: number;
  seconds: number;
  simulatedUs: number;
  elections: number;
  faults: Record<string, number>;
  holes: Record<string, number>;
  skipped: number;
  generators: Record<string, number>;
  /**
   * The longest time after the fault phase until the address was held again, and until the whole cluster had settled.
   */
  slowestHolderUs: number;
  slowestSettledUs: number;
  /** The runs with a violation, sorted by seed. */
  failed: RunResult[];
};

/** Runs seeds `from` to `from + seeds - 1` on worker threads. An error in a worker is rethrown. */
export async function runCampaign(options: CampaignOptions): Promise<Campaign> {
  const {
    seeds,
    from,
    workers = availableParallelism(),
    onResult,
    shouldStop = () => false,
    ...run
  } = options;
  const startedMs = performance.now();
  const campaign: Campaign = {
    seeds: 0,
    from,
    seconds: 0,
    simulatedUs: 0,
    elections: 0,
    faults: {},
    holes: {},
    skipped: 0,
    generators: {},
    slowestHolderUs: 0,
    slowestSettledUs: 0,
    failed: [],
  };
  const collect = (result: RunResult) => {
    addUp(campaign, result);
    onResult?.(result);
  };
  let next = from;
  const nextSeed = () => (next < from + seeds && !shouldStop() ? next++ : null);
  if (workers === 1 || seeds === 1) {
    for (let seed = nextSeed(); seed !== null; seed = nextSeed()) collect(await runSeed({ ...run, seed }));
  } else {
    const count = Math.min(workers, seeds);
    await Promise.all(Array.from({ length: count }, () => runWorker(run, nextSeed, collect)));
  }
  campaign.failed.sort((left, right) => left.seed - right.seed);
  campaign.seconds = (performance.now() - startedMs) / 1000;
  return campaign;
}

/**
 * A bundle has no worker.ts, so the worker loads the bundle itself, whose entry point calls `serveSeeds` in a thread.
 */
function workerFile(): URL {
  const beside = new URL("./worker.ts", import.meta.url);
  return existsSync(fileURLToPath(beside)) ? beside : new URL(import.meta.url);
}

function runWorker(
  run: Omit<RunOptions, "seed">,
  nextSeed: () => number | null,
  collect: (result: RunResult) => void,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const worker = new Worker(workerFile());
    const sendNextSeed = () => {
      const seed = nextSeed();
      // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window
      if (seed !== null) return worker.postMessage({ ...run, seed });
      resolve();
      void worker.terminate();
    };
    worker.on("message", (result: RunResult) => {
      collect(result);
      sendNextSeed();
    });
    worker.on("error", reject);
    sendNextSeed();
  });
}

/**
 * The body of a worker thread: it runs each seed that it receives and posts the result back, until it is terminated.
 */
export function serveSeeds(): void {
  const port = parentPort;
  port?.on("message", (options: RunOptions) => {
    runSeed(options).then(
      (result) => port.postMessage(result),
      (error: unknown) => {
        throw error;
      },
    );
  });
}

function addUp(campaign: Campaign, result: RunResult): void {
  campaign.seeds += 1;
  campaign.simulatedUs += result.simulatedUs;
  campaign.elections += result.elections;
  campaign.skipped += result.skipped.length;
  addEach(campaign.faults, result.faults);
  addEach(campaign.holes, result.holes);
  addEach(campaign.generators, { [result.generator]: 1 });
  campaign.slowestHolderUs = Math.max(campaign.slowestHolderUs, result.holderAfterUs ?? 0);
  campaign.slowestSettledUs = Math.max(campaign.slowestSettledUs, result.settledAfterUs ?? 0);
  if (result.violations.length > 0) campaign.failed.push(result);
}

function addEach(sums: Record<string, number>, counts: Record<string, number>): void {
  for (const [key, count] of Object.entries(counts)) sums[key] = (sums[key] ?? 0) + count;
}
