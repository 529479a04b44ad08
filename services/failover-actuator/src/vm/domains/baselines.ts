import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { type DomainBaseline, DomainBaselineSchema, isSameJson, QuorateError } from "@quorate/contracts";
import type { BaselineFacts } from "@quorate/core-vm";
import { definitionDigest } from "@quorate/host/resources";
import { readStateFile, sweepTemporaries, writeStateFile } from "@quorate/runtime";

export const NO_CATALOG: DomainBaseline["catalog"] = { digests: {}, current: null };

/** The baselines of this host's persistent domains, by UUID. Writes throw QuorateError DISK_FULL. */
export class Baselines {
  readonly #directory: string;
  readonly #all = new Map<string, DomainBaseline>();
  readonly #facts = new Map<string, BaselineFacts>();
  #loaded: Promise<void> | undefined;

  constructor(stateDir: string) {
    this.#directory = join(stateDir, "machines", "domains");
  }

  get all(): ReadonlyMap<string, DomainBaseline> {
    return this.#all;
  }

  get facts(): ReadonlyMap<string, BaselineFacts> {
    return this.#facts;
  }

  /** Nothing else may be used before this has resolved. */
  load(): Promise<void> {
    this.#loaded ??= this.#load();
    return this.#loaded;
  }

  /** Returns an empty baseline for a domain that has none. */
  of({ vm, uuid }: Pick<DomainBaseline, "vm" | "uuid">): DomainBaseline {
    return this.#all.get(uuid) ?? { vm, uuid, xml: null, definition: null, serial: 0, catalog: NO_CATALOG };
  }

  async update(domain: Pick<DomainBaseline, "vm" | "uuid">, change: Partial<DomainBaseline>): Promise<void> {
    const baseline = { ...this.of(domain), ...change };
    if (isSameJson(baseline, this.#all.get(domain.uuid))) return;
    // If this fails, the write fails too and reports the cause.
    await mkdir(this.#directory, { recursive: true, mode: 0o700 }).catch(() => null);
    await writeStateFile(join(this.#directory, `${domain.uuid}.state`), toDisk(baseline));
    this.#set(baseline);
  }

  async delete(uuid: string): Promise<void> {
    await rm(join(this.#directory, `${uuid}.state`), { force: true });
    this.#all.delete(uuid);
    this.#facts.delete(uuid);
  }

  #set(baseline: DomainBaseline): void {
    const { vm, uuid, xml, definition, serial, catalog, isPlain, isToRelease } = baseline;
    const texts = {
      digest: xml === null ? null : definitionDigest(xml),
      hasCatalog: !isSameJson(catalog, NO_CATALOG),
    };
    const flags = { ...(isPlain && { isPlain }), ...(isToRelease && { isToRelease }) };
    this.#all.set(uuid, baseline);
    this.#facts.set(uuid, { vm, uuid, definition, serial, ...texts, ...flags });
  }

  async #load(): Promise<void> {
    const names = await readdir(this.#directory).catch(() => []);
    if (names.length > 0) sweepTemporaries(this.#directory);
    for (const name of names.filter((each) => each.endsWith(".state"))) {
      try {
        const baseline = readStateFile(join(this.#directory, name), DomainBaselineSchema);
        if (baseline !== null) this.#set(fromDisk(baseline));
      } catch (error) {
        // Without its baseline, a definition is kept in a file and replaced.
        if (!(error instanceof QuorateError)) throw error;
      }
      // This process also renews the gates.
      await yieldToEventLoop();
    }
  }
}

/** 1.1.0 starts no domain that has the error defaults. It finds no `definition`, and so writes the domain again. */
function toDisk(baseline: DomainBaseline): DomainBaseline {
  if (baseline.isPlain === true) return baseline;
  return { ...baseline, definition: null, definitionWithDefaults: baseline.definition };
}

/** A domain that 1.1.0 has written lacks them, and is written again too. */
function fromDisk({ definitionWithDefaults = null, ...baseline }: DomainBaseline): DomainBaseline {
  return baseline.isPlain === true ? baseline : { ...baseline, definition: definitionWithDefaults };
}
