import { isLeftUnprotected } from "@quorate/contracts";
import type { FailoverEvent, FailoverLoop } from "@quorate/core-failover";
import type { VmsLoop } from "@quorate/core-vm";
import type { Gate } from "@quorate/host";
import { type Metrics, monotonicUs } from "@quorate/runtime";
import type { StorageWatcher } from "./vm/watchers/storage-watcher.ts";
import { type StorageCatalogDeps, storagesSeenHere } from "./vm/storage/describe-storages.ts";

/** Registers this service's Prometheus metrics. Their values are computed at each scrape. */
export function exportMetrics(
  metrics: Metrics,
  loop: FailoverLoop,
  gate: Gate,
  vmLoop: () => VmsLoop | undefined,
): void {
  metrics.gauge(
    "quorate_machines_waiting",
    "VMs that should run and do not, at the master; 0 elsewhere",
    [],
    (gauge) => {
      gauge.set(vmLoop()?.master.vmsNotRunning().length ?? 0);
    },
  );
  metrics.gauge(
    "quorate_machines_unprotected",
    "VMs that run on this host without failover, on an operator's order",
    [],
    (gauge) =>
      gauge.set(
        Object.values(vmLoop()?.host.vms ?? {}).filter(
          ({ record, isEndless }) =>
            isEndless && record !== null && isLeftUnprotected(record) && record.handedBack === undefined,
        ).length,
      ),
  );
  metrics.gauge("quorate_gate_open", "1 while this host may answer for the cluster address", [], (gauge) =>
    gauge.set(loop.report?.gate === "open" ? 1 : 0),
  );
  metrics.gauge(
    "quorate_gate_lease_seconds",
    "How long the kernel keeps the gate open at most",
    [],
    (gauge) => {
      const { open, openUntilUs } = loop.state.gate;
      gauge.set(open === "open" ? Math.max(0, (openUntilUs - monotonicUs()) / 1e6) : 0);
    },
  );
  metrics.gauge("quorate_address_present", "1 while every cluster address is on its interface", [], (gauge) =>
    gauge.set(loop.report?.address === "present" ? 1 : 0),
  );
  metrics.gauge(
    "quorate_service_ready",
    "1 while the managed service answers on its ports, or there is none",
    [],
    (gauge) => gauge.set(["ready", "none"].includes(loop.report?.service ?? "") ? 1 : 0),
  );
  metrics.gauge("quorate_able", "1 while this node could serve as master", [], (gauge) =>
    gauge.set(loop.report?.able.ok === true ? 1 : 0),
  );
  metrics.total(
    "quorate_actuator_total",
    "Counts since the start of the failover-actuator, by kind",
    ["what"],
    (emit) => {
      for (const [what, value] of Object.entries(loop.state.counters)) emit({ what }, value);
      const stats = gate.stats();
      emit({ what: "gate_late_acknowledgements" }, stats.lateAcknowledgements);
      emit({ what: "gate_tool_starts" }, stats.toolStarts);
    },
  );
}

/** Counts events by name, and measures how long opening the gate took. */
export function eventMeter(metrics: Metrics): (event: FailoverEvent) => void {
  const events = metrics.counter("quorate_failover_events_total", "Events of this service", ["event"]);
  const opening = metrics.histogram(
    "quorate_gate_opening_seconds",
    "From the order to the acknowledged opening of the gate",
    [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.5],
  );
  return (event) => {
    events.inc({ event: event.name });
    const took = event.reason.facts?.["tookMs"];
    if (event.name === "gate_opened" && typeof took === "number") opening.observe(took / 1000);
  };
}

interface StorageMetricsDeps extends StorageCatalogDeps {
  readonly storages: Pick<StorageWatcher, "reached" | "probes">;
}

export function exportStorages(metrics: Metrics, deps: () => StorageMetricsDeps | undefined): void {
  metrics.gauge(
    "quorate_storage_reached",
    "0 while a storage that VMs need does not answer this host, else 1",
    ["storage"],
    (gauge) => {
      gauge.reset();
      for (const [storage, answers] of deps()?.storages.reached ?? [])
        gauge.set({ storage }, answers ? 1 : 0);
    },
  );
  const storages = () => {
    const found = deps();
    return found === undefined ? [] : storagesSeenHere(found);
  };
  metrics.gauge(
    "quorate_storage_vms",
    "This host's VMs, running or not, with a disk on each storage of `quorate storage list`",
    ["storage", "kind", "fencing"],
    (gauge) => {
      gauge.reset();
      for (const { name, kind, fencing, vms } of storages())
        gauge.set({ storage: name, kind, fencing }, vms.length);
    },
  );
  metrics.gauge(
    "quorate_storage_answering_ratio",
    "The share of a storage's servers that answer this host; absent while that is unknown",
    ["storage", "kind"],
    (gauge) => {
      gauge.reset();
      const { answering = [], failing = [] } = deps()?.storages.probes ?? {};
      const [up, gone] = [
        new Set(answering),
        new Set(failing.flatMap(({ name, isGone }) => (isGone ? name : []))),
      ];
      for (const { name, kind, probes } of storages()) {
        if (probes.length > 0 && probes.every((probe) => up.has(probe) || gone.has(probe)))
          gauge.set({ storage: name, kind }, probes.filter((probe) => up.has(probe)).length / probes.length);
      }
    },
  );
}
