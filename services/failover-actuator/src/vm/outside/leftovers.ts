/** Compares the domains of this host's libvirt with the managed VMs. */
import {
  type HostRefusal,
  type Leftover,
  printable,
  quotedForShell,
  undefineCommand,
} from "@quorate/contracts";
import type { VmDefinition } from "@quorate/host";
import type { ListedDomain } from "@quorate/host/resources";

type Disk = VmDefinition["disks"][number];

interface Identity {
  readonly name: string;
  /** Empty if it is not known. */
  readonly uuid: string;
}

/** Returns the persistent definitions of the managed VMs, and the other domains that keep one from starting here. */
export function matchDomains(domains: readonly ListedDomain[], vms: Iterable<Identity>) {
  const byName = new Map(domains.map((domain) => [domain.name, domain]));
  const byUuid = new Map(domains.map((domain) => [domain.uuid, domain]));
  const own: ListedDomain[] = [];
  const refusals: HostRefusal[] = [];
  for (const { name, uuid } of vms) {
    if (uuid === "") continue;
    const [named, same] = [byName.get(name), byUuid.get(uuid.toLowerCase())];
    if (named !== undefined && named === same) {
      if (named.persistent) own.push(named);
      continue;
    }
    if (named !== undefined) refusals.push(refusalFor(name, named, "name"));
    if (same !== undefined) refusals.push(refusalFor(name, same, "UUID"));
  }
  return { own, refusals };
}

function refusalFor(vm: string, domain: ListedDomain, taken: "name" | "UUID"): HostRefusal {
  const other = taken === "name" ? "another domain of that name" : `the domain ${domain.name} with that UUID`;
  const handle = handleOf(domain);
  const remedy = domain.persistent
    ? `${taken === "name" ? "Rename that domain (virsh domrename), or s" : "S"}hut it down and remove it there: ${undefineCommand(handle)}`
    : `Shut that domain down there: virsh shutdown ${quotedForShell(handle)}`;
  const what = `a free ${taken} for ${vm}, because its libvirt has ${other}`;
  return { kind: "name", vms: [vm], what: printable(what), remedy: printable(remedy) };
}

/** virsh first tries a number as a domain's id. */
function handleOf({ name, uuid }: ListedDomain): string {
  return /^\d+$|^-/.test(name) ? uuid : name;
}

export function leftoverOf(domain: ListedDomain, differences: readonly string[]): Leftover {
  const { name: vm, autostart, hasSavedState } = domain;
  return {
    vm,
    ...(handleOf(domain) === vm ? {} : { handle: handleOf(domain) }),
    ...(autostart ? { autostart } : {}),
    ...(hasSavedState ? { hasSavedState } : {}),
    ...(differences.length === 0 ? {} : { differences: [...differences] }),
  };
}

/** libvirt adds addresses and defaults to a definition, so the texts cannot be compared. */
export function differencesOf(libvirts: VmDefinition, used: VmDefinition): string[] {
  const aspects = ({ memoryMib, vcpus, disks, nics }: VmDefinition) => [
    `${memoryMib} MiB`,
    `${vcpus} ${vcpus === 1 ? "vCPU" : "vCPUs"}`,
    disks.length === 0
      ? "no disk"
      : `the disks ${[...new Set(disks.map(({ target }) => target))].sort().join(" ")}`,
    `${nics.length} ${nics.length === 1 ? "NIC" : "NICs"}`,
  ];
  const ours = aspects(used);
  const pairs = [
    ...aspects(libvirts).map((text, index) => [text, ours[index]] as const),
    ...sourcesOf(libvirts, used),
    ...networksOf(libvirts, used),
  ];
  return pairs.flatMap(([theirs, own]) => (theirs === own ? [] : printable(`${theirs} instead of ${own}`)));
}

/** Quorate rewrites the path of a disk that it fences, and resolves a pool's volume, so those cannot be compared. */
function sourcesOf(libvirts: VmDefinition, used: VmDefinition): (readonly [string, string])[] {
  const isPlain = ({ kind, source, storage }: Disk) =>
    kind === "network" || (storage === undefined && source.startsWith("/"));
  // A snapshot leaves the disk among the images below it, and a data file is a further disk with the same target.
  const has = ({ disks }: VmDefinition, { target, source }: Disk) =>
    disks.some((disk) => disk.target === target && disk.images.some((image) => image.source === source));
  return libvirts.disks.filter(isPlain).flatMap((theirs) => {
    const own = used.disks.find(({ target }) => target === theirs.target);
    if (own === undefined || !isPlain(own) || has(used, theirs) || has(libvirts, own)) return [];
    return [[`${theirs.target} on ${theirs.source}`, own.source] as const];
  });
}

/** A running domain's XML can have a bridge where its definition has a network, so only like is compared with like. */
function networksOf(libvirts: VmDefinition, used: VmDefinition): (readonly [string, string])[] {
  return libvirts.nics.flatMap(({ mac, network, source }) => {
    const own = used.nics.find((nic) => nic.mac === mac);
    if (own === undefined || (own.network === undefined) !== (network === undefined)) return [];
    const [theirs, ours] = [network ?? source, own.network ?? own.source];
    return theirs === ours ? [] : [[`the NIC ${mac} on ${theirs}`, ours] as const];
  });
}
