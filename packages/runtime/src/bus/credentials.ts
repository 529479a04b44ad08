import { createHmac } from "node:crypto";
import { join } from "node:path";
import { z } from "zod";
import { readRunFile } from "../storage/run-file.ts";

/** The content of `<run-dir>/bus.json` and `<run-dir>/reader.json` (mode 0600): how to reach the local nats-server. */
export const BusCredentialsSchema = z.object({
  url: z.string(),
  user: z.string(),
  password: z.string(),
  /** The password is sent only to a server that one of these users runs. */
  serverUsers: z.array(z.int()).optional(),
});
export type BusCredentials = z.infer<typeof BusCredentialsSchema>;

/**
 * Throws what `readRunFile` throws, such as QuorateError BUS_UNREACHABLE if the node was never started on this host.
 */
export function readBusCredentials(runDir: string, file = "bus.json"): BusCredentials {
  return readRunFile(join(runDir, file), BusCredentialsSchema);
}

/** Derives membership's password from the services' password, so that both change together. */
export function membershipLogin(servicePassword: string): { user: string; password: string } {
  const user = "membership";
  return { user, password: createHmac("sha256", servicePassword).update(user).digest("hex") };
}
