import { z } from "zod";
import { optionalRunFile } from "./optional-run-file.ts";

/** In `<run-dir>/real-time.json` the supervisor records what it has obtained for the processes that renew leases. */
const StateSchema = z.discriminatedUnion("isOn", [
  z.object({ isOn: z.literal(false) }),
  z.object({
    isOn: z.literal(true),
    /** Why real-time priority could not be set. */
    refusal: z.string().nullable(),
    /** The processes that have lost real-time priority, because they use too much CPU time. */
    overLimit: z.array(z.string()),
    /** Why the programs are not locked in memory. */
    lockFailure: z.string().nullable(),
  }),
]);
export type RealTimeState = z.infer<typeof StateSchema>;

export const { read: readRealTimeState, store: storeRealTimeState } = optionalRunFile(
  "real-time.json",
  StateSchema,
  0o644,
);
