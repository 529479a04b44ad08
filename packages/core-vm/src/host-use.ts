/** Turns samples of a host's memory into the figure that it reports as its own use (ADR 108). */

/** A peak counts once it has lasted for more than half of these samples. */
const SAMPLES = 9;
/** The figure changes in steps of 1 % of the host's memory, and of at least this. */
const LEAST_STEP_MIB = 64;

export interface HostUse {
  readonly samplesMib: readonly number[];
  readonly reportedMib: number;
}

/**
 * Returns the used memory without that of the guests, which the planner counts by their definitions. What QEMU needs beyond
 * its guest's memory is the host's. `guestMibOf` returns undefined for a domain of unknown size.
 */
export function ownUseMib(
  { usedMib, domains }: { readonly usedMib: number; readonly domains: ReadonlyMap<string, number> },
  guestMibOf: (domain: string) => number | undefined,
): number {
  const guestsMib = domains
    .entries()
    .reduce((sum, [name, mib]) => sum + Math.min(mib, guestMibOf(name) ?? mib), 0);
  return Math.max(0, usedMib - guestsMib);
}

/** Each change of the figure makes a new report and new plans, so it follows the median, and only by more than a step. */
export function nextHostUse(before: HostUse | undefined, sampleMib: number, hostMib: number): HostUse {
  const samplesMib = [...(before?.samplesMib ?? []), sampleMib].slice(-SAMPLES);
  const medianMib =
    samplesMib.toSorted((left, right) => left - right)[(samplesMib.length - 1) >> 1] ?? sampleMib;
  const stepMib = Math.max(LEAST_STEP_MIB, Math.round(hostMib / 100));
  if (before !== undefined && Math.abs(medianMib - before.reportedMib) <= stepMib)
    return { ...before, samplesMib };
  return { samplesMib, reportedMib: Math.round(medianMib / stepMib) * stepMib };
}
