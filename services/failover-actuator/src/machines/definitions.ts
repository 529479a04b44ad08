import { posix } from "node:path";
import { type NodeId, QuorateError, type VmRecord } from "@quorate/contracts";
import { isGivenUp } from "@quorate/core-failover";
import {
  completeDefinition,
  type GatedVm,
  isOfThisHost,
  type VmDefinition,
  vmNumber,
  readDefinition,
  type StorageEndpoint,
  type StorageNetwork,
  withStorageNetworks,
} from "@quorate/host";
import { definitionDigest, type RecordStore } from "./record-store.ts";

/** Asks somebody else for a definition; null when he has none, or cannot be reached. */
export type AskForDefinition = (digest: string, node: NodeId | null) => Promise<string | null>;

export interface KnownDefinition {
  readonly digest: string;
  readonly xml: string;
  readonly meaning: VmDefinition;
}

/** What a running machine was led to and nothing can be started from: libvirt can do more than the gates hold. */
export interface UnreadableDefinition {
  readonly digest: string;
  readonly xml: string;
  readonly meaning: null;
  readonly problem: QuorateError;
}

/** A definition that is on disk for a command which may still be refused. */
export interface StagedDefinition extends KnownDefinition {
  /** Call it once. A definition that no command has used is deleted again, unless it was there before. */
  settle(isUsed: boolean): void;
}

/** The machines' definitions by digest: on this host's disk, else from whoever has them. */
export class Definitions {
  readonly #store: RecordStore;
  readonly #ask: AskForDefinition;
  readonly #known = new Map<string, KnownDefinition>();
  readonly #unreadable = new Map<string, UnreadableDefinition>();
  /** How many commands wait with each staged definition, and whether it stays when they are all refused. */
  readonly #staged = new Map<string, { commands: number; stays: boolean }>();
  #sharedMounts: readonly string[] = [];
  #networks: readonly StorageNetwork[] = [];
  /** Definitions that have what is configured. */
  readonly #fit = new Set<string>();

  readonly #allConfine: () => boolean;

  /** `allConfine` is false while a host of an earlier version is heard. */
  constructor(store: RecordStore, ask: AskForDefinition, allConfine = () => true) {
    this.#allConfine = allConfine;
    this.#store = store;
    this.#ask = ask;
  }

