import { localTime } from "@quorate/queries";
import { type Drill, type HandOver } from "@quorate/runtime";

function time(ms: number): string {
  return ms < 1000 ? `${ms} ms` : `${(ms / 1000).toFixed(1)} s`;
}

/** Formats one handover as one line. */
export function handOverLine({ from, to, isLoss, tookMs, away }: HandOver): string {
  const parts = away.map(({ address, addressMs, port, serviceMs }) => {
    if (addressMs === null) return `${address} does not answer this host, so nothing was measured`;
    const service =
      serviceMs === null
        ? `nothing answered on port ${port}`
        : `port ${port} did not answer for ${time(serviceMs)}`;
    return `${address} did not answer for ${time(addressMs)}, ${service}`;
  });
  const what = isLoss === true ? `Node ${from} cut off, node ${to} took over` : `Node ${from} to node ${to}`;
  return `${what}: new master after ${time(tookMs)}.${parts.length === 0 ? "" : ` ${parts.join("; ")}.`}`;
}

export function drillLines({ at, seenFrom, handOvers }: Drill): string[] {
  return [
    `${localTime(at)}, seen from node ${seenFrom}:`,
    ...handOvers.map((handOver) => `  ${handOverLine(handOver)}`),
  ];
}
