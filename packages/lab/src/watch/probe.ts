/** Those who ask, every few ms, from a network of the lab (assets/probe-*.pl). */
import { join } from "node:path";
import { inNamespaces } from "../command.ts";
import { ASSETS } from "../paths.ts";
import { LabProcess, realTimePrefix } from "./lab-process.ts";
import type { ObservedNetwork } from "./observed-network.ts";

/** The asker's IPv6 address on the switch's ports. No machine has it. */
export const ASKER_V6 = "fd51:223::fd";

/** Ten times a second: how far the asking has come, wall clock, and by how much its worst round was late. */
export type Tick = { atMs: number; lateMs: number };

/** Asks from the network of process `pid`; resolves when the asking runs. */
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
