import {
  type NodeId,
  QuorateError,
  type StorageCatalog,
  type StorageProbes,
  type UsedStorage,
} from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { ASK_LIMIT_MS } from "../bus-client.ts";
import type { ReplicationLine } from "../vm/copy-texts.ts";
import { replicationsByVm } from "../vm/replication.ts";
import type { StorageLine, StorageList } from "./schema.ts";

/** The probes of each host. Null: the host did not answer. */
export type ProbesByHost = ReadonlyMap<NodeId, StorageProbes | null>;

type Failure = Pick<StorageLine["failures"][number], "isGone" | "why">;
/** One host's results by probe. */
type Results = ReadonlyMap<string, "answers" | Failure>;

/**
 * Asks every host for its probes, and this one for the storages. Another host stands in if this one's
 * failover-actuator is down. Throws QuorateError if none answers.
 */
export async function fetchStorageList(
  bus: Bus,
  nodeId: NodeId,
  nodes: readonly NodeId[],
): Promise<StorageList> {
  const ask = (node: NodeId, withCatalog: boolean) =>
    bus.request("failover-actuator", "machine-storages", node, { withCatalog }, ASK_LIMIT_MS);
  const probes = new Map<NodeId, StorageProbes | null>(nodes.map((node) => [node, null]));
  let catalog: StorageCatalog | undefined;
  let ownError: unknown;
  await Promise.all(
    [...new Set([nodeId, ...nodes])].map(async (node) => {
      try {
        const answer = await ask(node, node === nodeId);
        if (probes.has(node)) probes.set(node, answer.probes);
        catalog ??= answer.catalog;
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        if (node === nodeId) ownError = error;
      }
    }),
  );
  const other = nodes.find((node) => probes.get(node) !== null);
  const source = catalog === undefined ? other : nodeId;
  if (catalog === undefined && other !== undefined) ({ catalog } = await ask(other, true));
  if (catalog === undefined || source === undefined) throw ownError;
  return storageList(
    catalog,
    probes,
    catalog.storages.some(isReplicated) ? await fetchReplications(bus, source) : [],
  );
}

function isReplicated({ kind }: UsedStorage): boolean {
  return kind === "replicated";
}

async function fetchReplications(bus: Bus, node: NodeId): Promise<ReplicationLine[]> {
  const { replicated = [], silent = [] } = await bus.request(
    "failover-actuator",
    "machines",
    node,
    {},
    ASK_LIMIT_MS,
  );
  return [...replicationsByVm(replicated, (host) => !silent.includes(host.node)).values()];
}

export function storageList(
  catalog: StorageCatalog,
  probes: ProbesByHost,
  replications: readonly ReplicationLine[] = [],
): StorageList {
  const nodes = [...probes.keys()].sort((left, right) => left - right);
  const results = new Map(nodes.map((node) => [node, resultsOf(probes.get(node) ?? null)]));
  // Numeric order puts port 9999 before 10809, and vm2 before vm10.
  const { compare } = new Intl.Collator("en", { numeric: true });
  const copiesOf = new Map(replications.map(({ storage, copies }) => [storage, { copies }]));
  const storages = catalog.storages
    // No host probes replicated disks. Each reports the state of its copy instead.
    .map((storage) =>
      isReplicated(storage) ? { ...storage, probes: [], ...copiesOf.get(storage.name) } : storage,
    )
    .map((storage) => ({ ...storage, vms: storage.vms.toSorted(compare), ...reachOf(storage, results) }))
    .sort(
      (left, right) =>
        (left.node ?? 0) - (right.node ?? 0) ||
        compare(left.name, right.name) ||
        compare(left.fencing, right.fencing),
    );
  return {
    storages,
    silentHosts: nodes.filter((node) => probes.get(node) === null),
    olderHosts: [],
    unreadVms: catalog.unreadVms.toSorted(compare),
  };
}

function resultsOf(probes: StorageProbes | null): Results {
  if (probes === null) return new Map();
  return new Map<string, "answers" | Failure>([
    ...probes.answering.map((name) => [name, "answers"] as const),
    ...probes.failing.map(({ name, ...failure }) => [name, failure] as const),
  ]);
}

function reachOf(
  { probes }: UsedStorage,
  results: ReadonlyMap<NodeId, Results>,
): Pick<StorageLine, "reach" | "failures"> {
  if (probes.length === 0) return { reach: null, failures: [] };
  const reach: NonNullable<StorageLine["reach"]> = { yes: [], partly: [], no: [], unknown: [] };
  const failures = new Map<string, StorageLine["failures"][number]>();
  for (const [node, ofHost] of results) {
    let [answering, gone] = [0, 0];
    for (const probe of probes) {
      const result = ofHost.get(probe);
      if (result === "answers") answering += 1;
      else if (result !== undefined) {
        if (result.isGone) gone += 1;
        const key = `${probe} ${result.isGone} ${result.why}`;
        const failure = failures.get(key) ?? { probe, nodes: [], ...result };
        failures.set(key, failure);
        failure.nodes.push(node);
      }
    }
    if (answering === probes.length) reach.yes.push(node);
    else if (gone === probes.length) reach.no.push(node);
    else reach[answering > 0 && gone > 0 ? "partly" : "unknown"].push(node);
  }
  return { reach, failures: [...failures.values()] };
}
