/** Finds out whether the files and logical volumes of VMs exist. libvirt has no event for the deletion of a volume. */
import type { DiskDoubt, VmRecord } from "@quorate/contracts";
import { doubtsAbout } from "../definition/disk-doubts.ts";
import { keepSnapshots } from "../definition/running-disks.ts";
import { fileStampOf } from "../hypervisor/status-files.ts";
import { FileProbe } from "../offers/system-facts.ts";
import { type FilesOfOthers, newerImages } from "../storage/newer-images.ts";
import { listPhysicalVolumes, listVolumes } from "../storage/san/lvm.ts";
import type { HostContext } from "../tools/host-context.ts";
import { inHostMounts } from "../tools/host-mounts.ts";
import { runTool } from "../tools/run-tool.ts";
import { droppedFiles } from "./external-snapshots.ts";

export interface DiskPlace {
  readonly path: string;
  /** The device mapper's UUID of a logical volume on a SAN, whose path exists only while it is active. */
  readonly volume?: string | undefined;
}

/** LVM writes here after each change by this host. */
const LVM_BACKUPS = "/etc/lvm/backup";
/** A listing reads every LUN, so another host's changes are looked for only this often. */
const LIST_EVERY_MS = 60_000;
/** Such a UUID begins with `LVM-` and that of the volume group. */
const GROUP_LENGTH = 36;
const LISTING_LIMIT_MS = 10_000;
/** Succeeds if only the first of the files exists. It lists their directories, because NFS answers a stat from its cache. */
const ONLY_FIRST_SCRIPT = String.raw`for my $index (0 .. $#ARGV) {
  my ($directory, $name) = $ARGV[$index] =~ m{^(.*/)(.*)}s or exit 1;
  opendir(my $listing, $directory) or exit 1;
  my @names = readdir $listing or exit 1;
  exit 1 if (grep { $_ eq $name } @names) xor $index == 0;
}`;

export class DiskPresence {
  readonly #context: HostContext;
  readonly #files: FileProbe;
  /** By VM. */
  readonly #dropped = new Map<string, string[]>();
  #listed: { stamp: string; volumes: ReadonlySet<string> | null } = { stamp: "", volumes: null };

  constructor(context: HostContext) {
    this.#context = context;
    this.#files = new FileProbe(inHostMounts(context));
  }

  /** The result lacks the paths for which it is not known. */
  async check(places: readonly DiskPlace[]): Promise<Map<string, boolean>> {
    const found = await this.#files.check(
      places.flatMap(({ path, volume }) => (volume === undefined ? path : [])),
    );
    const wanted = places.flatMap(({ path, volume }) => (volume === undefined ? [] : { path, volume }));
    if (wanted.length === 0) return found;
    const stamp = [await fileStampOf(LVM_BACKUPS), Math.floor(performance.now() / LIST_EVERY_MS)].join();
    if (stamp !== this.#listed.stamp) this.#listed = { stamp, volumes: await this.#list().catch(() => null) };
    const { volumes } = this.#listed;
    for (const { path, volume } of wanted)
      if (volumes?.has(volume.slice(0, GROUP_LENGTH)) === true) found.set(path, volumes.has(volume));
    return found;
  }

  /**
   * Returns the top images of `before` that are certainly deleted, and for which `xml` has a file that exists. Only the
   * VM's host can tell. Throws QuorateError if a file server does not answer.
   */
  async deletedOverlays(xml: string, before: string): Promise<string[]> {
    const deleted: string[] = [];
    for (const { top, dropped } of droppedFiles(xml, before)) {
      const known = [...this.#dropped.values()].flat();
      const doubtful = dropped.filter((path) => !known.includes(path));
      // Only a file beside them shows that their directory is mounted.
      const isDeleted = top === null ? doubtful.length === 0 : await this.#existsAlone(top, doubtful);
      if (isDeleted) deleted.push(...dropped.slice(0, 1));
    }
    return deleted;
  }

  async #existsAlone(file: string, others: readonly string[]): Promise<boolean> {
    const command = ["perl", "-e", ONLY_FIRST_SCRIPT, "--", file, ...others];
    const { exitCode } = await runTool(inHostMounts(this.#context), command, { timeoutMs: LISTING_LIMIT_MS });
    return exitCode === 0;
  }

  /**
   * Takes the definitions around a merge or a revert. Its overlays count as deleted until the VM runs again: on NFS libvirt
   * deletes them as the VM's user, who may not be allowed to, and a revert to an internal snapshot leaves them.
   */
  noteDropped(vm: string, before: string, after: string): void {
    const files = droppedFiles(after, before).flatMap(({ dropped }) => dropped);
    this.#dropped.getOrInsert(vm, []).push(...files);
  }

  forgetDropped(vm: string): void {
    this.#dropped.delete(vm);
  }

  /** Like `keepSnapshots`, except for the overlays that libvirt has merged and deleted. */
  async keepExistingSnapshots(xml: string, before: string): Promise<string | null> {
    if (keepSnapshots(xml, before) === null) return null;
    return keepSnapshots(xml, before, await this.deletedOverlays(xml, before));
  }

  /**
   * Lists the disks that the VM must not be started with, until its administrator has chosen their images. `prepared` is what
   * libvirt would start for the definition `xml`. Throws QuorateError if a file server does not answer.
   */
  async doubtsBeforeStart(
    { diskDoubts, mayBeStale, chosenImages = [], overlayDirectories }: VmRecord,
    xml: string,
    prepared: string,
    filesOfOthers: FilesOfOthers,
  ): Promise<DiskDoubt[]> {
    const found =
      mayBeStale === true
        ? await newerImages(this.#context, prepared, overlayDirectories, filesOfOthers)
        : [];
    const noted = doubtsAbout(xml, diskDoubts?.disks ?? []).filter(({ target }) =>
      found.every((each) => each.target !== target),
    );
    return [...noted, ...found].filter(({ stored }) => !chosenImages.includes(stored));
  }

  /** Lists the groups too, because a group that this host cannot reach says nothing about its volumes. */
  async #list(): Promise<Set<string>> {
    const groups = async () =>
      new Set(
        (await listPhysicalVolumes(this.#context)).map(
          ({ groupUuid }) => `LVM-${groupUuid.replaceAll("-", "")}`,
        ),
      );
    const [before, volumes, after] = [await groups(), await listVolumes(this.#context), await groups()];
    return new Set([...before.intersection(after), ...volumes.map(({ mapperUuid }) => mapperUuid)]);
  }
}
