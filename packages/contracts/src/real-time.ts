/** What the supervisor and the drivers agree on about real-time scheduling (ADR 73). */

/** Real-time scheduling and locked programs are on if this environment variable is `yes`, as in the packaged unit. */
export const REAL_TIME_VARIABLE = "QUORATE_REAL_TIME";

/**
 * Priorities under SCHED_RR. They are low, so that the kernel's own real-time threads go first. The failover-actuator
 * also plans and answers queries, so it must not delay the processes that obtain the leases.
 */
export const REAL_TIME_PRIORITIES = { leases: 6, gates: 5 } as const;
