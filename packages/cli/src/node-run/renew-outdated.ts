import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { noteRenewalProblem } from "@quorate/answers";
import type { Reason } from "@quorate/contracts";
import { type Bus, LITTLE_ROOM_BYTES, roomInBytes } from "@quorate/runtime";
import { isOutdated } from "./build.ts";
import { nodeTroubles } from "./node-troubles.ts";
import type { NodeRunOptions } from "./preflight.ts";
import { renewAll } from "./renewal.ts";
import { inTurn } from "./renewal-turn.ts";
import type { SupervisedProcess } from "./supervised-process.ts";

/** This is longer than any service needs to start, and longer than an election. */
const WELL_LIMIT_MS = 30_000;

const ROOM_LOOK_MS = 1000;

/**
 * nats-server comes first, then the services from least to most critical, so that a broken build shows where it does no
 * harm.
 */
const ORDER = [
  "nats-server",
  "journal",
  "config-distributor",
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
  tell(reason: Reason): void;
}

/**
 * Does a rolling restart of the outdated processes, once no other node is doing one. `signal` aborts it between two
 * processes.
 */
export async function renewOutdated(options: OutdatedOptions, signal: AbortSignal): Promise<void> {
  const { node, adopted, isRestart } = options;
  noteRenewalProblem(node.runDir, null);
  const outdated = ORDER.flatMap((name) => adopted.filter(({ program }) => program.name === name)).filter(
    ({ program, current }) =>
      (isRestart && program.hasSuccessors) || (current !== null && isOutdated(program, current.pid)),
  );
  const mark = join(node.runDir, "renewing");
  rmSync(mark, { force: true });
  if (outdated.length === 0) return;
  // `quorate upgrade` waits for this file to disappear.
  writeFileSync(mark, "");
  try {
    await renewWithRoom(outdated, options, signal);
  } finally {
    rmSync(mark, { force: true });
  }
}

async function renewWithRoom(
  outdated: readonly SupervisedProcess[],
  options: OutdatedOptions,
  signal: AbortSignal,
): Promise<void> {
  const { node, bus } = options;
  // A starting service may need disk space that a running one does not. `quorate status` reports the shortage
  // meanwhile.
  while (!signal.aborted && (roomInBytes(node.stateDir) ?? LITTLE_ROOM_BYTES) < LITTLE_ROOM_BYTES)
    await new Promise((resolve) => setTimeout(resolve, ROOM_LOOK_MS));
  await inTurn(bus, signal, () => renew(outdated, options, signal));
}

async function renew(
  outdated: readonly SupervisedProcess[],
  { node, bus, clusterName, tokenMs, tell }: OutdatedOptions,
  signal: AbortSignal,
): Promise<void> {
  const doors = {
    troubles: () => nodeTroubles(bus, { ...node, clusterName }),
    settledMs: tokenMs,
    wellLimitMs: WELL_LIMIT_MS + 3 * tokenMs,
  };
  const problem = await renewAll(outdated, doors, signal);
  if (signal.aborted) return;
  const names = outdated.map(({ program }) => program.name).join(", ");
  if (problem === null) {
    const message = `Replaced by new processes one after the other, without an interruption: ${names}.`;
    return tell({ code: "processes_renewed", message, facts: { processes: names } });
  }
  const message = `Not all processes of this node could be replaced by new ones: it stopped at ${problem.process}. ${problem.why}`;
  tell({ code: "renewal_ended", message, facts: { process: problem.process, processes: names } });
  noteRenewalProblem(node.runDir, problem);
}
