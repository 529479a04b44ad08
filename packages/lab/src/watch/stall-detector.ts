/**
 * Detects stalls of the computer itself, with a process outside all lab hosts. The process runs at the highest
 * real-time priority, so neither load nor a busy loop in the product can look like a stall. Where real-time scheduling
 * is not permitted, the detector is not started.
 */
import { join } from "node:path";
import { ASSETS } from "../paths.ts";
import { LabProcess, realTimePrefix } from "./lab-process.ts";
import type { ObservedNetwork } from "./observed-network.ts";

const SCRIPT = join(ASSETS, "witness.pl");
const INTERVAL_MS = 5;
/** Shorter delays are normal and are not reported. */
const MIN_STALL_MS = 10;
const MAX_RT_PRIORITY = 99;

/** A period, in wall-clock ms, in which the computer did not run even a real-time process. */
export type Stall = { fromMs: number; toMs: number };

/** Returns null for a line that does not describe a stall. */
export function parseStall(line: string): Stall | null {
  const [fromMs = Number.NaN, toMs = Number.NaN] = line.split(" ").map(Number);
  return Number.isFinite(fromMs) && Number.isFinite(toMs) ? { fromMs, toMs } : null;
}

/**
 * Returns null if real-time scheduling is not permitted. If the detector exits, the absence of reports no longer proves
 * anything.
 */
export async function startStallDetector(
  lab: Pick<ObservedNetwork, "place">,
  onStall: (stall: Stall) => void,
): Promise<LabProcess | null> {
  const realTime = await realTimePrefix(MAX_RT_PRIORITY);
  if (realTime.length === 0) return null;
  const onLine = (line: string) => {
    const stall = parseStall(line);
    if (stall !== null) onStall(stall);
  };
  const argv = [...realTime, "perl", SCRIPT, String(INTERVAL_MS), String(MIN_STALL_MS)];
  return LabProcess.start(lab, argv, { onLine });
}
