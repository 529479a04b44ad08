export {
  clearFailure,
  completeOperation,
  copyEach,
  count,
  emptyStepLedger,
  failureOf,
  forgetOldFailures,
  hasFailed,
  isEmpty,
  noteFailure,
  type Operation,
  type OrderedStep,
  orderStep,
  sortedKeys,
  sortedValues,
  StepContext,
  type StepError,
  type StepLedger,
  waitsUntil,
  wakeAt,
} from "./step-context.ts";
export type { Extendable, Extension, ExtensionPort } from "./extension.ts";
export { backOffUs, renewalOf, repeatUs, SECOND_US, type Timing, timingOf } from "./timing.ts";
