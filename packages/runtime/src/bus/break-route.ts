import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { QuorateError } from "@quorate/contracts";

const run = promisify(execFile);

/**
 * Resets the nats-server's route connections to and from one peer, so that it reconnects within 1 s instead of about 7
 * s. Call it when membership hears a failed peer again. Returns the number of sockets that were reset, which may be 0.
 * It needs root, and a kernel with INET_DIAG_DESTROY.
 */
export async function breakRoute(address: string, routePort: number): Promise<number> {
  const peer = address.includes(":") ? `[${address}]` : address;
  const filter = `dst ${peer} and ( dport = :${routePort} or sport = :${routePort} )`;
  try {
    const { stdout } = await run("ss", ["-HtnK", "state", "connected", filter], { timeout: 2000 });
    return stdout.split("\n").filter((line) => line.trim() !== "").length;
  } catch (error) {
    const missing = (error as NodeJS.ErrnoException).code === "ENOENT";
    throw new QuorateError(
      missing ? "TOOL_MISSING" : "TOOL_FAILED",
      `Cannot reset the bus route to ${address}: ${(error as Error).message}.`,
      missing ? "Install iproute2 (for ss)." : "It is restored automatically after some seconds.",
      { cause: error },
    );
  }
}
