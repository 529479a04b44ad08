import type { VmHostState } from "../../src/agent/state.ts";
import { Inventory } from "../../src/cluster/inventory.ts";
import { ClusterReader } from "../../src/readers/cluster-reader.ts";
import { MasterReader } from "../../src/readers/master-reader.ts";
import type { MasterBench } from "./master-bench.ts";

/** Returns the readers of a bench's master. The bench has no agent, so all records come from the reports. */
export function readersOf(bench: MasterBench) {
  const host = {
    config: { node: 0 },
    vms: {},
    active: [] as VmHostState["active"],
    grant: { nodeLeaseEndUs: Infinity },
  } as VmHostState;
  const states = { host: () => host, relocator: () => bench.state, nowUs: () => bench.nowUs };
  return {
    cluster: new ClusterReader(states),
    master: new MasterReader(states),
    inventory: new Inventory(states.host, () => bench.state.cluster),
  };
}

export function described(bench: MasterBench) {
  return readersOf(bench).master.describe();
}
