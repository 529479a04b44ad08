/** Reads from an emulated host's logs when it decided something about a VM. */
import { parseDecision } from "../watch/decision-log.ts";
import type { EmulatedHost } from "./emulated-host.ts";

/** How long after `sinceMs`, on its own clock, the host first logged this decision. Null if it has not. */
export type DecisionTime = (code: string, vm: string) => number | null;

export async function clockOf(host: EmulatedHost): Promise<number> {
  return Number(await host.run("date +%s%3N"));
}

export async function readDecisions(host: EmulatedHost, sinceMs: number): Promise<DecisionTime> {
  const { stdout } = await host.try(
    "grep -ahE 'VM_(PLACED|STARTED|REACHABLE)|DISKS_' /var/lib/quorate/log/*.log",
  );
  const decisions = stdout.split("\n").flatMap((line) => parseDecision(host.id, line) ?? []);
  return (code, vm) => {
    const found = decisions.find((one) => one.code === code && one.facts["vm"] === vm && one.atMs > sinceMs);
    return found === undefined ? null : found.atMs - sinceMs;
  };
}
