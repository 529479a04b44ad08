import type { Reason } from "@quorate/contracts";
import type { VmsLoop, VmsSettings } from "@quorate/core-vm";
import { clearReplicationProblems, isClearReplicationAsked } from "../upgrade/clear-replication.ts";
import { ReplicatedDisks } from "../replication/replicated-disks.ts";
import { ReplicationUpkeep } from "../replication/upkeep.ts";
import { StoredResults } from "../verification/stored-results.ts";
import type { Basics, VmSubsystemOptions } from "./basics.ts";
import type { HostParts } from "./host.ts";
import type { RecordParts } from "./records.ts";

const ENCRYPTION_TIMEOUT_MS = 15_000;

/** This host's copies of replicated disks, and their rebuilding and verification. */
export interface ReplicationParts {
  readonly replicated: ReplicatedDisks;
  readonly replicationUpkeep: ReplicationUpkeep;
  readonly clearReplicationProblems: () => Reason[];
}

export function createReplicationParts(
  options: Pick<VmSubsystemOptions, "context" | "bus" | "drivers" | "publishEvent">,
  { settings, verifyingSince }: { settings: VmsSettings; verifyingSince: number },
  { config, logReason, logFailure }: Pick<Basics, "config" | "logReason" | "logFailure">,
  { definitions, ruleset, storageDrivers }: Pick<HostParts, "definitions" | "ruleset" | "storageDrivers">,
  vmLoop: VmsLoop,
  { records }: Pick<RecordParts, "records">,
): ReplicationParts {
  const { context, bus, drivers } = options;
  const replicated = new ReplicatedDisks({
    node: context.nodeId,
    vmLoop,
    records,
    definitions,
    ruleset,
    config,
    logReason,
    logFailure,
    askPeer: (peer, request) =>
      bus.request("failover-actuator", "replication-encryption", peer, request, ENCRYPTION_TIMEOUT_MS),
    isClearAsked: () => isClearReplicationAsked(context.runDir),
    hypervisor: settings.machines.hypervisor,
    results: new StoredResults(context.stateDir, verifyingSince),
    drbd: (onChange) => drivers.drbd(context.stateDir, onChange),
  });
  storageDrivers.set("replicated", replicated.driver);
  const replicationUpkeep = new ReplicationUpkeep(bus, {
    vmLoop,
    inventory: vmLoop.inventory,
    records,
    replicated,
    config,
    logReason,
    logFailure,
    publishEvent: (event) => options.publishEvent(event),
  });
  return {
    replicated,
    replicationUpkeep,
    clearReplicationProblems: () =>
      clearReplicationProblems(
        context.runDir,
        config().machines,
        Object.keys(replicated.copies.state.copies).length,
      ),
  };
}

export function startReplication({ replicated, replicationUpkeep }: ReplicationParts): void {
  replicated.copies.input({ kind: "tick" });
  replicated.encryption.start();
  replicationUpkeep.start();
}

export function stopReplication({ replicated, replicationUpkeep }: ReplicationParts): void {
  replicationUpkeep.close();
  replicated.encryption.close();
  replicated.jobs.close();
  replicated.copies.close();
}
