/**
 * Captures the traffic into the storage host: which host sends bytes to which disk, and when. The capture depends on
 * neither the product nor a client, so everything that it sees has reached the storage.
 */
import { guestsOf } from "../guest/guests.ts";
import { STORAGE_PORT } from "../switch.ts";
import { STORAGE_PAYLOAD, startCapture } from "./capture.ts";
import type { ObservedNetwork } from "./observed-network.ts";
import { Watch } from "./watch.ts";

/** One TCP segment with payload: a disk request or data to be written. */
type StoragePayload = {
  atMs: number;
  /** The lab host that sent it, or null for any other sender. */
  host: number | null;
  /** The sender's address and port. */
  from: string;
  guest: string;
  bytes: number;
};

/** What came over one connection within a window. */
export type StorageTraffic = Omit<StoragePayload, "atMs"> & {
  /** The times of the first and last segments that carried disk data, or null if none did. */
  data: { firstMs: number; lastMs: number } | null;
};

export type StorageObservation = {
  /** In the order in which they were first seen. */
  report: () => StorageTraffic[];
  close: () => void;
};

/** Guests write whole sectors. Nothing else in NBD is as long: a request without data has 28 bytes. */
const MIN_DATA_BYTES = 512;

/** `1700000000.123456 IP 172.31.223.46.51034 > 172.31.223.250.10809: tcp 28` */
const LINE = /^(\d+\.\d+) IP (\d+\.\d+\.\d+\.\d+)\.(\d+) > [\d.]+\.(\d+): tcp (\d+)/;

export class StorageWatch extends Watch<StoragePayload> {
  /** Resolves when the capture runs. */
  static async start(lab: ObservedNetwork): Promise<StorageWatch> {
    const watch = new StorageWatch();
    const record = lab.record();
    const hosts = new Map(record.hosts.flatMap(({ id, ports }) => ports.map(({ address }) => [address, id])));
    const guests = new Map(guestsOf(record.guests).map(({ diskPort, name }) => [diskPort, name]));
    const onLine = (line: string) => {
      const [, seconds, address = "", sourcePort, port, bytes] = LINE.exec(line) ?? [];
      if (seconds === undefined) return;
      watch.emit({
        atMs: Number(seconds) * 1000,
        host: hosts.get(address) ?? null,
        from: `${address}:${sourcePort}`,
        guest: guests.get(Number(port)) ?? "",
        bytes: Number(bytes),
      });
    };
    // What leaves the switch's port enters the storage host.
    const toStorage = { port: STORAGE_PORT, direction: "out", filter: STORAGE_PAYLOAD } as const;
    watch.track(await startCapture(lab, toStorage, { onLine }));
    return watch;
  }

  /** Opens a window of time that begins now (or at `fromMs`, wall clock, as the capture's timestamps). */
  observe(fromMs = Date.now()): StorageObservation {
    const connections = new Map<string, StorageTraffic>();
    const close = this.listen(({ atMs, bytes, ...connection }) => {
      if (atMs < fromMs) return;
      const key = `${connection.from} ${connection.guest}`;
      const known = connections.get(key) ?? { bytes: 0, data: null };
      const data =
        bytes < MIN_DATA_BYTES ? known.data : { firstMs: known.data?.firstMs ?? atMs, lastMs: atMs };
      connections.set(key, { ...connection, bytes: known.bytes + bytes, data });
    });
    return { report: () => [...connections.values()], close };
  }
}
