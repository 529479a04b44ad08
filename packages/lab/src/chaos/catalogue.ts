import { selectByName } from "../options.ts";
import type { Fault } from "./fault.ts";
import { HEALTH_FAULTS } from "./faults/health.ts";
import { HOST_FAULTS } from "./faults/host.ts";
import { LOCAL_FAULTS } from "./faults/local.ts";
import { VM_FAULTS } from "./faults/vms.ts";
import { NETWORK_FAULTS } from "./faults/network.ts";
import { OPERATOR_FAULTS } from "./faults/operator.ts";

export const FAULTS: readonly Fault[] = [
  ...HOST_FAULTS,
  ...LOCAL_FAULTS,
  ...HEALTH_FAULTS,
  ...NETWORK_FAULTS,
  ...OPERATOR_FAULTS,
  ...VM_FAULTS,
];

/**
 * Labs are reused because they start slowly, above all with guests. Reuse is limited because a node that is removed
 * often is kept out longer each time.
 */
const SAMPLES_PER_LAB = 6;

/** Regroups the faults so that all with the same kind of host alternate on one lab. */
export function groupByHostKind(faults: readonly Fault[]): Fault[] {
  return faults.map((fault) => ({ ...fault, group: fault.hosts, samplesPerLab: SAMPLES_PER_LAB }));
}

/** Selects faults by full name or by a prefix that ends at a dash: `freeze`, `freeze-2s`, `freeze-2s-slave`. */
export function chooseFaults(only: readonly string[] | undefined): Fault[] {
  return selectByName(only, FAULTS, "fault", (fault, name) => `${fault.name}-`.startsWith(`${name}-`));
}
