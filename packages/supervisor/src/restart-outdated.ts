import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Reason } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { type Bus, LOW_SPACE_BYTES, freeSpaceBytes, storeRollingRestartProblem } from "@quorate/runtime";
import { awaitMigrations } from "./await-migrations.ts";
import { isOutdated } from "./build.ts";
import { nodeProblems } from "./node-problems.ts";
import type { NodeRunOptions } from "./preflight.ts";
import { rollingRestart } from "./rolling-restart.ts";
import { withRestartSlot } from "./restart-slot.ts";
import type { SupervisedProcess } from "./supervised-process.ts";

/** This is longer than any service needs to start, and longer than an election. */
const HEALTHY_LIMIT_MS = 30_000;

const FREE_SPACE_POLL_MS = 1000;
const MARKER = "renewing";

/**
 * From least to most critical, so that a broken build shows where it does no harm.
 */
const ORDER = [
  "journal",
  "config-distributor",
  "nats-server",
  "membership",
  "quorum-evaluator",
  "failover-actuator",
];

export interface OutdatedOptions {
  node: NodeRunOptions;
  clusterName: string;
  tokenMs: number;
  bus: Bus;
  /** The processes that an earlier supervisor started. */
  adopted: readonly SupervisedProcess[];
  /**
   * The previous supervisor exited for a requested restart. All services are then replaced, even if their build is
   * unchanged.
   */
  isRestart: boolean;
  recordReason(reason: Reason): void;
}

/**
 * Does a rolling restart of the outdated processes, once no other node is doing one. `signal` aborts it between two
 * processes.
 */
export async function restartOutdated(options: OutdatedOptions, signal: AbortSignal): Promise<void> {
  const { node, adopted, isRestart } = options;
  storeRollingRestartProblem(node.runDir, null);
  const outdated = ORDER.flatMap((name) => adopted.filter(({ program }) => program.name === name)).filter(
    ({ program, current }) =>
      (isRestart && program.hasSuccessors) || (current !== null && isOutdated(program, current.pid)),
  );
  const markerFile = join(node.runDir, MARKER);
  rmSync(markerFile, { force: true });
  if (outdated.length === 0) return;
  // `quorate upgrade` waits for this file to disappear.
  writeFileSync(markerFile, "");
  try {
    await restartWhenDiskAllows(outdated, options, signal);
  } finally {
    rmSync(markerFile, { force: true });
  }
}

export function isReplacingProcesses(runDir: string): boolean {
  return existsSync(join(runDir, MARKER));
}

async function restartWhenDiskAllows(
  outdated: readonly SupervisedProcess[],
  options: OutdatedOptions,
  signal: AbortSignal,
): Promise<void> {
  const { node, bus } = options;
  // A starting service may need disk space that a running one does not. `quorate status` reports the shortage
  // meanwhile.
  const hasSpace = () => (freeSpaceBytes(node.stateDir) ?? LOW_SPACE_BYTES) >= LOW_SPACE_BYTES;
  await poll(() => signal.aborted || hasSpace(), { everyMs: FREE_SPACE_POLL_MS, limitMs: Infinity });
  await withRestartSlot(bus, signal, () => restartAndReport(outdated, options, signal));
}

async function restartAndReport(
  outdated: readonly SupervisedProcess[],
  { node, bus, clusterName, tokenMs, recordReason }: OutdatedOptions,
  signal: AbortSignal,
): Promise<void> {
  const deps = {
    problems: () => nodeProblems(bus, { ...node, clusterName }),
    untilIdle: (process: string) => awaitMigrations(process, { bus, recordReason }, signal),
    settledMs: tokenMs,
    healthyLimitMs: HEALTHY_LIMIT_MS + 3 * tokenMs,
  };
  const problem = await rollingRestart(outdated, deps, signal);
  if (signal.aborted) return;
  const names = outdated.map(({ program }) => program.name).join(", ");
  if (problem === null) {
    const message = `Replaced by new processes one after the other, without an interruption: ${names}.`;
    return recordReason({ code: "processes_renewed", message, facts: { processes: names } });
  }
  const message = `Not all processes of this node could be replaced by new ones: it stopped at ${problem.process}. ${problem.why}`;
  recordReason({ code: "renewal_ended", message, facts: { process: problem.process, processes: names } });
  storeRollingRestartProblem(node.runDir, problem);
}
