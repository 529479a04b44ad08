export { memoryDirectory } from "./memory-directory.ts";
export { SEED, seriesLength } from "./series.ts";
export { until } from "./until.ts";
export { CLUSTER_CONF } from "./cluster-conf.ts";
export { temporaryDirectory } from "./temporary-directory.ts";
export { mentioning } from "./mentioning.ts";
export { seededBytes, seededRandom } from "./seeded.ts";
export {
  PREVIOUS_STATE,
  previousSurface,
  STORED_NODES,
  STORED_STATES,
  type StoredState,
  unpackStoredState,
} from "./stored-states.ts";
