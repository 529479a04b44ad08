import { join } from "node:path";
import type { ClusterConfig } from "@quorate/contracts";
import { z } from "zod";
import { readRunFile, writeRunFileSync } from "./run-file.ts";

const FILE = "console.json";

/**
 * The addresses and port on which the master serves the console. With this file, the journal need not parse the
 * configuration.
 */
const ConsoleEndpointsSchema = z.object({
  /** Port 0 means that the console is not served on the cluster addresses. */
  port: z.int().min(0).max(65_535),
  addresses: z.array(z.string()),
});
type ConsoleEndpoints = z.infer<typeof ConsoleEndpointsSchema>;

/** Writes the file unless it is already current, so repeated calls are harmless. Throws QuorateError DISK_FULL. */
export function writeConsoleEndpoints(runDir: string, { console, clusterIps }: ClusterConfig): void {
  const endpoints: ConsoleEndpoints = {
    port: console?.port ?? 0,
    addresses: clusterIps.map(({ address }) => address),
  };
  writeRunFileSync(join(runDir, FILE), endpoints, 0o600);
}

/** Returns port 0 and no addresses if the file is missing or invalid. */
export function readConsoleEndpoints(runDir: string): ConsoleEndpoints {
  try {
    return readRunFile(join(runDir, FILE), ConsoleEndpointsSchema);
  } catch {
    return { port: 0, addresses: [] };
  }
}
