import type { Status } from "./schema.ts";

/** The states of a monitoring plug-in, by exit code: https://www.monitoring-plugins.org/doc/guidelines.html */
export const VERDICTS = ["OK", "WARNING", "CRITICAL", "UNKNOWN"] as const;
export type Verdict = (typeof VERDICTS)[number];

/** The first word of `quorate status`. It is also the state of `--nagios`, so that screen and alert agree. */
export function verdictOf(status: Status): Verdict {
  const { quorate, leader, machines, degraded, starting, others = [] } = status;
  if (quorate === "unknown") return "UNKNOWN";
  if (starting === true) return "WARNING";
  if (quorate === "no" || leader === null) return "CRITICAL";
  if ((machines?.waiting.length ?? 0) > startingVms(status)) return "CRITICAL";
  return degraded.length > 0 || others.some(({ problems }) => problems.length > 0) ? "WARNING" : "OK";
}

/** Counts the waiting VMs that are on their way and need nobody. */
export function startingVms({ degraded }: Status): number {
  return degraded.filter(({ code, facts }) => code === "machine_waits" && facts?.["isStarting"] === true)
    .length;
}
