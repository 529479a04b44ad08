/** This host's part in a move with disks, apart from the migration itself (ADR 117). */
import {
  type DiskMove,
  type DiskArrival,
  type MovedFiles,
  type NodeId,
  type PlacementName,
  QuorateError,
  quotedForShell,
  type SourceFiles,
  type VmId,
  type VmRecord,
  refuseInDoubt,
} from "@quorate/contracts";
import { awaitsDisks } from "@quorate/core-vm";
import { type Hypervisor, snapshotObstacle, vmNumber, vmUser } from "@quorate/host";
import {
  hasSavedState,
  type MoveSource,
  type MoveTarget,
  nfsMarksOf,
  withMovedFiles,
} from "@quorate/host/resources";
import type { Bus, BusSubscription } from "@quorate/runtime";
import type { Definitions } from "../inventory/definitions.ts";
import type { VmStorage } from "../storage/vm-storage.ts";
import type { FileCopies } from "./file-copies.ts";
import { type ImageUsersDeps, otherUseOf } from "./image-users.ts";

const SERVICE = "failover-actuator";

interface DiskMovesOptions extends ImageUsersDeps {
  readonly bus: Bus;
  readonly source: MoveSource;
  readonly target: MoveTarget;
  readonly hypervisor: ImageUsersDeps["hypervisor"] & Pick<Hypervisor, "snapshots">;
  readonly definitions: Pick<Definitions, "get" | "add" | "sharedMounts">;
  readonly storage: Pick<VmStorage, "recognise">;
  readonly copies: Pick<FileCopies, "serve" | "expect" | "forget">;
  /** Returns the record of a stopped VM with the doubts that a start would have. */
  withDiskDoubts(record: VmRecord): Promise<VmRecord>;
  /** The names of the snapshots that the cluster keeps for libvirt's tools. */
  storedSnapshots(uuid: string): Promise<string[]>;
}

export class DiskMoves {
  readonly #options: DiskMovesOptions;

  constructor(options: DiskMovesOptions) {
    this.#options = options;
  }

