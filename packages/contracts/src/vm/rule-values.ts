/** The defaults of a VM's rules, and a probe as text. The console's page bundles this file, so it has no schema. */
import type { Probe } from "./rules.ts";

export const VM_RULE_DEFAULTS = {
  afterTimeoutMs: 300_000,
  probeGraceMs: 300_000,
  probeTimeoutMs: 60_000,
  /** It applies with `onFailure: "restart"`. Otherwise a VM that ends is restarted without a limit. */
  maxRestarts: 3,
} as const;

/** The time within which `maxRestarts` counts. */
export const RESTART_WINDOW_MS = 3_600_000;

/** The probe as it is written in the configuration. */
export function probeText(probe: Probe): string {
  if (probe.kind === "agent") return "agent";
  if (probe.kind === "http") return probe.url;
  return `tcp://${probe.host.includes(":") ? `[${probe.host}]` : probe.host}:${probe.port}`;
}
