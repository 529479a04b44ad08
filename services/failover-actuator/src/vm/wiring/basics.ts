import { type ClusterConfig, type NodeId, QuorateError, type ReceivedReason } from "@quorate/contracts";
import type { FailoverEvent } from "@quorate/core-failover";
import type { Bus, Logger, ServiceContext } from "@quorate/runtime";
import type { VmDrivers } from "../../drivers.ts";
import type { ReplicatedDisks } from "../replication/replicated-disks.ts";

export interface VmSubsystemOptions {
  readonly context: ServiceContext;
  readonly bus: Bus;
  readonly drivers: VmDrivers;
  readonly logger: Logger;
  reportChanged(): void;
  /** Publishes an event, which is also logged and stored in the journal. */
  publishEvent(event: FailoverEvent): void;
  /** Replaces the kernel's clocks in tests. */
  kernelPauseUs?(): number;
}

/** The configuration and the log. */
export interface Basics {
  /** The newest configuration. */
  readonly config: () => ClusterConfig;
  /** Every other node of the node list. */
  readonly otherNodes: () => NodeId[];
  readonly logReason: (reason: ReceivedReason) => void;
  readonly logFailure: (error: unknown, what: string) => void;
}

export function createBasics(
  { context, logger }: Pick<VmSubsystemOptions, "context" | "logger">,
  config: () => ClusterConfig,
  later: () => { readonly replicated: Pick<ReplicatedDisks, "switchOf"> },
): Basics {
  return {
    config,
    otherNodes: () => config().nodes.flatMap(({ id }) => (id === context.nodeId ? [] : [id])),
    logReason: (reason) => {
      // A change of state repeats the decision that caused it, and would double the system log.
      const level = reason.code === "VM_STATE_CHANGED" ? "debug" : "info";
      // The VM core takes the pause of a switch to replicated disks for somebody else's.
      if (reason.code === "VM_PAUSED" && later().replicated.switchOf(String(reason.facts?.["vm"])) !== null)
        return;
      logger[level]({ code: reason.code, ...reason.facts }, reason.message);
      context.decisions?.record({ reason });
    },
    logFailure: (error, what) => {
      if (error instanceof QuorateError)
        logger.warn({ code: error.code, hint: error.hint }, `${what}: ${error.message}`);
      else logger.error({ error: String(error) }, what);
    },
  };
}
