import type { Metrics } from "../telemetry/metrics.ts";

export interface BusCounters {
  sent: number;
  received: number;
  /** Messages that were not sent because the server was unreachable. */
  droppedAway: number;
  /** Incoming or outgoing messages that were dropped as invalid. */
  invalid: number;
  /** Always 0, because the cores check a message's age themselves. It remains because the first release exported it. */
  stale: number;
  reconnects: number;
}

export function newBusCounters(): BusCounters {
  return { sent: 0, received: 0, droppedAway: 0, invalid: 0, stale: 0, reconnects: 0 };
}

export function exportBusMetrics(
  metrics: Metrics,
  bus: { readonly counters: Readonly<BusCounters>; readonly connected: boolean },
): void {
  metrics.total(
    "quorate_bus_messages_total",
    "Messages of the local bus by what became of them",
    ["outcome"],
    (report) => {
      for (const [outcome, count] of Object.entries(bus.counters)) report({ outcome }, count);
    },
  );
  metrics.gauge("quorate_bus_connected", "1 while the local NATS server answers", [], (gauge) =>
    gauge.set(bus.connected ? 1 : 0),
  );
}
