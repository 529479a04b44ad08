/** `vm move --with-disks`: where each file goes, and what stands in the way (ADR 117). */
import {
  hasSafeDefaults,
  lackText,
  type MovedFiles,
  type NodeId,
  QuorateError,
  quotedForShell,
  type SourceFiles,
  type TargetPlace,
  type VmId,
  type UnmetRequirement,
  type VmCommandOf,
  type VmReport,
} from "@quorate/contracts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { isHeldForMove, runsOnLocalDisk } from "../placement.ts";
import { refuseHeld } from "./hold.ts";
import { beingMoved } from "./move.ts";

export interface DiskMoveRequest {
  readonly vm: VmId;
  readonly from: NodeId;
  readonly to: NodeId;
  readonly directory?: string | undefined;
  readonly bypassesCache?: true | undefined;
  readonly isStopped?: true;
}

const MIB = 2 ** 20;
/** The guest writes during the move, and the other guests of the target must not be paused for lack of space. */
const RESERVE = { part: 0.05, mostBytes: 1024 * MIB };

const NOT_LOCAL = {
  nfs: "on NFS there, where only a move that names that directory puts disks",
  "link-to-nfs": "a symbolic link to NFS there, and only its real path can be fenced",
  shared: "on shared storage there, and disks can only be moved to a host's own or to NFS",
  memory: "in the memory of that host, and would lose the disks at a reboot",
};

function refusal({ vm, to }: Pick<DiskMoveRequest, "vm" | "to">, why: string, hint: string): QuorateError {
  return new QuorateError("MIGRATION_REFUSED", `${vm} is not moved to node ${to}: ${why}.`, hint);
}

/** Returns null if the command is an ordinary move. Throws QuorateError for what needs no look at the files. */
export function diskMoveRequest(
  { nodes, reports }: { nodes: readonly NodeId[]; reports: Readonly<Record<NodeId, VmReport>> },
  stored: StoredRecord | undefined,
  request: Omit<VmCommandOf<"move">, "kind">,
): DiskMoveRequest | null {
  const { vm, to, withDisks } = request;
  if (stored === undefined) return null;
  const { node: from, record } = stored;
  // After a move onto NFS, the VM's return would replace the record that names its old images.
  if (from !== to && !runsOnLocalDisk(record)) refuseUndeletedFiles(reports[to], vm);
  if (withDisks === undefined) return null;
  const [name, { directory }] = [quotedForShell(vm), withDisks];
  if (!runsOnLocalDisk(record)) {
    if (directory === undefined) return null;
    throw refusal(
      request,
      `it has no local disk to put into ${directory}`,
      `Move it without: quorate vm move ${name} ${to}`,
    );
  }
  if (from === to) {
    if (directory === undefined) return null;
    throw refusal(
      request,
      "it is there already, and its disks move only together with it",
      "Name another node.",
    );
  }
  refuseHeld(record);
  const isStopped = record.wanted === "stopped" && (record.released !== null || isHeldForMove(record));
  if (!isStopped && (record.released !== null || record.wanted !== "running"))
    throw refusal(
      request,
      "it is about to start or to stop",
      `Try again when it has. See: quorate vm show ${name}`,
    );
  refuseHostsWithoutDiskMoves({ nodes, reports }, vm);
  if (record.move === "restart" && !isStopped) {
    const why = "its policy allows no live migration, and only that takes disks along";
    throw refusal(request, why, `Allow it: quorate vm policy ${name} --move live`);
  }
  const moving = reports[from]?.copies.find((each) => each.vm === vm)?.migration;
  if (moving !== undefined) throw beingMoved(vm, moving.to);
  refuseUndeletedFiles(reports[to], vm);
  return { vm, from, to, ...withDisks, ...(isStopped && { isStopped }) };
}

