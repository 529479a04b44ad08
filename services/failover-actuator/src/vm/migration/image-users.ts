/** Finds what else on this host may need the images that a move with disks would delete (ADR 117). */
import { posix } from "node:path";
import { type NodeId, quotedForShell } from "@quorate/contracts";
import type { VmHostState } from "@quorate/core-vm";
import { imagePathsOf } from "@quorate/host";
import type { MoveSource } from "@quorate/host/resources";
import { type DiskUsersDeps, domainTextsOf } from "../storage/disk-users.ts";

export interface ImageUsersDeps {
  readonly node: NodeId;
  readonly source: Pick<MoveSource, "findSame" | "chainsOf" | "findOverlay">;
  readonly hypervisor: DiskUsersDeps["hypervisor"];
  /** The definitions of the managed VMs whose newest record is on this host. libvirt need not know the stopped ones. */
  managedHere(): Promise<{ name: string; xml: string }[]>;
  host(): Readonly<VmHostState>;
}

interface Domain {
  readonly name: string;
  readonly isActive: boolean;
  readonly xml: string;
}

interface OtherUse {
  readonly why: string;
  readonly hint: string;
}

export interface MovingImages {
  readonly images: readonly { from: string }[];
  readonly isStopped: boolean;
  isOwn(domain: Domain): boolean;
}

export async function otherUseOf(deps: ImageUsersDeps, moving: MovingImages): Promise<OtherUse | null> {
  const images = moving.images.map(({ from }) => from);
  if (images.length === 0) return null;
  const domains = await domainTextsOf({ hypervisor: deps.hypervisor, vmLoop: { host: deps.host() } });
  const managed = (await deps.managedHere()).map((each) => ({
    ...each,
    isActive: domains.some(({ name, isActive }) => isActive && name === each.name),
  }));
  const others = [...managed, ...domains].filter((each) => !moving.isOwn(each));
  for (const other of others) {
    const isManaged = managed.some(({ name }) => name === other.name);
    const use = await useByDomain(deps, images, other, isManaged);
    if (use !== null) return use;
  }
  const named = others.flatMap(({ name, xml }) => imagePathsOf(xml, name));
  return await useByOverlay(deps, images, named, moving.isStopped);
}

/** The domain may have an image under any path, or as a backing file. */
async function useByDomain(
  { source, node }: ImageUsersDeps,
  images: readonly string[],
  { name, isActive, xml }: Domain,
  isManaged: boolean,
): Promise<OtherUse | null> {
  const imageAmong = async (paths: readonly string[]) => {
    for (const image of images) if ((await source.findSame(image, paths)) !== null) return image;
    return null;
  };
  const [quoted, there] = [quotedForShell(name), `On node ${node}:`];
  const edit = isManaged ? `See: quorate vm show ${quoted}` : `${there} virsh edit ${quoted}`;
  const named = await imageAmong(imagePathsOf(xml, name));
  if (named !== null)
    return {
      why: `the domain ${name} has its image ${named} too`,
      hint: `Give that domain a copy of the file, or remove the disk from it. ${edit}`,
    };
  // The live XML of an active domain names all its backing files.
  for (const { target, paths, unknownBelow } of isActive ? [] : await source.chainsOf(xml, name)) {
    const backing = await imageAmong(paths);
    if (backing !== null)
      return {
        why: `the domain ${name} is backed by its image ${backing}`,
        hint: `Start that domain, and make its disk independent. ${there} virsh blockpull ${quoted} ${target} --wait`,
      };
    if (unknownBelow !== undefined)
      return {
        why: `the backing files of ${unknownBelow} cannot be read, so the domain ${name} may need its images`,
        hint: `Repair that file, name its backing files in that domain's definition, or remove the disk from it. ${edit}`,
      };
  }
  return null;
}

/** Looks for an overlay that no domain names, such as the disk of a forgotten clone, wherever this host keeps images. */
async function useByOverlay(
  { source, hypervisor, node }: ImageUsersDeps,
  images: readonly string[],
  named: readonly string[],
  isStopped: boolean,
): Promise<OtherUse | null> {
  const local = named.filter((path) => !/^\/(dev|run)\//.test(path));
  const directories = new Set([
    ...[...images, ...local].map((path) => posix.dirname(path)),
    ...(await hypervisor.resources.poolDirectories()),
  ]);
  for (const image of images) {
    // A guest's writes make the older overlays of its image invalid. Backups leave such files behind.
    const overlay = await source.findOverlay(image, directories, { except: named, onlyNewer: !isStopped });
    if (overlay !== null)
      return {
        why: `the file ${overlay} is backed by its image ${image}`,
        hint: `Delete that file if nothing needs it, or make it independent. On node ${node}: qemu-img rebase -f qcow2 -b '' ${quotedForShell(overlay)}`,
      };
  }
  return null;
}
