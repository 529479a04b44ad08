import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { spanMs } from "@quorate/corosync-conf";
import { ownUnit } from "./stop-request.ts";

/** The limit if systemd's cannot be read, or does not apply. It equals that of the packaged unit. */
const USUAL_LIMIT_MS = 28 * 60_000;
const ASK_LIMIT_MS = 2000;

/** Returns the unit's current TimeoutStopSec, after which systemd kills this process during a stop. */
export async function stopLimitMs(): Promise<number> {
  const unit = ownUnit();
  if (unit === null) return USUAL_LIMIT_MS;
  try {
    const command = ["show", "--property=TimeoutStopUSec", "--value", unit];
    const { stdout } = await promisify(execFile)("systemctl", command, { timeout: ASK_LIMIT_MS });
    return spanMs(stdout) ?? USUAL_LIMIT_MS;
  } catch {
    return USUAL_LIMIT_MS;
  }
}
