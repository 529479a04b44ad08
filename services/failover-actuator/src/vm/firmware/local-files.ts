import {
  comparePlacements,
  type FirmwareClaim,
  type FirmwareContent,
  type FirmwareFile,
  type FirmwareVersion,
  type NodeId,
  type PlacementName,
  QuorateError,
  quotedForShell,
  type Reason,
} from "@quorate/contracts";
import { FIRST_PLACEMENT, samePlacement } from "@quorate/core-vm";
import { type FirmwareDisk, firmwareFileError, type VmFirmware } from "@quorate/host/resources";
import { contentFor, merged, nextVersion } from "./rules.ts";
import type { FirmwareStore } from "./store.ts";

/**
 * Copies between libvirt's files and this host's store. Calls for one VM must not overlap. All methods throw
 * QuorateError.
 */
export class LocalFiles {
  readonly #node: NodeId;
  readonly #disk: FirmwareDisk;
  readonly #store: FirmwareStore;
  readonly #logReason: (reason: Reason) => void;

  constructor(node: NodeId, disk: FirmwareDisk, store: FirmwareStore, logReason: (reason: Reason) => void) {
    this.#logReason = logReason;
    this.#node = node;
    this.#disk = disk;
    this.#store = store;
  }

  /** Stores what the VM has written under this placement. An unreadable file does not prevent storing the other one. */
  async capture(firmware: VmFirmware, placement: PlacementName, role: "running" | "stopped"): Promise<void> {
    const { uuid, vm } = firmware;
    const [claim, stored] = [this.#store.claim(uuid), this.#store.header(uuid)];
    const isClaimed = samePlacement(claim?.placement, placement);
    const { read, problem } = await this.#readAll(firmware.files, role === "running");
    const own = role === "running" ? read : read.filter((file) => !this.#isOfRival(uuid, file));
    // A stopped VM's files count only when they change, or they would override files that were adopted on another host.
    const known: Readonly<FirmwareClaim["files"]> | undefined =
      role === "running" || !isClaimed ? stored?.files : claim?.files;
    const isChanged = own.some((file) => contentFor(file, known)?.digest !== file.digest);
    const continues = isClaimed ? claim?.continues : undefined;
    const version = nextVersion(stored?.version, continues ?? placement, this.#node);
    if (version !== null && own.length > 0 && (isChanged || version.sequence === 0))
      await this.#put(firmware, version, own);
    const files = role === "running" || isClaimed ? firmware.files : own;
    const next = { uuid, vm, placement, continues, files: withDigests(files, own) };
    if (JSON.stringify(next) !== JSON.stringify(claim)) await this.#store.setClaim(next);
    if (problem !== null) throw problem;
  }

  /** Stores a new VM's local files as its newest version, unless they are leftovers of an earlier run under Quorate. */
  async adopt(firmware: VmFirmware): Promise<void> {
    const { uuid, vm } = firmware;
    await this.#disk.stamps(firmware.files);
    const { read, problem } = await this.#readAll(firmware.files, false);
    if (problem !== null) throw problem;
    const [claim, stored] = [this.#store.claim(uuid), this.#store.header(uuid)];
    const isLeftOver = (file: FirmwareContent) =>
      contentFor(file, stored?.files) !== undefined && contentFor(file, claim?.files)?.digest === file.digest;
    const own = read.filter((file) => !this.#isOfRival(uuid, file));
    const changed = own.filter((file) => !isLeftOver(file));
    if (changed.length === 0) return;
    const version = nextVersion(stored?.version, stored?.version.placement ?? FIRST_PLACEMENT, this.#node);
    if (version !== null) await this.#put(firmware, version, changed);
    await this.#store.setClaim({ uuid, vm, placement: null, files: withDigests(own, own) });
  }

  /** Adopts a running VM. Its writes must outrank any state that was stored while it was managed earlier. */
  async adoptRunning({ uuid, vm, files }: VmFirmware, placement: PlacementName): Promise<void> {
    const continues = this.#store.header(uuid)?.version.placement;
    if (continues === undefined || comparePlacements(continues, placement) < 0) return;
    const claim = { uuid, vm, placement, continues, files: withDigests(files, []) };
    await this.#store.setClaim(claim);
  }

  /**
   * Claims the files before an incoming migration, so that the blank files of a failed one are recorded as leftovers.
   */
  async expectArrival({ uuid, vm, files }: VmFirmware): Promise<void> {
    const free = files.filter(({ path }) => this.#store.rivalClaim(uuid, path) === undefined);
    await this.#store.setClaim({ uuid, vm, placement: null, files: withDigests(free, []) });
  }

  /** Records the digests of the claimed files, so that a later `adopt` does not take them for the VM's newest state. */
  async noteLeftovers(claim: FirmwareClaim): Promise<void> {
    const { read } = await this.#readAll(claim.files, false);
    // Another VM may have claimed one of the files during the read.
    if (this.#store.claim(claim.uuid) !== claim) return;
    const next = { uuid: claim.uuid, vm: claim.vm, placement: null, files: withDigests(claim.files, read) };
    if (JSON.stringify(next) !== JSON.stringify(claim)) await this.#store.setClaim(next);
  }

  /** Gives libvirt the stored files before a start. `isActive` returns whether a VM has an instance on this host. */
  async install(
    firmware: VmFirmware,
    placement: PlacementName,
    isActive: (vm: string) => boolean,
  ): Promise<void> {
    const { uuid, vm, files } = firmware;
    await this.#disk.stamps(files);
    await this.#captureEarlierRun(firmware);
    // The stored files would replace newer ones that the disk has not taken.
    const unwritten = this.#store.unwritten(uuid);
    if (unwritten !== null) await this.#store.put(unwritten);
    const { read, problem } = await this.#readAll(files, false);
    const stored = this.#store.read(uuid)?.files;
    // A file that was never stored, such as one that is too large, is left to libvirt.
    if (problem !== null && files.every((file) => contentFor(file, stored) !== undefined)) throw problem;
    for (const file of files) {
      const rival = this.#store.rivalClaim(uuid, file.path);
      if (rival !== undefined && rival.vm !== vm && isActive(rival.vm)) throw sharedFile(vm, rival.vm, file);
    }
    const ofRivals = read.filter((file) => this.#isOfRival(uuid, file));
    // There is no await between the check and this claim, so the second of two simultaneous starts is refused.
    await this.#store.setClaim({ uuid, vm, placement: null, files: withDigests(files, read) });
    for (const file of files) {
      const [wanted, found] = [contentFor(file, stored), contentFor(file, read)];
      if (wanted !== undefined && wanted.digest !== found?.digest)
        await this.#disk.install(file, wanted, uuid);
      else if (wanted === undefined && contentFor(file, ofRivals) !== undefined)
        await this.#disk.setAside(file);
      else continue;
      const why = wanted === undefined ? "another VM has left it" : `it is not the newest state of ${vm}`;
      const message = `${file.path} was renamed to ${file.path}.replaced, because ${why}.`;
      if (found !== undefined) this.#logReason({ code: "VM_FIRMWARE_REPLACED", message, facts: { vm } });
    }
    await this.#store.setClaim({ uuid, vm, placement, files: withDigests(files, stored ?? []) });
  }

  /** After a power cut, a start may come before the first poll has saved the last writes of the previous run. */
  async #captureEarlierRun({ uuid, vm }: VmFirmware): Promise<void> {
    const claim = this.#store.claim(uuid);
    if (claim?.vm !== vm || claim.placement === null) return;
    await this.capture(claim, claim.placement, "stopped").catch((error: unknown) => {
      if (!(error instanceof QuorateError)) throw error;
    });
  }

  async #put({ uuid, vm }: VmFirmware, version: FirmwareVersion, read: readonly FirmwareContent[]) {
    await this.#store.put({ uuid, vm, version, files: merged(this.#store.read(uuid)?.files ?? [], read) });
  }

  /** Whether another VM has left this content here, such as one that had this VM's name before. */
  #isOfRival(uuid: string, { path, digest }: FirmwareContent): boolean {
    const rival = this.#store.rivalClaim(uuid, path);
    return rival?.files.some((file) => file.path === path && file.digest === digest) === true;
  }

  async #readAll(files: readonly FirmwareFile[], mustExist: boolean) {
    const read: FirmwareContent[] = [];
    let problem: QuorateError | null = null;
    for (const file of files) {
      try {
        const content = await this.#disk.read(file);
        if (content !== null) read.push(content);
        else if (mustExist) problem = firmwareFileError(file, "read", "it is missing");
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        problem = error;
      }
    }
    return { read, problem };
  }
}

function withDigests(
  files: readonly FirmwareFile[],
  contents: readonly FirmwareContent[],
): FirmwareClaim["files"] {
  return files.map((file) => {
    const { kind, path, slot } = file;
    return { kind, path, slot, digest: contentFor(file, contents)?.digest ?? null };
  });
}

function sharedFile(vm: string, other: string, { path }: FirmwareFile): QuorateError {
  return new QuorateError(
    "DEFINITION_BROKEN",
    `${vm} would overwrite ${path}, which ${other} uses on this host.`,
    `Give it its own file: edit the output of quorate vm dumpxml ${quotedForShell(vm)}, and define it again.`,
  );
}