  serve(): BusSubscription[] {
    const { bus, target, definitions, storage, copies } = this.#options;
    return [
      bus.serve(SERVICE, "machine-source-files", ({ vm }) => this.#survey(vm)),
      bus.serve(SERVICE, "machine-target-places", async ({ paths }) => ({
        places: await Promise.all(
          paths.map(({ path, mediumBytes }) => target.place(path, mediumBytes, definitions.sharedMounts)),
        ),
      })),
      bus.serve(SERVICE, "machine-target-exports", async (asked) => {
        const { xml, warnings } = await storage.recognise(asked.xml, { areImagesNew: true });
        return { marks: nfsMarksOf(xml), warnings };
      }),
      ...copies.serve(),
    ];
  }

  /** The move may have waited for its turn since it was planned. Throws QuorateError if the files are others now. */
  async checkDeparture(vm: VmId, planned: MovedFiles): Promise<void> {
    const { files } = await this.#survey(vm, planned.media);
    const [obstacle] = files.obstacles;
    if (obstacle !== undefined)
      throw new QuorateError("MIGRATION_REFUSED", `${obstacle.why}.`, obstacle.hint);
    const keyOf = ({ images, media }: Omit<SourceFiles, "obstacles">) =>
      JSON.stringify([
        images.map(({ target, from, fileId, sizeBytes }) => [target, from, fileId, sizeBytes]),
        media.map(({ target, from, sha256 }) => [target, from, sha256]),
      ]);
    if (keyOf(files) !== keyOf(planned))
      throw new QuorateError("MIGRATION_REFUSED", "its disks or media were changed meanwhile.", "Try again.");
  }

  /** The hold keeps Quorate and libvirt from the images, but no other program. Throws QuorateError if one has written. */
  async whileUnchanged(vm: VmId, planned: MovedFiles, copy: () => Promise<unknown>): Promise<void> {
    const stamp = () => this.#options.source.stampOf(planned.images.map(({ from }) => from));
    const before = await stamp();
    await this.checkDeparture(vm, planned);
    await copy();
    if ((await stamp()) !== before)
      throw new QuorateError(
        "MIGRATION_REFUSED",
        "another program has written to its disks meanwhile.",
        "Try again.",
      );
  }

  /**
   * Stores the definition with which this host will claim the VM, and creates the files that it names. Returns the
   * definition for which the storage is to be prepared.
   */
  async prepareArrival(vm: VmId, from: NodeId, placement: PlacementName, move: DiskMove): Promise<string> {
    const { target, definitions, copies } = this.#options;
    const { xml } = await definitions.get(move.definition.from, [from]);
    const moved = withMovedFiles(xml, move);
    const { digest, parsed } = await definitions.add(moved);
    if (digest !== move.definition.to)
      throw new QuorateError(
        "MIGRATION_REFUSED",
        "The hosts run different versions.",
        "Finish the upgrade. See: quorate status -v",
      );
    const user = vmUser(vmNumber(parsed.uuid));
    await target.create(placement, move, user);
    copies.expect(vm, { placement, move, xml: moved, user });
    // The copied media do not exist yet, and an NFS client that had looked for them would remember that.
    return withMovedFiles(xml, { ...move, media: move.media.filter(({ isCopied }) => !isCopied) });
  }

  async settle(arrival: DiskArrival): Promise<void> {
    await this.#options.copies.forget(arrival.vm);
    await this.#options.target.settle(arrival);
  }

  async admit(
    vm: VmId,
    placement: PlacementName,
    to: { address: string; port: number; user: number },
  ): Promise<void> {
    if (!awaitsDisks(this.#options.host(), vm, placement))
      throw new QuorateError(
        "MIGRATION_REFUSED",
        `The target has no files for the disks of ${vm}.`,
        "Try again.",
      );
    await this.#options.target.restrictPort(placement, to);
  }

  /** Somebody may have given an image to another domain since the move. Throws QuorateError as long as that has it. */
  async deleteImages(vm: VmId, { images, isStopped }: Pick<DiskMove, "images" | "isStopped">): Promise<void> {
    const shared = await otherUseOf(this.#options, {
      images,
      isStopped: isStopped === true,
      isOwn: ({ name, isActive }) => name === vm && !isActive,
    });
    if (shared !== null)
      throw new QuorateError(
        "UNSAFE",
        `${vm} has moved away with its disks, but ${shared.why}.`,
        shared.hint,
      );
    await this.#options.source.deleteImages(images);
  }

  async #survey(vm: VmId, known?: SourceFiles["media"]): Promise<{ files: SourceFiles; definition: string }> {
    const running = await this.#running(vm);
    const files = await this.filesOf(running, known);
    if (running.live === null)
      files.obstacles.push(...(await this.#obstaclesOfStopped(running.record, running.uuid)));
    return { files, definition: running.digest };
  }

  /** The files that a move would carry, and what is in its way. The domain need not be managed. */
  async filesOf(
    running: Parameters<MoveSource["survey"]>[0],
    known?: SourceFiles["media"],
  ): Promise<SourceFiles> {
    const { vm } = running;
    const files = await this.#options.source.survey(running, known);
    const start = `Start the VM first (quorate vm start ${quotedForShell(vm)}). `;
    for (const obstacle of running.live === null ? files.obstacles : [])
      if (obstacle.worksWhileStopped !== true) obstacle.hint = start + obstacle.hint;
    const snapshots = await this.#options.hypervisor.snapshots(vm);
    // The remedy for internal snapshots comes first, because this one would hide them from libvirt.
    if (snapshots.length > 0) files.obstacles.push(snapshotObstacle(vm, snapshots));
    const shared = await otherUseOf(this.#options, {
      images: files.images,
      isStopped: running.live === null,
      isOwn: ({ name }) => name === vm,
    });
    if (shared !== null) files.obstacles.push({ ...shared, why: `${shared.why}, which a move would delete` });
    return files;
  }

  /** Throws QuorateError if an overlay may have newer data, because the move would delete its backing file. */
  async #obstaclesOfStopped(record: VmRecord, uuid: string): Promise<SourceFiles["obstacles"]> {
    const { vm } = record;
    refuseInDoubt(await this.#options.withDiskDoubts(record));
    const hint = `Resume it on its host, and move it while it runs: virsh start ${quotedForShell(vm)}`;
    if (await hasSavedState(vm))
      return [{ why: "libvirt has saved its memory, which a move would lose", hint }];
    const snapshots = await this.#options.storedSnapshots(uuid);
    const why = `it has snapshots (${snapshots.join(", ")}), which a move would lose`;
    return snapshots.length === 0 ? [] : [{ ...snapshotObstacle(vm, snapshots), why }];
  }

  async #running(vm: VmId) {
    const { hypervisor, definitions, node } = this.#options;
    const record = this.#options.host().vms[vm]?.record;
    const hasGuest = record?.released === null && record.started?.hold === undefined;
    const [live] = hasGuest ? await hypervisor.live([vm]) : [];
    if (record == null || (hasGuest && live === undefined))
      throw new QuorateError(
        "MIGRATION_REFUSED",
        `${vm} does not run on node ${node}.`,
        `See: quorate vm show ${quotedForShell(vm)}`,
      );
    const { xml, digest, parsed } = await definitions.get(record.definition, []);
    const { sharedMounts } = definitions;
    return { vm, record, uuid: parsed.uuid, live: live?.xml ?? null, definition: xml, digest, sharedMounts };
  }
}
