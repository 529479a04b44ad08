import { join } from "node:path";
import { userDirectory } from "../process/node-file.ts";

export function serverConfPath(runDir: string): string {
  return join(userDirectory(runDir, "bus"), "nats-server.conf");
}
