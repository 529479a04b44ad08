export { MaintenanceAgent } from "./agent.ts";
export { askHost, type ClusterState, commitRuns, readCluster } from "./cluster-state.ts";
export { diskMovesText, withDiskMoves } from "./disk-moves.ts";
export { HostControl } from "./host-control.ts";
export { observeHosts, observeVms } from "./observe.ts";
