export { SEED, seriesLength } from "./series.ts";
export { until } from "./until.ts";
