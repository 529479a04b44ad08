import { setTimeout as delay } from "node:timers/promises";
import type { StorageEndpoint } from "../storage/endpoints.ts";
import type { StorageProbe, StorageReachability } from "./storage-probe.ts";

/** The storage servers that a fake host sees, by `address:port`. Any server that is not listed answers. */
export class FakeStorages {
  readonly silent = new Set<string>();
  readonly refusing = new Set<string>();
  probeCount = 0;
}

export function createFakeStorageProbe(storages: FakeStorages): StorageProbe {
  return {
    async check({ address, port }: StorageEndpoint, timeoutMs: number): Promise<StorageReachability> {
      storages.probeCount += 1;
      const name = `${address}:${port}`;
      if (storages.refusing.has(name)) return { kind: "refused", message: "Connection refused" };
      if (!storages.silent.has(name)) return { kind: "answers" };
      await delay(timeoutMs);
      return { kind: "silent", message: `no answer within ${timeoutMs} ms` };
    },
    async close() {},
  };
}
