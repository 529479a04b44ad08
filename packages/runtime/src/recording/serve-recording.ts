import { QuorateError } from "@quorate/contracts";
import type { Bus } from "../bus/bus.ts";

/** The services that have a core. */
export const RECORDED_SERVICES = [
  "membership",
  "quorum-evaluator",
  "failover-actuator",
  "config-distributor",
] as const;
export type RecordedService = (typeof RECORDED_SERVICES)[number];

/** The failover-actuator's cores for VMs. It has another core for the cluster address. */
export const VM_CORES = ["vm-host", "vm-master", "vm-storage", "vm-replication", "vm-domains"] as const;
export type VmCore = (typeof VM_CORES)[number];

/** This is far below the bus's limit for one message. */
const PART_BYTES = 512 * 1024;
const RETENTION_MS = 60_000;

interface Recorder {
  dump(): Promise<Uint8Array>;
}

/**
 * Serves the `recording` verb. It creates a dump on request, returns it in parts, and retains only the newest one, for
 * a minute.
 */
export function serveRecording(
  bus: Bus,
  service: RecordedService,
  recorders: () => readonly Recorder[],
): void {
  let counter = 0;
  let retained: { dump: number; data: Promise<Uint8Array> } | null = null;
  const begin = () => {
    counter += 1;
    const created = { dump: counter, data: dumpAll(recorders()) };
    retained = created;
    setTimeout(() => {
      if (retained === created) retained = null;
    }, RETENTION_MS).unref();
    return created;
  };
  bus.serve(service, "recording", async ({ dump, part }) => {
    const requested = dump === null ? begin() : retained;
    if (requested === null || (dump !== null && requested.dump !== dump)) throw dumpExpired();
    const data = await requested.data;
    const parts = Math.max(1, Math.ceil(data.length / PART_BYTES));
    const piece = Buffer.from(data).subarray(part * PART_BYTES, (part + 1) * PART_BYTES);
    return { dump: requested.dump, parts, data: piece.toString("base64") };
  });
}

/** Concatenates the recorders' dumps, which is valid because a gzip file may consist of several members. */
async function dumpAll(recorders: readonly Recorder[]): Promise<Uint8Array> {
  const dumps: Uint8Array[] = [];
  for (const recorder of recorders) dumps.push(await recorder.dump());
  return Buffer.concat(dumps);
}

function dumpExpired(): QuorateError {
  return new QuorateError(
    "RECORDING_INVALID",
    "That recording no longer exists.",
    "Make a new one: quorate record",
  );
}
