import { join } from "node:path";
import { ReportMessageSchema } from "@quorate/contracts";
import type { GrantName } from "@quorate/core-failover";
import { type Logger, loadStateFile, writeStateFileSync } from "@quorate/runtime";

const ClosedSchema = ReportMessageSchema.shape.shutConfirmed.unwrap();

/**
 * Persists the newest closed grant across restarts of this process. The file is in the run directory, because a reboot
 * ends every mastership.
 */
export class ClosedFile {
  readonly path: string;

  constructor(runDir: string) {
    this.path = join(runDir, "failover-actuator.state");
  }

  /**
   * A damaged file is logged and treated as missing. That cannot open a gate, for three reasons. A grant issued before
   * this process started is void because of its timestamp. A later grant comes from an evaluator that has persisted
   * what it closed (or that lost its state and grants nothing). A close that was not carried out yet is sent again.
   */
  read(logger: Logger): GrantName | null {
    const { state, refused } = loadStateFile(this.path, ClosedSchema);
    if (refused !== null) logger.error({ code: refused.code, hint: refused.hint }, refused.message);
    return state;
  }

  /**
   * The write is durable on return. It is synchronous because a handover waits for it: the run directory is in memory,
   * so one trip through libuv's thread pool would cost more than the whole write. Throws QuorateError DISK_FULL.
   */
  write(closed: GrantName): void {
    writeStateFileSync(this.path, closed);
  }
}
