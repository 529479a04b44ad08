import { type NodeId, QuorateError } from "@quorate/contracts";
import { deltaSince, isUnsureOfUnused, type WriteOutcome } from "@quorate/core-config";
import type { Bus } from "@quorate/runtime";
import type { RecordsFile } from "./records-file.ts";
import type { Records } from "./records.ts";

const SERVICE = "config-distributor";
/** How long a read waits for a new master to collect the records from the other hosts. */
export const READ_WAIT_MS = 1500;
/** The size, in characters, at which a response is cut off. It is well below the limit of one message. */
const TEXTS_LIMIT = 1_000_000;

/**
 * Serves the cluster's VM records to other hosts and to the failover-actuators. `leader` returns this host's master.
 */
export function serveRecords(
  bus: Bus,
  records: Records,
  file: RecordsFile,
  leader: () => NodeId | null,
): void {
  bus.serve(SERVICE, "records-sync", async (sync) => ({ status: await records.sync(sync) }));
  bus.serve(SERVICE, "records-get", ({ since }) => {
    const { table } = records.state.stored;
    return { delta: table === null ? null : deltaSince(table, since) };
  });
  bus.serve(SERVICE, "records-documents", ({ digests }) => {
    const texts: string[] = [];
    let size = 0;
    for (const digest of digests) {
      const text = file.readText(digest);
      if (text !== null) texts.push(text);
      size += text?.length ?? 0;
      if (size > TEXTS_LIMIT) break;
    }
    return { texts };
  });
  bus.serve(SERVICE, "records-read", async ({ since }) => {
    const isKnown = () => {
      const { leading, cluster } = records.state;
      if (leading !== null) return leading.committed !== null || leading.isUnused;
      return cluster !== null && leader() !== bus.nodeId;
    };
    await records.until(isKnown, READ_WAIT_MS);
    const { leading, cluster } = records.state;
    const term = cluster?.term ?? 0;
    const committed = leading?.committed ?? null;
    if (committed !== null) return { term, delta: deltaSince(committed, since) };
    if (isKnown() && records.ref === null)
      return { term, delta: null, isUnsure: isUnsureOfUnused(records.state) };
    throw refusal(leading === null ? "not-master" : "no-quorum", bus.nodeId);
  });
  bus.serve(SERVICE, "records-commit", async ({ writes, texts, isOptional }) => {
    if (!file.addTexts(texts)) throw refusal("disk", bus.nodeId);
    const outcome = await records.propose(writes, isOptional);
    if (outcome === "committed" || outcome === "conflict") return { isConflict: outcome === "conflict" };
    throw refusal(outcome, bus.nodeId);
  });
}

export function refusal(
  outcome: Exclude<WriteOutcome, "committed" | "conflict">,
  node: NodeId,
): QuorateError {
  const refusals = {
    "not-master": [
      "NOT_MASTER",
      `Node ${node} is not the master at present. Nothing was changed.`,
      "Wait until there is a master (quorate status), then try again.",
    ],
    "no-quorum": [
      "NOT_QUORATE",
      `The master, node ${node}, does not reach enough hosts that have the VM records. Nothing was changed.`,
      "See which hosts are missing: quorate status",
    ],
    disk: [
      "DISK_FULL",
      `The master, node ${node}, could not write to its disk. Nothing was changed.`,
      `Free space in the state directory of node ${node}, then try again.`,
    ],
    unknown: [
      "REQUEST_TIMEOUT",
      "No quorum confirmed the command in time. It is not known whether it will take effect.",
      "Repeat it once there is a quorum: quorate status",
    ],
  } as const;
  const [code, message, hint] = refusals[outcome];
  return new QuorateError(code, message, hint);
}
