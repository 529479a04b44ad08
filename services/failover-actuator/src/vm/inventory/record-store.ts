import { existsSync, mkdirSync, rmSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import {
  ArmedWatchdogFileSchema,
  comparePlacements,
  type PlacementName,
  QuorateError,
  VmIncarnationFileSchema,
  type VmInventory,
  VmInventoryFileSchema,
  type VmRecord,
  type WatchdogConfig,
} from "@quorate/contracts";
import { FIRST_PLACEMENT } from "@quorate/core-vm";
import {
  type Logger,
  readStateFile,
  loadStateFile,
  reserveStateFile,
  writeFileDurably,
  writeReservedStateFile,
} from "@quorate/runtime";
import { definitionDigest } from "@quorate/host/resources";

const DIGEST = /^[0-9a-f]{64}$/;

/** Stores this host's VMs on disk: one file of records, which is replaced as a whole, and the definitions by digest. */
export class RecordStore {
  readonly #directory: string;
  readonly #definitions: string;

  constructor(stateDir: string) {
    this.#directory = join(stateDir, "machines");
    this.#definitions = join(this.#directory, "definitions");
    mkdirSync(this.#definitions, { recursive: true, mode: 0o700 });
  }

  /**
   * Starts an incarnation with a higher number than any earlier one. The number must not be used before `written`
   * resolves, which may throw QuorateError DISK_FULL. If the file is lost, the wall clock supplies the number, as it
   * does for heartbeats.
   */
  beginIncarnation(logger: Logger): {
    readonly incarnation: number;
    readonly firmwareUnsavedUntil: PlacementName;
    readonly verifyingSince: number;
    readonly written: Promise<void>;
  } {
    const path = join(this.#directory, "life.state");
    const { state, refused } = loadStateFile(path, VmIncarnationFileSchema);
    if (refused !== null) logger.error({ code: refused.code, hint: refused.hint }, refused.message);
    const incarnation = Math.max((state?.incarnation ?? 0) + 1, Math.floor(Date.now() / 1000));
    const firmwareUnsavedUntil =
      state?.firmwareUnsavedUntil ??
      this.peekRecords(logger)
        .map(({ placement }) => placement)
        .sort(comparePlacements)
        .at(-1) ??
      FIRST_PLACEMENT;
    const verifyingSince = state?.verifyingSince ?? incarnation;
    const incarnationState = { incarnation, firmwareUnsavedUntil, verifyingSince };
    return {
      ...incarnationState,
      // 1.1.0 has left the records without a reserve, and they may not change before the disk is full.
      written: reserveStateFile(join(this.#directory, "records.state")).then(() =>
        writeReservedStateFile(path, { ...incarnationState, permitsStarts: true }),
      ),
    };
  }

  /** A damaged file counts as empty and sets `lost`. Any instance that runs here then has no placement. */
  readRecords(logger: Logger): { inventory: VmInventory; lost: boolean } {
    const { state, refused } = loadStateFile(join(this.#directory, "records.state"), VmInventoryFileSchema);
    if (refused !== null) logger.error({ code: refused.code, hint: refused.hint }, refused.message);
    return { inventory: state ?? { records: [] }, lost: refused !== null };
  }

  /** Reads the records without setting a damaged file aside, because the running service may be writing it. */
  peekRecords(logger: Logger): VmRecord[] {
    try {
      return readStateFile(join(this.#directory, "records.state"), VmInventoryFileSchema)?.records ?? [];
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      logger.warn({ code: error.code, hint: error.hint }, error.message);
      return [];
    }
  }

  /** The write is durable when it resolves. Throws QuorateError DISK_FULL. */
  async writeRecords({ records, arrivals, diskArrivals, coversWatchdog }: VmInventory): Promise<void> {
    await writeReservedStateFile(join(this.#directory, "records.state"), {
      records,
      ...(arrivals && { arrivals }),
      ...(diskArrivals && { diskArrivals }),
      ...(coversWatchdog === true && { coversWatchdog }),
    });
  }

  /**
   * Returns the watchdog that this or an earlier incarnation left armed, or null if there is none or the file is
   * damaged.
   */
  readArmedWatchdog(logger: Logger): WatchdogConfig | null {
    const { state, refused } = loadStateFile(
      join(this.#directory, "watchdog.state"),
      ArmedWatchdogFileSchema,
    );
    if (refused !== null) logger.error({ code: refused.code, hint: refused.hint }, refused.message);
    return state?.watchdog ?? null;
  }

  /** The write is durable when it resolves. Throws QuorateError DISK_FULL. */
  async writeArmedWatchdog(watchdog: WatchdogConfig | null): Promise<void> {
    await writeReservedStateFile(join(this.#directory, "watchdog.state"), { watchdog });
  }

  /** Returns the definition with this digest, or null if it is missing or damaged. */
  async readDefinition(digest: string): Promise<string | null> {
    if (!DIGEST.test(digest)) return null;
    try {
      const xml = await readFile(this.#pathOf(digest), "utf8");
      return definitionDigest(xml) === digest ? xml : null;
    } catch (error) {
      // A file that cannot be read is fetched from another host, like one that is missing.
      if (["ENOENT", "EIO", "EISDIR", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? ""))
        return null;
      throw error;
    }
  }

  /** Stores a definition durably and returns its digest. Throws QuorateError DISK_FULL. */
  async writeDefinition(xml: string): Promise<string> {
    const digest = definitionDigest(xml);
    if ((await this.readDefinition(digest)) === null) {
      await writeFileDurably(this.#pathOf(digest), xml, { mode: 0o600 });
    }
    return digest;
  }

  hasDefinition(digest: string): boolean {
    return existsSync(this.#pathOf(digest));
  }

  /** This is synchronous, so that it cannot delete the result of a later write of the same definition. */
  removeDefinition(digest: string): void {
    rmSync(this.#pathOf(digest), { force: true });
  }

  #pathOf(digest: string): string {
    return join(this.#definitions, `${digest}.xml`);
  }
}
