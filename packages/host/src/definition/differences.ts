/** Names the differences between a definition that libvirt keeps and the one that is used. */
import { printable } from "@quorate/contracts";
import type { VmDefinition } from "../hypervisor/hypervisor.ts";

type Disk = VmDefinition["disks"][number];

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
