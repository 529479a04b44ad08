import { rmSync } from "node:fs";
import { join } from "node:path";
import { readRunFile, writeRunFileSync } from "@quorate/runtime";
import { z } from "zod";

/** In `<run-dir>/real-time.json` the supervisor records what it has obtained for the processes that renew leases. */
const StateSchema = z.discriminatedUnion("isOn", [
  z.object({ isOn: z.literal(false) }),
  z.object({
    isOn: z.literal(true),
    /** Why real-time priority could not be set. */
    refusal: z.string().nullable(),
    /** The processes that have lost it, because they use too much CPU time. */
    overLimit: z.array(z.string()),
    /** Why the programs are not locked in memory. */
    lockFailure: z.string().nullable(),
  }),
]);
export type RealTimeState = z.infer<typeof StateSchema>;

function pathOf(runDir: string): string {
  return join(runDir, "real-time.json");
}

/** Returns null if no supervisor has recorded it. */
export function readRealTimeState(runDir: string): RealTimeState | null {
  try {
    return readRunFile(pathOf(runDir), StateSchema);
  } catch {
    return null;
  }
}

/** Writes or removes the file, and returns whether that succeeded. The run directory may be full. */
export function storeRealTimeState(runDir: string, state: RealTimeState | null): boolean {
  try {
    if (state === null) rmSync(pathOf(runDir), { force: true });
    else writeRunFileSync(pathOf(runDir), state, 0o644);
    return true;
  } catch {
    return false;
  }
}
