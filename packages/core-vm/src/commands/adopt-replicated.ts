/** `vm adopt --replicate`: which of the adopted VMs are replicated afterwards (ADR 118). */
import {
  compareRecords,
  newestRecordOf,
  type DiscoveredDomain,
  hostNetworksText,
  keptNetworksOf,
  type NodeId,
  QuorateError,
  quotedForShell,
  type VmId,
  type VmRecord,
  type VmRules,
} from "@quorate/contracts";
import { isReplicated } from "../master/disk-copies.ts";

/** The parts of an adoption's facts and steps that matter here. */
interface Facts {
  readonly source: { readonly node: NodeId; readonly records: readonly VmRecord[] };
  readonly managed: readonly VmId[];
  readonly records: readonly VmRecord[];
  readonly rules: readonly VmRules[] | undefined;
}

interface Step {
  readonly vm: string;
  readonly kind: "take" | "keep" | "move" | "done" | "stay";
  readonly domain: DiscoveredDomain | null;
}

export interface ReplicationFacts {
  readonly to: NodeId | undefined;
  /** What each host lacks for DRBD, as sentences with their remedies. */
  readonly lacks: ReadonlyMap<NodeId, readonly string[]>;
  /** Why an unmanaged domain could not be replicated after its adoption, by its name. */
  readonly refusals: ReadonlyMap<string, Pick<QuorateError, "message" | "hint">>;
}

export type AdoptedReplication =
  | { readonly kind: "replicate"; readonly sentence: string }
  | { readonly kind: "stay"; readonly why: string; readonly hint: string };

export function hasLocalDisk({ meaning }: DiscoveredDomain): boolean {
  return meaning?.disks.some(({ kind }) => kind === "local") === true;
}

const hasOwnDisks = (record: VmRecord) => record.storage === "local" || isReplicated(record);

/** `--all` also takes the managed VMs whose disks are on the host or have last left it, so that it can be repeated. */
export function managedWithOwnDisks({ source, managed, records }: Facts): string[] {
  const byVm = Map.groupBy(records, ({ vm }) => vm);
  const own = new Map(source.records.map((record) => [record.vm, record]));
  return managed.filter((vm) => {
    const [newest, here] = [byVm.get(vm)?.toSorted(compareRecords).at(-1), own.get(vm)];
    if (newest === undefined || !hasOwnDisks(newest)) return false;
    const isHere = here !== undefined && compareRecords(newest, here) <= 0;
    return isHere || newest.disksLeft?.at(-1)?.node === source.node;
  });
}

/** Adds `replication` to the steps of the VMs with local disks. Throws QuorateError if the hosts cannot replicate. */
export function withReplications<Planned extends Step>(
  facts: Facts,
  wanted: ReplicationFacts,
  steps: readonly Planned[],
): (Planned & { replication: AdoptedReplication | undefined })[] {
  const planned = steps.map((step) => ({ ...step, replication: replicationOf(facts, wanted, step) }));
  if (planned.some(({ replication }) => replication !== undefined)) refuseUnfitHosts(facts, wanted);
  return planned;
}

function replicationOf(
  { source, records, rules }: Facts,
  { to }: ReplicationFacts,
  { vm, kind, domain }: Step,
): AdoptedReplication | undefined {
  const record = newestRecordOf(records.flatMap((each) => (each.vm === vm ? { record: each } : [])))?.record;
  const isLocal = domain === null ? record !== undefined && hasOwnDisks(record) : hasLocalDisk(domain);
  if (kind === "stay" || !isLocal) return undefined;
  const networks =
    domain === null && record !== undefined
      ? keptNetworksOf(record, rules)
      : (domain?.meaning?.hostNetworks ?? []);
  const name = quotedForShell(vm);
  if (networks.length > 0)
    return {
      kind: "stay",
      why: `${hostNetworksText(networks)}, so it would not fail over`,
      hint: `If it may run in other hosts' networks of the same name: quorate vm policy ${name} --leave-network yes && quorate vm replicate ${name}${to === undefined ? "" : ` --to ${to}`}`,
    };
  const host = to === undefined ? "a second host" : `node ${to}`;
  const sentence =
    kind === "keep"
      ? `Then it is live-migrated to ${host} with its disks, and a second copy replaces its images on node ${source.node}.`
      : kind === "take"
        ? `Then its disks are replicated to ${host}.`
        : domain === null && record !== undefined && isReplicated(record)
          ? "It is replicated already."
          : `Its disks are replicated to ${host}. If its process does not allow that, it is first live-migrated there with them.`;
  return { kind: "replicate", sentence };
}

function refuseUnfitHosts({ source }: Facts, { to, lacks }: ReplicationFacts): void {
  if (to === source.node)
    throw new QuorateError("USAGE", `The VMs are on node ${to}.`, "Name another host with --to.");
  const others = [...lacks.keys()].filter((node) => node !== source.node && (to ?? node) === node);
  if (others.length === 0)
    throw new QuorateError(
      "UNSAFE",
      `${to === undefined ? "No other host is" : `Node ${to} is not`} there to take a second copy. Nothing was changed.`,
      "See: quorate status",
    );
  const isUnfit = (node: NodeId) => (lacks.get(node) ?? []).length > 0;
  const unfit = [source.node, ...(others.every(isUnfit) ? others : [])].filter(isUnfit);
  if (unfit.length === 0) return;
  throw new QuorateError(
    "TOOL_MISSING",
    `Node ${unfit.join(", node ")} cannot replicate disks. Nothing was changed.`,
    unfit.flatMap((node) => (lacks.get(node) ?? []).map((lack) => `On node ${node}: ${lack}`)).join("\n"),
  );
}
