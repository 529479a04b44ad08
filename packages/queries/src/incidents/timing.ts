/** The time windows of an incident. They assume a token of a few seconds at most. */

/** A pause of this length ends an incident, except for the VMs that still wait or boot. */
export const QUIET_MS = 10_000;
/** A fault explains what the hosts decide within this time. */
export const CAUSE_MS = 5000;
/** Hosts that fail within this time have one cause, such as a switch. */
export const TOGETHER_MS = 3000;
/** One service or host may record an effect up to this long before another records its cause. */
export const SKEW_MS = 1000;
/** Hosts on batteries go down up to this long apart in one blackout. */
export const BLACKOUT_SPREAD_MS = 30 * 60_000;
/** After a blackout, the master has decided about every VM within this time of a host's return. */
export const BLACKOUT_RECOVERY_MS = 10 * 60_000;
