import type { RecordEntry } from "@quorate/contracts";
import { definitionDigest } from "@quorate/host/resources";
import type { VmHost } from "./vm-site.ts";

/** The master's store, without a quorum. */
export function serveRecords(master: VmHost, hosts: () => readonly VmHost[]): void {
  const entries = new Map<string, RecordEntry>();
  const documents = new Map<string, string>();
  master.bus.serve("config-distributor", "records-documents", ({ digests }) => ({
    texts: digests.flatMap((digest) => documents.get(digest) ?? []),
  }));
  const ref = { term: 1, version: 1, writer: "master" };
  master.readRecords = () => ({
    term: 1,
    delta: { ref, origin: null, since: null, entries: [...entries.values()] },
  });
  master.bus.serve("config-distributor", "records-commit", ({ writes, texts }) => {
    for (const text of texts) documents.set(definitionDigest(text), text);
    const isConflict = writes.some(({ key, expected }) => (entries.get(key)?.version ?? 0) !== expected);
    if (isConflict) return { isConflict };
    ref.version += 1;
    for (const { key, value } of writes)
      entries.set(key, { key, value, documents: [], version: ref.version });
    for (const host of hosts()) void host.components.records.prepare().catch(() => null);
    return { isConflict };
  });
}
