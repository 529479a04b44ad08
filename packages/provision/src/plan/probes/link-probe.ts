/**
 * Probes whether the hosts reach each other on the ports that the nodes will use, and measures network and scheduling
 * delays. All hosts run it at the same time, with small and full-sized frames and with connections in both directions.
 */
import { probes } from "../../scripts/index.embedded.ts";
import type { ClusterPorts } from "../ports.ts";
import { shellScript } from "../scripts/shell.ts";

/** A host that has heard all others keeps running for as long as they may need to hear it. */
const LIMITS = { leastMs: 2500, lingerMs: 700, mostMs: 10_000 };

const PROBE = probes.prelude + probes.link;

export function probeScript(
  mark: string,
  own: { address: string; mtu: number; ports: ClusterPorts },
  peers: readonly string[],
  { leastMs, lingerMs, mostMs } = LIMITS,
): string {
  const { heartbeats, routes } = own.ports;
  const values = [own.address, own.mtu, heartbeats, routes, leastMs, lingerMs, mostMs, ...peers];
  return shellScript([probes.run], { mark, probe: PROBE }, values);
}

/** One host's results. Times are the worst of all samples, in milliseconds. */
export interface Probe {
  /** The scheduling delay of the probe process itself. */
  lateMs: number;
  peers: { address: string; isHeard: boolean; isHeardFull: boolean; connects: boolean; worstMs: number }[];
}

/** Parses the probe's output. Returns null if the probe did not finish. */
export function readProbe(output: string, mark: string): Probe | null {
  const text = output.split(`\n${mark}\n`)[1] ?? "";
  const late = /^late ([\d.]+)$/m.exec(text)?.[1];
  if (late === undefined) return null;
  const peers = [...text.matchAll(/^peer (\S+) (\d+) (\d) (\d) ([\d.]+)$/gm)].map(
    ([, address = "", heard, full, tcp, worst]) => ({
      address,
      isHeard: heard !== "0",
      isHeardFull: full === "1",
      connects: tcp === "1",
      worstMs: Number(worst),
    }),
  );
  return { lateMs: Number(late), peers };
}
