/**
 * Measures when the machine itself stood still, by a process of its own outside of every lab host: what it says is
 * about the machine and not about us. It runs in real time above everything else; on a machine that does not allow
 * that it is not started and says nothing, so that no load, and no loop of ours, can pass for a machine at rest.
 */
import { join } from "node:path";
import { ASSETS } from "../paths.ts";
import { LabProcess, realTimePrefix } from "./lab-process.ts";
import type { ObservedNetwork } from "./observed-network.ts";

const SCRIPT = join(ASSETS, "witness.pl");
const INTERVAL_MS = 5;
/** A shorter lateness is everyday life and not told. */
const LEAST_MS = 10;
const ABOVE_ALL = 99;

/** The machine ran nothing in real time between these, wall clock ms. */
export type StandStill = { fromMs: number; toMs: number };

/** Null for a line that is none. */
export function parseStandStill(line: string): StandStill | null {
  const [fromMs = Number.NaN, toMs = Number.NaN] = line.split(" ").map(Number);
  return Number.isFinite(fromMs) && Number.isFinite(toMs) ? { fromMs, toMs } : null;
}

/** Null where nothing may run in real time. One that ended by itself means nothing from then on. */
export async function startWitness(
  lab: Pick<ObservedNetwork, "place">,
  tell: (still: StandStill) => void,
): Promise<LabProcess | null> {
  const realTime = await realTimePrefix(ABOVE_ALL);
  if (realTime.length === 0) return null;
  const onLine = (line: string) => {
    const still = parseStandStill(line);
    if (still !== null) tell(still);
  };
  const argv = [...realTime, "perl", SCRIPT, String(INTERVAL_MS), String(LEAST_MS)];
  return LabProcess.start(lab, argv, { onLine });
}
