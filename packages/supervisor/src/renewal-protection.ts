import { REAL_TIME_VARIABLE, type Reason } from "@quorate/contracts";
import { type RealTimeState, storeRealTimeState } from "@quorate/runtime";
import { lockPrograms } from "./lock-programs.ts";
import { findTool } from "./programs.ts";
import { RealTimeProcess } from "./real-time-process.ts";
import type { SupervisedProcess } from "./supervised-process.ts";

const POLL_MS = 1000;
/** The programs that the failover-actuator needs to start and run `nft`. */
const GATE_TOOLS = ["sh", "chrt", "nft"];

export interface RenewalProtection {
  /** Call this when a process has been started or replaced, so that it does not wait for the next poll. */
  refresh(): void;
  /** Ends real-time scheduling. The next supervisor may be of a version that would not enforce the limit. */
  end(): void;
}

/**
 * Runs the processes that renew leases under real-time scheduling, and locks their programs in memory (ADR 73). What
 * cannot be had is recorded for `quorate status`, and the node runs without it.
 */
export function protectRenewals(
  supervised: readonly Pick<SupervisedProcess, "program" | "current">[],
  runDir: string,
  recordReason: (reason: Reason) => void,
): RenewalProtection {
  const urgent = supervised.flatMap((one) => {
    const priority = one.program.realTimePriority;
    return priority === undefined ? [] : [{ one, scheduling: new RealTimeProcess(priority) }];
  });
  const release = () => {
    for (const { one, scheduling } of urgent) if (one.current !== null) scheduling.release(one.current.pid);
  };
  if (process.env[REAL_TIME_VARIABLE] !== "yes") {
    storeRealTimeState(runDir, { isOn: false });
    // A supervisor that was killed may have left its processes under real-time scheduling.
    release();
    return { refresh() {}, end: () => storeRealTimeState(runDir, null) };
  }

  let lockFailure: string | null = "they are still being read";
  let stored = "";
  let hasEnded = false;
  const refresh = () => {
    if (hasEnded) return;
    for (const { one, scheduling } of urgent) {
      if (one.current === null) continue;
      const wasOverLimit = scheduling.isOverLimit;
      scheduling.reconcile(one.current.pid, performance.now());
      if (scheduling.isOverLimit && !wasOverLimit) recordReason(limitReason(one.program.name));
    }
    const state: RealTimeState = {
      isOn: true,
      refusal: urgent.find(({ scheduling }) => scheduling.refusal !== null)?.scheduling.refusal ?? null,
      overLimit: urgent.filter(({ scheduling }) => scheduling.isOverLimit).map(({ one }) => one.program.name),
      lockFailure,
    };
    const text = JSON.stringify(state);
    if (text !== stored && storeRealTimeState(runDir, state)) stored = text;
  };
  const programs = [...urgent.map(({ one }) => one.program.command), ...GATE_TOOLS.flatMap(installedTool)];
  const lock = lockPrograms(programs, (failure) => {
    lockFailure = failure;
  });
  const poll = setInterval(refresh, POLL_MS);
  refresh();
  return {
    refresh,
    end() {
      hasEnded = true;
      clearInterval(poll);
      lock.kill();
      release();
      storeRealTimeState(runDir, null);
    },
  };
}

function limitReason(name: string): Reason {
  const message = `${name} has used more than its share of CPU time, and runs at ordinary priority until it uses less.`;
  return { code: "real_time_limit", message, facts: { process: name } };
}

/** A missing tool is reported by the process that needs it. */
function installedTool(name: string): string[] {
  try {
    return [findTool(name)];
  } catch {
    return [];
  }
}
