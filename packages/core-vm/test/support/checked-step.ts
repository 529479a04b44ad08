import { isSameJson } from "@quorate/contracts";
import { expect } from "vitest";
import { stepVmHost } from "../../src/index.ts";

/** A step of the agent that fails if it modifies an idle VM, or if leaving those out makes any difference. */
export const checkedStep: typeof stepVmHost = (state, input, nowUs) => {
  const all = Object.keys(state.vms).sort();
  if (all.length === state.active.length) return stepVmHost(state, input, nowUs);
  for (const vm of all) if (!state.active.includes(vm)) Object.freeze(state.vms[vm]);
  const result = stepVmHost(state, input, nowUs);
  const withAll = stepVmHost({ ...state, active: all }, input, nowUs);
  if (!isSameJson(result, withAll)) expect(result).toEqual(withAll);
  return result;
};
