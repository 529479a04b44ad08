/** Gathers how the VMs of a command are doing, from the answers that `vm list` shows. */
import { VM_RULE_DEFAULTS } from "@quorate/contracts";
import type { ClusterStatus, VmStatus } from "@quorate/core-vm";
import { durationText } from "@quorate/corosync-conf";
import {
  isActive,
  isOnOlderHost,
  isReady,
  keptCopiesNotes,
  linesOf,
  placementOf,
  shutdownLimitNotes,
  stateText,
  type VmKnowledge,
  vmLines,
} from "@quorate/queries";

export function clusterStatus(known: VmKnowledge): ClusterStatus {
  const { own, master } = known;
  const wantedHere = new Map(vmLines(own, null).map(({ vm, wanted }) => [vm, wanted]));
  const entries = new Map(master?.table.map((entry) => [entry.vm, entry]));
  const conflicts = new Map(master?.diskConflicts?.map((conflict) => [conflict.vm, conflict]));
  const statuses = linesOf(known).map((line): VmStatus => {
    const { vm, node, state, wanted, movingTo, blocked, rules } = line;
    return {
      ...{ vm, node, state, wanted, movingTo, blocked },
      stateText: stateText(state),
      isAgreed: master !== null && wantedHere.get(vm) === wanted,
      placement: placementOf(known, line),
      isActive: isActive(line),
      isReady: isReady(line),
      isStopping: line.stopping !== undefined,
      isRestarting: entries.get(vm)?.isRestarting === true,
      hasRestartHold: line.restartHold !== undefined,
      isUnplaced: entries.get(vm)?.owner === null,
      hasTroubles: line.troubles.length > 0,
      isOnOlderHost: isOnOlderHost(known, line),
      diskConflict: conflicts.get(vm),
      diskHosts:
        line.replication?.copies.map((copy) => copy.node) ?? (line.storage === "local" ? [line.keeper] : []),
      after: rules?.after ?? [],
      afterTimeout: durationText(rules?.afterTimeoutMs ?? VM_RULE_DEFAULTS.afterTimeoutMs),
      shutdownLimitNotes: shutdownLimitNotes(known, line),
      keptCopiesNotes: keptCopiesNotes(line),
    };
  });
  return {
    vms: new Map(statuses.map((status) => [status.vm, status])),
    hasMaster: master !== null,
    hasOlderMaster: master !== null && master.report?.features?.includes("safe-defaults") !== true,
  };
}