/** A master with 1.1.0 would start the VM from the images that it has left. */
export function refuseHostsWithoutDiskMoves(
  { nodes, reports }: { nodes: readonly NodeId[]; reports: Readonly<Record<NodeId, VmReport>> },
  vm: VmId,
): void {
  const older = nodes.find((node) => !hasSafeDefaults(reports[node]));
  if (older === undefined) return;
  throw new QuorateError(
    "MIGRATION_REFUSED",
    `${vm} cannot take its disks along: node ${older} has not reported that it runs a version which can move disks.`,
    "Upgrade that host, or bring it back. See: quorate status -v",
  );
}

export function refuseUndeletedFiles(host: VmReport | undefined, vm: VmId): void {
  const hasImages = host?.records.some((each) => each.vm === vm && each.released?.disks !== undefined);
  if (host === undefined || (hasImages !== true && host.diskArrivals?.includes(vm) !== true)) return;
  throw new QuorateError(
    "MACHINE_BUSY",
    `Node ${host.node} has not yet deleted the files of an earlier move of ${vm}.`,
    "Try again in a moment. If this lasts, see there: quorate status",
  );
}

function pathIn(directory: string | undefined, path: string): string {
  return directory === undefined ? path : directory.replace(/\/*$/, "") + path.slice(path.lastIndexOf("/"));
}

const directoryOf = (path: string) => path.slice(0, Math.max(1, path.lastIndexOf("/")));
const mibOf = (bytes: number) => Math.ceil(bytes / MIB);

/** The paths about which the target is asked. Throws QuorateError for what the move cannot carry. */
export function pathsToAsk(
  { images, media, obstacles }: SourceFiles,
  request: DiskMoveRequest,
): { path: string; mediumBytes?: number }[] {
  const [obstacle] = obstacles;
  if (obstacle !== undefined) throw refusal(request, obstacle.why, obstacle.hint);
  const { directory } = request;
  return [
    ...images.map(({ from }) => ({ path: pathIn(directory, from) })),
    ...media.flatMap(({ from, sizeBytes }) =>
      [...new Set([from, pathIn(directory, from)])].map((path) => ({ path, mediumBytes: sizeBytes })),
    ),
  ];
}

/** Throws QuorateError. */
export function planDiskMove(
  source: SourceFiles,
  places: readonly TargetPlace[],
  request: DiskMoveRequest,
): { files: Omit<MovedFiles, "nfs">; effects: string[]; isOntoNfs: boolean } {
  const { vm, from, to, directory, bypassesCache } = request;
  const [firstImage] = places;
  // A move for `vm replicate` must keep the disks local.
  const isOntoNfs =
    directory !== undefined && bypassesCache !== true && firstImage?.fileSystem?.kind === "nfs";
  const images = source.images.map((image) => ({
    ...image,
    to: pathIn(directory, image.from),
    ...(bypassesCache && { bypassesCache }),
  }));
  const media = source.media.map((medium) => {
    const path = pathIn(directory, medium.from);
    // After a failover the VM would lack a medium on the target's own disk.
    const usable = isOntoNfs ? [path] : [medium.from, path];
    const same = places.find((each) => usable.includes(each.path) && each.sha256 === medium.sha256);
    return { ...medium, to: same?.path ?? path, isCopied: same === undefined };
  });
  const copied = media.filter(({ isCopied }) => isCopied);
  refuseUnfitPlaces(
    [...images, ...copied.map((medium) => ({ ...medium, usedBytes: medium.sizeBytes }))],
    places,
    isOntoNfs ? "nfs" : "local",
    request,
  );
  const effects = [
    request.isStopped === true
      ? `${vm} is moved from node ${from} to node ${to} with its disks, and stays stopped.`
      : `${vm} is live-migrated from node ${from} to node ${to} with its disks.`,
    ...images.map(
      (image) =>
        `Disk ${image.target}, with ${mibOf(image.usedBytes)} MiB of data, becomes ${image.to} there. Afterwards ${image.from} is deleted on node ${from}.`,
    ),
    ...media.map(({ target, to: path, isCopied }) =>
      isCopied
        ? `The medium in ${target} is copied to ${path}.`
        : `The medium in ${target} is on node ${to} already, as ${path}.`,
    ),
  ];
  return { files: { images, media }, effects, isOntoNfs };
}

/** Says whether the VM fails over once its disks are on NFS. Throws QuorateError if that export cannot be fenced. */
export function outcomeOnNfs(
  request: DiskMoveRequest,
  found: {
    isFenced: boolean;
    warnings: readonly string[];
    obstacles: readonly string[];
    hasHostNetworks: boolean;
  },
): string {
  const { vm, directory } = request;
  const [[warning = `${directory} cannot be fenced there`], [obstacle]] = [found.warnings, found.obstacles];
  if (!found.isFenced)
    throw refusal(request, warning.replace(/\.$/, ""), "Correct that, or name a local directory.");
  const then = `${vm} is then on shared storage`;
  if (obstacle !== undefined) return `${then}, but its lease does not fence it: ${obstacle}.`;
  if (found.hasHostNetworks)
    return `${then}, but its network differs from host to host. See: quorate vm show ${quotedForShell(vm)}`;
  return `${then}, and can fail over to the hosts that mount it.`;
}

/** The target becomes the only host that can start the VM, so it must also have what only a start needs. Throws QuorateError. */
export function refuseLackingTarget([lack]: readonly UnmetRequirement[], request: DiskMoveRequest): void {
  if (lack !== undefined) throw refusal(request, lackText(lack), lack.remedy);
}

function refuseUnfitPlaces(
  files: readonly { to: string; usedBytes: number }[],
  places: readonly TargetPlace[],
  kind: "local" | "nfs",
  request: DiskMoveRequest,
): void {
  const elsewhere = `quorate vm move ${quotedForShell(request.vm)} ${request.to} --with-disks DIRECTORY`;
  const neededBytes = new Map<string, number>();
  for (const [index, { to: path, usedBytes }] of files.entries()) {
    const { exists = false, fileSystem = null } = places.find((each) => each.path === path) ?? {};
    const directory = directoryOf(path);
    if (files.findIndex((each) => each.to === path) < index)
      throw refusal(
        request,
        `two of its files would both be ${path}`,
        "Leave the directory out, or eject one of the media.",
      );
    if (fileSystem === null)
      throw refusal(
        request,
        `that host has no directory ${directory}`,
        `Create it there: mkdir -p ${quotedForShell(directory)}`,
      );
    if (fileSystem.kind !== "local" && fileSystem.kind !== kind)
      throw refusal(
        request,
        `${directory} is ${NOT_LOCAL[fileSystem.kind]}`,
        `Name a directory: ${elsewhere}`,
      );
    if (!fileSystem.isWritable)
      throw refusal(
        request,
        `that host may not create files in ${directory}`,
        "Mount it for writing. If it is exported with root_squash, give it the mode 1777 on the server.",
      );
    if (exists)
      throw refusal(
        request,
        `${path} exists there, and is not overwritten`,
        `Move that file away, or name another directory: ${elsewhere}`,
      );
    const { device, totalBytes } = fileSystem;
    const reserveBytes = Math.min(RESERVE.mostBytes, RESERVE.part * totalBytes);
    neededBytes.set(device, (neededBytes.get(device) ?? reserveBytes) + usedBytes);
  }
  for (const { path, fileSystem } of places.filter((each) => files.some(({ to }) => to === each.path))) {
    const needed = neededBytes.get(fileSystem?.device ?? "") ?? 0;
    if (fileSystem === null || needed <= fileSystem.freeBytes) continue;
    throw refusal(
      request,
      `it needs ${mibOf(needed)} MiB in ${directoryOf(path)} there, including a reserve, and ${Math.floor(fileSystem.freeBytes / MIB)} MiB are free`,
      `Free some space, or name another directory: ${elsewhere}`,
    );
  }
}
