import { existsSync, mkdirSync, rmSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createHash } from "node:crypto";
import { join } from "node:path";
import {
  ArmedWatchdogFileSchema,
  type PlacementName,
  QuorateError,
  type VmInventory,
  VmInventoryFileSchema,
  VmLifeFileSchema,
  type VmRecord,
  type WatchdogConfig,
} from "@quorate/contracts";
import { comparePlacements, FIRST_PLACEMENT } from "@quorate/core-failover";
import {
  type Logger,
  readStateFile,
  takeStateFile,
  writeFileDurably,
  writeStateFile,
} from "@quorate/runtime";
import { isForgottenWithBlanks } from "./blank-names.ts";

const DIGEST = /^[0-9a-f]{64}$/;

/** Names a definition by its content. */
export function definitionDigest(xml: string): string {
  return createHash("sha256").update(xml).digest("hex");
}

/** This host's inventory on its disk: one file of records, replaced as a whole, and the definitions by digest. */
export class RecordStore {
  readonly #directory: string;
  readonly #definitions: string;

  constructor(stateDir: string) {
    this.#directory = join(stateDir, "machines");
    this.#definitions = join(this.#directory, "definitions");
    mkdirSync(this.#definitions, { recursive: true, mode: 0o700 });
  }

  /**
   * Begins a life: a number higher than that of every earlier one. Nothing is done under it before it is `written`, which
   * throws QuorateError DISK_FULL. A lost file is made up for by the clock, as for a heartbeat's incarnation.
   */
  beginLife(logger: Logger): {
    readonly incarnation: number;
    readonly firmwareUnsavedUntil: PlacementName;
    readonly written: Promise<void>;
  } {
    const path = join(this.#directory, "life.state");
    const { state, refused } = takeStateFile(path, VmLifeFileSchema);
    if (refused !== null) logger.error({ code: refused.code, hint: refused.hint }, refused.message);
    const incarnation = Math.max((state?.incarnation ?? 0) + 1, Math.floor(Date.now() / 1000));
    const firmwareUnsavedUntil =
      state?.firmwareUnsavedUntil ??
      this.peekRecords(logger)
        .map(({ placement }) => placement)
        .sort(comparePlacements)
        .at(-1) ??
      FIRST_PLACEMENT;
    const life = { incarnation, firmwareUnsavedUntil };
    return { ...life, written: writeStateFile(path, life) };
  }

  /** A file that cannot be trusted counts as none (`lost`): what runs here is then a copy that nobody ordered. */
  readRecords(logger: Logger): { inventory: VmInventory; lost: boolean } {
    const { state, refused } = takeStateFile(join(this.#directory, "records.state"), VmInventoryFileSchema);
    if (refused !== null) logger.error({ code: refused.code, hint: refused.hint }, refused.message);
    const { records = [], forgotten = [], marks } = state ?? {};
    return {
      inventory: { records: [...records, ...forgotten], ...(marks && { marks }) },
      lost: refused !== null,
    };
  }

  /** The same for who only looks: nothing is moved, for the owner may be writing. */
  peekRecords(logger: Logger): VmRecord[] {
    try {
      return readStateFile(join(this.#directory, "records.state"), VmInventoryFileSchema)?.records ?? [];
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      logger.warn({ code: error.code, hint: error.hint }, error.message);
      return [];
    }
  }

  /** Durable when it resolves. Throws QuorateError DISK_FULL. */
  async writeRecords({ records, marks }: VmInventory): Promise<void> {
    const forgotten = records.filter(isForgottenWithBlanks);
    await writeStateFile(join(this.#directory, "records.state"), {
      records: records.filter((record) => !isForgottenWithBlanks(record)),
      ...(marks && { marks }),
      ...(forgotten.length === 0 ? {} : { forgotten }),
    });
  }

  /** The watchdog that was armed last and not taken down, by this life or an earlier one; null: none, or nobody knows. */
  readArmedWatchdog(logger: Logger): WatchdogConfig | null {
    const { state, refused } = takeStateFile(
      join(this.#directory, "watchdog.state"),
      ArmedWatchdogFileSchema,
    );
    if (refused !== null) logger.error({ code: refused.code, hint: refused.hint }, refused.message);
    return state?.watchdog ?? null;
  }

  /** Durable when it resolves. Throws QuorateError DISK_FULL. */
  async writeArmedWatchdog(watchdog: WatchdogConfig | null): Promise<void> {
    await writeStateFile(join(this.#directory, "watchdog.state"), { watchdog });
  }

  /** The definition of that digest; null when it is not here, or not whole any more. */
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

  /** Keeps a definition, durably; answers with its digest. Throws QuorateError DISK_FULL. */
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

  /** Synchronous, so that it cannot overtake a later write of the same definition. */
  removeDefinition(digest: string): void {
    rmSync(this.#pathOf(digest), { force: true });
  }

  #pathOf(digest: string): string {
    return join(this.#definitions, `${digest}.xml`);
  }
}
