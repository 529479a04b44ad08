/** Compares what VMs need with what hosts offer. The cost grows with VMs plus hosts times distinct requirements. */
import type {
  UnmetRequirement,
  HostOffer,
  HostRefusal,
  NodeId,
  OfferSummary,
  VmId,
} from "@quorate/contracts";

/** An offer, indexed for lookups by key. */
export interface IndexedOffer {
  readonly digest: string;
  readonly has: ReadonlySet<string>;
  readonly lacks: ReadonlyMap<string, HostOffer["lacks"][number]>;
  /** The bridge of each libvirt network. */
  readonly bridges: ReadonlyMap<string, string>;
  readonly refusals: readonly HostRefusal[];
  readonly hugepages: NonNullable<HostOffer["hugepages"]>;
}

export interface VmNeeds {
  readonly vm: VmId;
  /** The keys of the VM's requirements, or null until this host has its definition. */
  readonly keys: readonly string[] | null;
  /** The only host that can start the VM, because its disk is there, or null if any host can. */
  readonly home: NodeId | null;
  /** The host that runs the VM. A lack of hugepages there is ignored, because the VM itself uses them. */
  readonly runsOn: NodeId | null;
  /** True if the VM's UEFI variables or TPM state are not on a majority of the hosts. */
  readonly isUnsaved?: boolean;
}

/** The offer of each host, or undefined if it has not sent one. */
export type Offers = ReadonlyMap<NodeId, IndexedOffer | undefined>;

export function indexOffer({
  digest,
  has,
  lacks,
  bridges = [],
  refusals = [],
  hugepages = [],
}: HostOffer): IndexedOffer {
  return {
    digest,
    has: new Set(has),
    lacks: new Map(lacks.map((lack) => [lack.key, lack])),
    bridges: new Map(bridges.map(({ network, bridge }) => [network, bridge])),
    refusals,
    hugepages,
  };
}

export function summariseOffers(vms: readonly VmNeeds[], offers: Offers): OfferSummary {
  const hosts = [...offers.keys()].sort((left, right) => left - right);
  const byKey = new Map<string, { lacking: UnmetRequirement[]; unchecked: NodeId[] }>();
  const lacking = new Map<UnmetRequirement | string, OfferSummary["lacking"][number]>();
  const unchecked = new Map<string, OfferSummary["unchecked"][number]>();
  const refusals = refusalsByVm(hosts, offers);
  for (const { vm, keys, home, runsOn, isUnsaved = false } of vms) {
    const found = (keys ?? []).map((key) =>
      byKey.getOrInsertComputed(key, () => hostsOn(key, hosts, offers)),
    );
    const refused = [null, vm].flatMap((each) => [...(refusals.get(each)?.values() ?? [])]);
    const lacks = [...refused, ...found.flatMap((each) => each.lacking)];
    for (const lack of lacks) {
      const usesOwn = lack.kind === "hugepages";
      if (home === null && !usesOwn) {
        addTo(lacking, lack, lack, vm);
        continue;
      }
      const nodes = lack.nodes.filter((node) => (home ?? node) === node && !(usesOwn && node === runsOn));
      if (nodes.length > 0) addTo(lacking, `${lack.what} ${nodes.join()}`, { ...lack, nodes }, vm);
    }
    const doubts =
      keys === null || isUnsaved
        ? [hosts]
        : found.map((each) => each.unchecked).filter(({ length }) => length > 0);
    if (home !== null || doubts.length === 0) continue;
    const nodes = hosts.filter(
      (node) =>
        doubts.some((each) => each.includes(node)) && !lacks.some((lack) => lack.nodes.includes(node)),
    );
    if (nodes.length > 0) addTo(unchecked, nodes.join(), { nodes }, vm);
  }
  return { hosts, lacking: [...lacking.values()], unchecked: [...unchecked.values()] };
}

function hostsOn(key: string, hosts: readonly NodeId[], offers: Offers) {
  const lacking = new Map<string, UnmetRequirement>();
  const unchecked: NodeId[] = [];
  for (const node of hosts) {
    const offer = offers.get(node);
    if (offer?.has.has(key) === true) continue;
    const lack = offer?.lacks.get(key);
    if (lack === undefined) unchecked.push(node);
    else addNode(lacking, lack, node);
  }
  return { lacking: [...lacking.values()], unchecked };
}

/** The refusals of each VM, grouped by their text. Those of every VM are under null. */
function refusalsByVm(hosts: readonly NodeId[], offers: Offers) {
  const byVm = new Map<VmId | null, Map<string, UnmetRequirement>>();
  for (const node of hosts)
    for (const refusal of offers.get(node)?.refusals ?? [])
      for (const vm of refusal.vms ?? [null]) {
        const lacking = byVm.getOrInsert(vm, new Map());
        addNode(lacking, refusal, node);
      }
  return byVm;
}

function addNode(
  lacking: Map<string, UnmetRequirement>,
  { kind, what, remedy }: HostRefusal,
  node: NodeId,
): void {
  if (lacking.has(what)) lacking.get(what)?.nodes.push(node);
  else lacking.set(what, { kind, what, remedy, nodes: [node] });
}

function addTo<Name, Group>(
  groups: Map<Name, Group & { vms: string[] }>,
  name: Name,
  group: Group,
  vm: VmId,
): void {
  const known = groups.get(name);
  if (known === undefined) groups.set(name, { ...group, vms: [vm] });
  else if (known.vms.at(-1) !== vm) known.vms.push(vm);
}
