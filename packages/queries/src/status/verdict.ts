import type { Status } from "./schema.ts";

/** The states of a monitoring plug-in, by exit code: https://www.monitoring-plugins.org/doc/guidelines.html */
export const VERDICTS = ["OK", "WARNING", "CRITICAL", "UNKNOWN"] as const;
export type Verdict = (typeof VERDICTS)[number];

/** The first word of `quorate status`. It is also the state of `--nagios`, so that screen and alert agree. */
export function verdictOf({ quorate, leader, machines, degraded }: Status): Verdict {
  if (quorate === "unknown") return "UNKNOWN";
  if (quorate === "no" || leader === null || (machines?.waiting.length ?? 0) > 0) return "CRITICAL";
  return degraded.length > 0 ? "WARNING" : "OK";
}
