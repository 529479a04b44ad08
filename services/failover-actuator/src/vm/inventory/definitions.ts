import { posix } from "node:path";
import { type NodeId, QuorateError, runningDefinition, type VmRecord } from "@quorate/contracts";
import { isGivenUp } from "@quorate/core-vm";
import {
  completeDefinition,
  type GatedVm,
  isHostLocalDisk,
  type VmDefinition,
  vmNumber,
  readDefinition,
  type StorageEndpoint,
  type StorageNetwork,
  applyStorageConfig,
  dependsOnStorageConfig,
  type StorageConfig,
  uuidOf,
} from "@quorate/host";
import { definitionDigest } from "@quorate/host/resources";
import type { RecordStore } from "./record-store.ts";

/**
 * Fetches a definition from a node or, if `node` is null, from the replicated stores. Returns null if it is
 * unavailable.
 */
export type AskForDefinition = (digest: string, node: NodeId | null) => Promise<string | null>;

export interface KnownDefinition {
  readonly digest: string;
  readonly xml: string;
  readonly parsed: VmDefinition;
}

/**
 * The definition of a running VM that was changed in a way that the gates do not support. No VM can be started from it.
 */
export interface UnreadableDefinition {
  readonly digest: string;
  readonly xml: string;
  readonly parsed: null;
  readonly problem: QuorateError;
  /** It is kept, because every poll of libvirt asks for it, and the XML may be unreadable for its size. */
  readonly uuid: string | null;
}

/** A definition that is on disk for a command which may still be refused. */
export interface StagedDefinition extends KnownDefinition {
  /** Must be called once. A definition that no command has used is deleted, unless it was stored before. */
  settle(isUsed: boolean): void;
}

/** Looks up VM definitions by digest: in memory, then on this host's disk, then on other hosts. */
export class Definitions {
  readonly #store: RecordStore;
  readonly #ask: AskForDefinition;
  readonly #known = new Map<string, KnownDefinition>();
  readonly #unreadable = new Map<string, UnreadableDefinition>();
  /** For each staged definition, the number of pending commands, and whether it is retained if they are all refused. */
  readonly #staged = new Map<string, { commands: number; stays: boolean }>();
  #sharedMounts: readonly string[] = [];
  #config: StorageConfig = {};
  /** The digests of the definitions that are known to agree with the configuration. */
  readonly #configured = new Set<string>();

  constructor(store: RecordStore, ask: AskForDefinition) {
    this.#store = store;
    this.#ask = ask;
  }

