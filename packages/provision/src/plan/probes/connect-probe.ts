/**
 * Probes whether the hosts of a running cluster can open new connections to each other's NATS server, and measures
 * connection and scheduling delays. Heartbeats need no probe, because the nodes report which peers they hear.
 */
import { probes } from "../../scripts/index.embedded.ts";
import { shellScript } from "../scripts/shell.ts";

/** Connections are made sparingly, because each one adds a line to the peer's log. */
const LIMITS = { leastMs: 1500, mostMs: 5000, everyMs: 500 };

const PROBE = probes.prelude + probes.connect;

export function connectProbeScript(
  mark: string,
  own: { address: string; port: number },
  peers: readonly string[],
  { leastMs, mostMs, everyMs } = LIMITS,
): string {
  const values = [own.address, own.port, leastMs, mostMs, everyMs, ...peers];
  return shellScript([probes.run], { mark, probe: PROBE }, values);
}

/** One host's results. Times are the worst of all attempts, in milliseconds. */
export interface ConnectProbe {
  /** The scheduling delay of the probe process itself. */
  lateMs: number;
  peers: { address: string; connects: boolean; worstMs: number }[];
}

/** Parses the probe's output. Returns null if the probe did not finish. */
export function readConnectProbe(output: string, mark: string): ConnectProbe | null {
  const text = output.split(`\n${mark}\n`)[1] ?? "";
  const late = /^late ([\d.]+)$/m.exec(text)?.[1];
  if (late === undefined) return null;
  const peers = [...text.matchAll(/^peer (\S+) (\d) ([\d.]+)$/gm)].map(
    ([, address = "", connects, worst]) => ({ address, connects: connects === "1", worstMs: Number(worst) }),
  );
  return { lateMs: Number(late), peers };
}
