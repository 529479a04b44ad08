import type { NodeId, ReplicatedVm } from "@quorate/contracts";
import type { VmsLoop } from "@quorate/core-vm";
import type { Metrics } from "@quorate/runtime";
import { replicatedVms, type ReplicatedVmsDeps } from "./vm/replication/describe-replications.ts";

export interface SeenReplications {
  readonly node: NodeId;
  readonly vms: readonly ReplicatedVm[];
  /** The hosts whose last report is too old to count. */
  readonly silent: readonly NodeId[];
}

type MetricsDeps = ReplicatedVmsDeps & {
  readonly vmLoop: { readonly cluster: Pick<VmsLoop["cluster"], "node" | "silentHosts"> };
};

export function seenReplications(deps: MetricsDeps): SeenReplications {
  const { cluster } = deps.vmLoop;
  return { node: cluster.node, vms: replicatedVms(deps), silent: cluster.silentHosts() };
}

/** Only the hosts of a VM's copies export its series, so their number does not grow with the cluster. */
export function exportReplications(metrics: Metrics, seen: () => SeenReplications | undefined): void {
  metrics.gauge(
    "quorate_replication_current_copies",
    "Copies of a VM's replicated disks that are known to be current; 2 is healthy. On the hosts of its copies",
    ["vm"],
    (gauge) => {
      gauge.reset();
      const { node: own, vms = [], silent = [] } = seen() ?? {};
      for (const { vm, copies } of vms) {
        const current = copies.filter(({ node, state }) => state === "current" && !silent.includes(node));
        if (copies.some(({ node }) => node === own)) gauge.set({ vm }, current.length);
      }
    },
  );
  metrics.gauge(
    "quorate_replication_resync_ratio",
    "The share of this host's copy of a VM's disks that is up to date; absent unless it is resyncing",
    ["vm"],
    (gauge) => {
      gauge.reset();
      const { node: own, vms = [] } = seen() ?? {};
      for (const { vm, copies } of vms) {
        const percent = copies.find(({ node }) => node === own)?.percent;
        if (percent !== undefined) gauge.set({ vm }, percent / 100);
      }
    },
  );
}
