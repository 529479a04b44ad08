export { memoryDirectory } from "./memory-directory.ts";
export { SEED, seriesLength } from "./series.ts";
export { until } from "./until.ts";