  /**
   * What lies below these folders is on every host. Only what names a folder that was not there before, or is not any
   * more, is read anew: a thousand definitions take a second, in which no lease is kept.
   */
  configure(sharedMounts: readonly string[], networks: readonly StorageNetwork[] = []): void {
    if (JSON.stringify(networks) !== JSON.stringify(this.#networks)) this.#fit.clear();
    this.#networks = networks;
    const [before, after] = [new Set(this.#sharedMounts), new Set(sharedMounts)];
    const changed = [...before.symmetricDifference(after)].map((mount) => `${posix.basename(mount)}/`);
    this.#sharedMounts = sharedMounts;
    if (changed.length === 0) return;
    // By the last part alone, since a path can be spelt in many ways; in XML some characters can, too.
    const isNamed = (xml: string) => changed.some((name) => /[&<>"']/.test(name) || xml.includes(name));
    for (const { digest, xml } of [...this.#known.values()]) if (isNamed(xml)) this.#remember(digest, xml);
  }

  get sharedMounts(): readonly string[] {
    return this.#sharedMounts;
  }

  /** What is known already, without waiting. */
  peek(digest: string): KnownDefinition | undefined {
    return this.#known.get(digest);
  }

  /**
   * Throws QuorateError DEFINITION_MISSING when nobody who can be reached has it, DEFINITION_BROKEN when it cannot be
   * read. `askFirst`: nodes that probably have it.
   */
  async get(digest: string, askFirst: readonly NodeId[]): Promise<KnownDefinition> {
    const found = await this.find(digest, askFirst);
    if (found.meaning === null) throw found.problem;
    return found;
  }

  /** As `get`, whether it can be read or not. */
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

  /** The text alone, which is neither parsed nor stored here. Null: nobody who can be reached has it. */
  async text(digest: string, askFirst: readonly NodeId[]): Promise<string | null> {
    const own = this.#known.get(digest)?.xml ?? (await this.#store.readDefinition(digest));
    if (own !== null) return own;
    for (const node of [null, ...askFirst]) {
      const xml = await this.#ask(digest, node);
      if (xml !== null && definitionDigest(xml) === digest) return xml;
    }
    return null;
  }

  /** With the networks of its storage, as they are configured now. Throws QuorateError DEFINITION_BROKEN. */
  fit(xml: string): string {
    return withStorageNetworks(xml, this.#networks);
  }

  /** Whether a known one has them already, as far as it can be told without reading it. */
  isFit({ digest, xml }: KnownDefinition): boolean {
    return this.#fit.has(digest) || !/\brbd\b/.test(xml);
  }

  /** A known one with them, to start the machine by the next time; null: it has them. */
  refit({ digest, xml }: KnownDefinition): string | null {
    const fitted = this.fit(xml);
    if (fitted !== xml) return fitted;
    this.#fit.add(digest);
    return null;
  }

  /** What such a definition means here. Throws QuorateError DEFINITION_BROKEN. */
  read(xml: string, name: string): VmDefinition {
    return readDefinition(xml, name, this.#sharedMounts);
  }

  /** As `completeDefinition`, in a form that every host can start. */
  complete(xml: string, fileName: string, uuidOf: (name: string) => Promise<string>): Promise<string> {
    return completeDefinition(xml, fileName, uuidOf, !this.#allConfine());
  }

  /** Takes in what a running machine was led to, readable or not; from one that is not, nothing is started. */
  async follow(xml: string): Promise<KnownDefinition | UnreadableDefinition> {
    try {
      return await this.add(await this.complete(xml, "the running VM", () => Promise.resolve("")));
    } catch (error) {
      if (!isBroken(error)) throw error;
      return this.#noteUnreadable(await this.#store.writeDefinition(xml), xml, error);
    }
  }

  /** Takes a new one in, durably. Throws QuorateError DEFINITION_BROKEN or DISK_FULL. */
  async add(xml: string, meaning = this.read(xml, "the definition")): Promise<KnownDefinition> {
    return this.#keep({ digest: await this.#store.writeDefinition(xml), xml, meaning });
  }

  /** As `add`, for a command that may still be refused. */
  async stage(xml: string, meaning: VmDefinition): Promise<StagedDefinition> {
    const digest = definitionDigest(xml);
    const entry = this.#staged.get(digest) ?? { commands: 0, stays: this.#store.hasDefinition(digest) };
    this.#staged.set(digest, entry);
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
      return { ...(await this.add(xml, meaning)), settle };
    } catch (error) {
      settle(false);
      throw error;
    }
  }

  #remember(digest: string, xml: string): KnownDefinition {
    return this.#keep({ digest, xml, meaning: this.read(xml, `definition ${digest.slice(0, 12)}`) });
  }

  #noteUnreadable(digest: string, xml: string, problem: unknown): UnreadableDefinition {
    if (!isBroken(problem)) throw problem;
    const found = { digest, xml, meaning: null, problem };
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
      // Whoever sent it, its digest vouches for it.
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
 * Has the gate hold what was started by this record, and what would be started next. Where one of the two is missing or
 * cannot be read, the other is held alone: a running VM must not lose its gates for it. To its networks a process is kept from its start:
 * one that runs already may have connections elsewhere.
 */
export async function holdRecord(
  { vm, definition, started }: VmRecord,
  holder: {
    hold(vm: string, meaning: VmDefinition): void;
    runsBy(definition: KnownDefinition): void;
  },
  find: (digest: string) => Promise<KnownDefinition | UnreadableDefinition>,
): Promise<void> {
  let problem: unknown;
  let isHeld = false;
  for (const digest of new Set([started?.definition ?? definition, definition])) {
    try {
      const found = await find(digest);
      if (found.meaning === null) throw found.problem;
      holder.hold(vm, found.meaning);
      if (!isHeld) holder.runsBy(found);
      isHeld = true;
    } catch (error) {
      problem = error;
    }
  }
  if (!isHeld) throw problem;
}

/** The records whose VMs the gate holds from the start. Those that may run come first, so they keep a number that two have. */
export function recordsToHold(records: readonly VmRecord[]): VmRecord[] {
  const managed = records.filter((record) => !isGivenUp(record));
  return [
    ...managed.filter(({ released }) => released === null),
    ...managed.filter(({ released }) => released !== null),
  ];
}

export function gatedVm(vm: string, { uuid, nics }: VmDefinition): GatedVm {
  return { vm, number: vmNumber(uuid), nicCount: nics.filter(({ gated }) => gated).length };
}

/** What a machine's record says of its disks and of what holds it, for whoever has to place it. */
export function relocatabilityOf({ disks, obstacles }: VmDefinition) {
  return {
    storage: disks.some(isOfThisHost) ? ("local" as const) : ("shared" as const),
    gated: obstacles.length === 0,
    snapshot: disks.find(({ snapshotOf }) => snapshotOf !== undefined)?.source ?? null,
  };
}

/** The fields of a record that follow from its definition. */
export function settingsOfDefinition({ digest, meaning }: KnownDefinition) {
  const { memoryMib, vcpus } = meaning;
  return {
    definition: digest,
    memoryMib,
    vcpus,
    ...relocatabilityOf(meaning),
    storages: storagesOf(meaning),
  };
}

export function endpointsOf({ disks }: VmDefinition): StorageEndpoint[] {
  return disks.flatMap(({ endpoints }) => endpoints);
}

/** Those that its process is kept to. */
export function networksOf({ disks }: VmDefinition): StorageNetwork[] {
  return disks.flatMap(({ images }) => images.flatMap(({ networks = [] }) => networks));
}

/** The storages that a machine's disks need, by name, sorted. */
export function storagesOf(meaning: VmDefinition): string[] {
  const names = meaning.disks.flatMap(({ endpoints, kind, source }) => [
    ...endpoints.map(({ address, port }) => `${address}:${port}`),
    ...(kind === "network" ? [] : [source]),
  ]);
  return [...new Set(names)].sort();
}
