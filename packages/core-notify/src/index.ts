export { phasesFor } from "./delivery.ts";
export { initialState, isUnsettled, type NotifyState } from "./state.ts";
export { step } from "./step.ts";
export { EVENT_MS, GRACE_MS } from "./timing.ts";
export { BLACKOUT_CODE } from "./tracking.ts";
export type * from "./types.ts";
export { kindOf } from "./delivery.ts";