  /**
   * `sharedMounts` are the directories that every host has. Only definitions that mention an added or removed mount are
   * parsed again: a thousand definitions take a second, during which no lease is renewed.
   */
  configure(config: StorageConfig): void {
    const { sharedMounts = [] } = config;
    if (JSON.stringify(config) !== JSON.stringify(this.#config)) this.#configured.clear();
    this.#config = config;
    const [before, after] = [new Set(this.#sharedMounts), new Set(sharedMounts)];
    const changed = [...before.symmetricDifference(after)].map((mount) => `${posix.basename(mount)}/`);
    this.#sharedMounts = sharedMounts;
    if (changed.length === 0) return;
    // Only the last path component is matched, since a path has many spellings. A name that XML may escape matches
    // everything.
    const isNamed = (xml: string) => changed.some((name) => /[&<>"']/.test(name) || xml.includes(name));
    for (const { digest, xml } of [...this.#known.values()]) if (isNamed(xml)) this.#remember(digest, xml);
  }

  get sharedMounts(): readonly string[] {
    return this.#sharedMounts;
  }

  /** Returns the definition if it is in memory, without any I/O. */
  peek(digest: string): KnownDefinition | undefined {
    return this.#known.get(digest);
  }

  /** Does not wait for a definition that is not in memory, but fetches it for a later call. */
  uuidOf(digest: string, askFirst: readonly NodeId[]): string | null {
    if (!this.#known.has(digest)) void this.find(digest, askFirst).catch(() => null);
    return this.#known.get(digest)?.parsed.uuid ?? this.#unreadable.get(digest)?.uuid ?? null;
  }

  /**
   * Throws QuorateError DEFINITION_MISSING if no reachable node has the definition, or DEFINITION_BROKEN if it cannot
   * be parsed. `askFirst` lists the nodes that probably have it.
   */
  async get(digest: string, askFirst: readonly NodeId[]): Promise<KnownDefinition> {
    const found = await this.find(digest, askFirst);
    if (found.parsed === null) throw found.problem;
    return found;
  }

  /** Like `get`, but returns an unreadable definition instead of throwing. */
  async find(digest: string, askFirst: readonly NodeId[]): Promise<KnownDefinition | UnreadableDefinition> {
    const known = this.#known.get(digest) ?? this.#unreadable.get(digest);
    if (known !== undefined) return known;
    const xml = (await this.#store.readDefinition(digest)) ?? (await this.#fetch(digest, askFirst));
    try {
      return this.#remember(digest, xml);
    } catch (error) {
      return this.#noteUnreadable(digest, xml, error);
    }
  }

  /** Returns only the text, without parsing or storing it, or null if no reachable node has it. */
  async text(digest: string, askFirst: readonly NodeId[]): Promise<string | null> {
    const own = this.#known.get(digest)?.xml ?? (await this.#store.readDefinition(digest));
    if (own !== null) return own;
    for (const node of [null, ...askFirst]) {
      const xml = await this.#ask(digest, node);
      if (xml !== null && definitionDigest(xml) === digest) return xml;
    }
    return null;
  }

  get storageConfig(): StorageConfig {
    return this.#config;
  }

  /** Returns the XML with the current storage settings. Throws QuorateError DEFINITION_BROKEN. */
  withConfig(xml: string): string {
    return applyStorageConfig(xml, this.#config);
  }

  /** Whether the definition is known, without parsing, to agree with the storage settings. */
  isConfigured({ digest, xml }: KnownDefinition): boolean {
    return this.#configured.has(digest) || !dependsOnStorageConfig(xml);
  }

  /** Returns the XML with the current storage settings, for the VM's next start, or null if it has them. */
  reconfigured({ digest, xml }: KnownDefinition): string | null {
    const updated = this.withConfig(xml);
    if (updated !== xml) return updated;
    this.#configured.add(digest);
    return null;
  }

  /** Parses a definition with this host's shared mounts. Throws QuorateError DEFINITION_BROKEN. */
  read(xml: string, name: string): VmDefinition {
    return readDefinition(xml, name, this.#sharedMounts);
  }

  /**
   * Stores the changed definition of a running VM, even if it is unreadable. No VM is started from an unreadable one.
   */
  async addLive(xml: string): Promise<KnownDefinition | UnreadableDefinition> {
    try {
      return await this.add(await completeDefinition(xml, "the running VM", () => Promise.resolve("")));
    } catch (error) {
      if (!isBroken(error)) throw error;
      return this.#noteUnreadable(await this.#store.writeDefinition(xml), xml, error);
    }
  }

  /** Stores a new definition durably. Throws QuorateError DEFINITION_BROKEN or DISK_FULL. */
  async add(xml: string, parsed = this.read(xml, "the definition")): Promise<KnownDefinition> {
    return this.#keep({ digest: await this.#store.writeDefinition(xml), xml, parsed });
  }

  /** Like `add`, but revocable, for a command that may still be refused. */
  async stage(xml: string, parsed: VmDefinition): Promise<StagedDefinition> {
    const digest = definitionDigest(xml);
    const entry = this.#staged.getOrInsertComputed(digest, () => ({
      commands: 0,
      stays: this.#store.hasDefinition(digest),
    }));
    entry.commands += 1;
    const settle = (isUsed: boolean): void => {
      entry.stays ||= isUsed;
      entry.commands -= 1;
      if (entry.commands > 0) return;
      this.#staged.delete(digest);
      if (entry.stays) return;
      this.#known.delete(digest);
      this.#store.removeDefinition(digest);
    };
    try {
      return { ...(await this.add(xml, parsed)), settle };
    } catch (error) {
      settle(false);
      throw error;
    }
  }

  #remember(digest: string, xml: string): KnownDefinition {
    return this.#keep({ digest, xml, parsed: this.read(xml, `definition ${digest.slice(0, 12)}`) });
  }

  #noteUnreadable(digest: string, xml: string, problem: unknown): UnreadableDefinition {
    if (!isBroken(problem)) throw problem;
    const found = { digest, xml, parsed: null, problem, uuid: uuidOf(xml) };
    this.#unreadable.set(digest, found);
    return found;
  }

  #keep(known: KnownDefinition): KnownDefinition {
    this.#known.set(known.digest, known);
    return known;
  }

  async #fetch(digest: string, askFirst: readonly NodeId[]): Promise<string> {
    for (const node of [null, ...askFirst]) {
      const xml = await this.#ask(digest, node);
      if (xml === null) continue;
      // The digest verifies the text, so the sender need not be trusted.
      if ((await this.#store.writeDefinition(xml)) === digest) return xml;
    }
    throw new QuorateError(
      "DEFINITION_MISSING",
      `None of the reachable nodes has the definition ${digest.slice(0, 12)}.`,
      "Bring back a node that has it, or define the VM again: quorate vm define FILE.",
    );
  }
}

function isBroken(error: unknown): error is QuorateError {
  return error instanceof QuorateError && error.code === "DEFINITION_BROKEN";
}

/**
 * Adds a record's running definition and its next definition to the ruleset. If one is missing or unreadable, only the
 * other is added, because a running VM must not lose its gates for that.
 * Confinement follows the running definition, because an existing process may have connections outside the new one's
 * networks.
 */
export async function addRecordToRuleset(
  record: VmRecord,
  ruleset: {
    addVm(vm: string, parsed: VmDefinition): void;
    setRunningDefinition(definition: KnownDefinition): void;
  },
  find: (digest: string) => Promise<KnownDefinition | UnreadableDefinition>,
): Promise<void> {
  const { vm, definition } = record;
  let problem: unknown;
  let isHeld = false;
  for (const digest of new Set([runningDefinition(record), definition])) {
    try {
      const found = await find(digest);
      if (found.parsed === null) throw found.problem;
      ruleset.addVm(vm, found.parsed);
      if (!isHeld) ruleset.setRunningDefinition(found);
      isHeld = true;
    } catch (error) {
      problem = error;
    }
  }
  if (!isHeld) throw problem;
}

/**
 * The records whose VMs are gated from startup. VMs that may be running come first, so they win if two have the same
 * number.
 */
export function recordsToGate(records: readonly VmRecord[]): VmRecord[] {
  const managed = records.filter((record) => !isGivenUp(record));
  return [
    ...managed.filter(({ released }) => released === null),
    ...managed.filter(({ released }) => released !== null),
  ];
}

export function gatedVm(vm: string, { uuid, nics }: VmDefinition): GatedVm {
  return { vm, number: vmNumber(uuid), nicCount: nics.filter(({ gated }) => gated).length };
}

/**
 * The fields of a record that tell the master whether the VM can be relocated: its kind of storage, gating,
 * snapshot and networks.
 */
export function relocatabilityOf({ disks, nics, obstacles }: VmDefinition) {
  const hostNetworks = new Set(
    nics.flatMap(({ network, source, isPerHost }) => (isPerHost ? (network ?? source) : [])),
  );
  return {
    storage: disks.some(isHostLocalDisk) ? ("local" as const) : ("shared" as const),
    gated: obstacles.length === 0,
    // Records are merged by spreading, so the key is always there. JSON omits it unless it is true.
    fencedByStorage: isFencedByStorage(disks) || undefined,
    snapshot: disks.find(({ snapshotOf }) => snapshotOf !== undefined)?.source ?? null,
    hostNetworks: hostNetworks.size === 0 ? undefined : [...hostNetworks],
  };
}

function isFencedByStorage(disks: VmDefinition["disks"]): boolean {
  return disks.some(({ images }) => images.some(({ storage }) => storage?.fencing === "storage"));
}

/** The fields of a record that are derived from its definition. */
export function settingsOfDefinition({ digest, parsed }: KnownDefinition) {
  const { memoryMib, vcpus } = parsed;
  return {
    definition: digest,
    memoryMib,
    vcpus,
    ...relocatabilityOf(parsed),
    storages: storagesOf(parsed),
  };
}

export function endpointsOf({ disks }: VmDefinition): StorageEndpoint[] {
  return disks.flatMap(({ endpoints }) => endpoints);
}

/** The storage networks to which the VM's process is confined. */
export function networksOf({ disks }: VmDefinition): StorageNetwork[] {
  return disks.flatMap(({ images }) => images.flatMap(({ networks = [] }) => networks));
}

/** The sorted names of the storages that a VM's disks need. */
export function storagesOf(parsed: VmDefinition): string[] {
  const names = parsed.disks.flatMap(({ endpoints, kind, source, storage, images }) => [
    ...endpoints.map(({ address, port }) => `${address}:${port}`),
    ...(kind === "network" || storage !== undefined ? [] : [source]),
    ...images.flatMap((image) => (image.kind === "network" ? [] : (image.storage?.name ?? []))),
  ]);
  return [...new Set(names)].sort();
}
