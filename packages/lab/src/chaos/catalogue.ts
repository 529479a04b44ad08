import { chosenBy } from "../options.ts";
import type { Fault } from "./fault.ts";
import { HEALTH_FAULTS } from "./faults-health.ts";
import { HOST_FAULTS } from "./faults-host.ts";
import { LOCAL_FAULTS } from "./faults-local.ts";
import { VMS_FAULTS } from "./faults-machines.ts";
import { NETWORK_FAULTS } from "./faults-network.ts";
import { PEOPLES_FAULTS } from "./faults-people.ts";

export const FAULTS: readonly Fault[] = [
  ...HOST_FAULTS,
  ...LOCAL_FAULTS,
  ...HEALTH_FAULTS,
  ...NETWORK_FAULTS,
  ...PEOPLES_FAULTS,
  ...VMS_FAULTS,
];

/** Labs take long to start, those with guests most of all; but who was removed often is kept out ever longer. */
const SAMPLES_PER_LAB = 6;

/** The same faults, in turns on one lab for each kind of hosts. */
export function inTurns(faults: readonly Fault[]): Fault[] {
  return faults.map((fault) => ({ ...fault, group: fault.hosts, samplesPerLab: SAMPLES_PER_LAB }));
}

/** Faults by name or by the beginning of it up to a dash: `freeze`, `freeze-2s`, `freeze-2s-slave`. */
export function chooseFaults(only: readonly string[] | undefined): Fault[] {
  return chosenBy(only, FAULTS, "fault", (fault, name) => `${fault.name}-`.startsWith(`${name}-`));
}
