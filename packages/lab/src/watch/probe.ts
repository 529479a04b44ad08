/** Starts the probes (assets/probe-*.pl), which send requests every few ms from one of the lab's network namespaces. */
import { join } from "node:path";
import { inNamespaces } from "../command.ts";
import { ASSETS } from "../paths.ts";
import { LabProcess, realTimePrefix } from "./lab-process.ts";
import type { ObservedNetwork } from "./observed-network.ts";

/** The IPv6 source address of the probes on the switch's ports. No host has it. */
export const PROBE_SOURCE_V6 = "fd51:223::fd";

/** A probe's progress report, sent ten times a second: its wall-clock time and the lateness of its worst round. */
export type Tick = { atMs: number; lateMs: number };

/** Starts a probe in the network namespace of process `pid`, and resolves at its first tick. */
export async function startProbe(
  lab: ObservedNetwork,
  pid: number,
  script: "probe-client" | "probe-guests" | "probe-ports",
  args: readonly (string | number)[],
  { onTick, onLine }: { onTick?: (tick: Tick) => void; onLine?: (line: string) => void },
): Promise<LabProcess> {
  const argv = [...(await realTimePrefix()), "perl", join(ASSETS, `${script}.pl`), ...args.map(String)];
  const take = (line: string) => {
    const [kind, atMs, lateMs] = line.split(" ", 3);
    if (kind === "tick") onTick?.({ atMs: Number(atMs), lateMs: Number(lateMs) });
    else onLine?.(line);
  };
  return LabProcess.start(lab, inNamespaces(pid, "network", argv), { onLine: take }, /^tick /);
}
