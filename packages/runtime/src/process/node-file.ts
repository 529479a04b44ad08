import { join } from "node:path";
import { NodeIdSchema } from "@quorate/contracts";
import { z } from "zod";
import { readRunFile } from "../storage/run-file.ts";
import { UsersSchema } from "./users.ts";

/** The content of `<run-dir>/node.json`, in which `quorate node run` records how this node was started. */
const NodeFileSchema = z.object({
  nodeId: NodeIdSchema,
  clusterName: z.string(),
  stateDir: z.string(),
  runDir: z.string(),
  keysDir: z.string(),
  /** The operator's file. The running configuration is `<state-dir>/config/running.conf`. */
  configFile: z.string(),
  busPort: z.int(),
  healthBase: z.int(),
  /** Without this, all processes are root's. */
  users: UsersSchema.optional(),
  /** The host's address on ring 0, if the configuration that it had stored at its start names another. */
  newAddress: z.string().optional(),
});
export type NodeFile = z.infer<typeof NodeFileSchema>;

/**
 * Throws what `readRunFile` throws, such as QuorateError BUS_UNREACHABLE if the node was never started on this host.
 */
export function readNodeFile(runDir: string): NodeFile {
  return readRunFile(join(runDir, "node.json"), NodeFileSchema);
}

/** Each of these users has a directory that only root can write and only that user can enter. The directory's mode alone protects the files in it. */
export const USER_DIRECTORIES = ["bus", "membership", "console"] as const;

export function userDirectory(runDir: string, user: (typeof USER_DIRECTORIES)[number]): string {
  return join(runDir, user);
}
