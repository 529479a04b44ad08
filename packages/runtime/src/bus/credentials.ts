import { join } from "node:path";
import { z } from "zod";
import { readRunFile } from "../storage/run-file.ts";

/** The content of `<run-dir>/bus.json` and `<run-dir>/reader.json` (mode 0600): how to reach the local nats-server. */
export const BusCredentialsSchema = z.object({ url: z.string(), user: z.string(), password: z.string() });
export type BusCredentials = z.infer<typeof BusCredentialsSchema>;

/**
 * Throws what `readRunFile` throws, such as QuorateError BUS_UNREACHABLE if the node was never started on this host.
 */
export function readBusCredentials(runDir: string, file = "bus.json"): BusCredentials {
  return readRunFile(join(runDir, file), BusCredentialsSchema);
}
