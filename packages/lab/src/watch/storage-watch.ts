/**
 * Looks at the storage host's cable: who sends bytes to which disk, and when, as the kernel captured it on the way in.
 * No part of the product has a say in that, and no client: what is seen here has reached the storage.
 */
import { guestsOf } from "../guest/guests.ts";
import { STORAGE_PORT } from "../switch.ts";
import { STORAGE_PAYLOAD, startCapture } from "./capture.ts";
import type { ObservedNetwork } from "./observed-network.ts";
import { Watch } from "./watch.ts";

/** One segment with bytes in it: a question to the disk or bytes to be written, no mere acknowledgement. */
type StoragePayload = {
  atMs: number;
  /** The lab host that it came from; null: from elsewhere. */
  host: number | null;
  /** The sender's address and port. */
  from: string;
  guest: string;
  bytes: number;
};

/** What came over one connection within a window. */
export type StorageTraffic = Omit<StoragePayload, "atMs"> & {
  /** Of the segments that carried data for the disk; null without any. */
  data: { firstMs: number; lastMs: number } | null;
};

export type StorageObservation = {
  /** In the order in which they were first seen. */
  report: () => StorageTraffic[];
  close: () => void;
};

/** Guests write whole sectors. Nothing else in NBD is as long: a request without data has 28 bytes. */
const LEAST_DATA_BYTES = 512;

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
      watch.tell({
        atMs: Number(seconds) * 1000,
        host: hosts.get(address) ?? null,
        from: `${address}:${sourcePort}`,
        guest: guests.get(Number(port)) ?? "",
        bytes: Number(bytes),
      });
    };
    // Out of the switch's end of the cable is into the storage host.
    const toStorage = { port: STORAGE_PORT, direction: "out", filter: STORAGE_PAYLOAD } as const;
    watch.keep(await startCapture(lab, toStorage, { onLine }));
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
        bytes < LEAST_DATA_BYTES ? known.data : { firstMs: known.data?.firstMs ?? atMs, lastMs: atMs };
      connections.set(key, { ...connection, bytes: known.bytes + bytes, data });
    });
    return { report: () => [...connections.values()], close };
  }
}
