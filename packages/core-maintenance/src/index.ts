export { hostOrder } from "./host-order.ts";
export { endRun, isOver, planReboot, type RebootPlan, type RebootRequest } from "./reboot-plan.ts";
export { type DriverState, type RebootEffect, stepReboot } from "./reboot-step.ts";
export {
  isShutdownOver,
  joinShutdown,
  mayPowerOff,
  SHUTDOWN_MINIMUM_MS,
  type ShutdownTimes,
  shutdownTimes,
  waitsToLeaveLast,
  withLateHosts,
} from "./shutdown.ts";
export type * from "./view.ts";
