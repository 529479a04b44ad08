import { mkdir, readdir } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import {
  type FirmwareClaim,
  FirmwareClaimSchema,
  type FirmwareContent,
  type FirmwareEntry,
  type FirmwareState,
  FirmwareStateSchema,
  QuorateError,
} from "@quorate/contracts";
import { serialQueue } from "@quorate/contracts/jobs";
import {
  readStateFile,
  removeReservedStateFile,
  reserveStateFile,
  sweepTemporaries,
  writeReservedStateFile,
} from "@quorate/runtime";
import { isNewer } from "./rules.ts";

type Header = FirmwareEntry & { readonly files: readonly Omit<FirmwareContent, "gzip">[] };

const readState = (path: string) => readStateFile(path, FirmwareStateSchema);
const readClaim = (path: string) => readStateFile(path, FirmwareClaimSchema);

/**
 * Stores every VM's firmware state and this host's claims, which record whose state a local libvirt file holds. Only
 * headers are cached; contents stay on disk. Writes throw QuorateError DISK_FULL.
 */
export class FirmwareStore {
  readonly #directory: string;
  readonly #changed: () => void;
  readonly #logFailure: (error: unknown) => void;
  readonly #headers = new Map<string, Header>();
  readonly #claims = new Map<string, FirmwareClaim>();
  readonly #unwritten = new Map<string, FirmwareState>();
  #loaded: Promise<void> | undefined;
  readonly #enqueue = serialQueue();

  constructor(stateDir: string, changed: () => void, logFailure: (error: unknown) => void) {
    this.#directory = join(stateDir, "machines", "firmware");
    this.#changed = changed;
    this.#logFailure = logFailure;
  }

  /** Nothing else may be called before this has resolved. */
  load(): Promise<void> {
    this.#loaded ??= this.#load();
    return this.#loaded;
  }

  get entries(): FirmwareEntry[] {
    return [...this.#headers.values()].map(({ uuid, vm, version }) => ({ uuid, vm, version }));
  }

  header(uuid: string): Header | undefined {
    return this.#headers.get(uuid);
  }

  /** A missing or damaged file is removed from the index, so that it is fetched again. */
  read(uuid: string): FirmwareState | null {
    if (!this.#headers.has(uuid)) return null;
    const state = this.#readFile(`${uuid}.state`, readState);
    if (state === null && this.#headers.delete(uuid)) this.#changed();
    return state;
  }

  /** Stores the state durably, unless this host has that version or a newer one. */
  put(state: FirmwareState): Promise<void> {
    return this.#enqueue(async () => {
      if (!isNewer(state.version, this.#headers.get(state.uuid)?.version)) return;
      this.#unwritten.set(state.uuid, state);
      await this.#write(`${state.uuid}.state`, state);
      this.#unwritten.delete(state.uuid);
      this.#note(state);
    });
  }

  /** Returns the newest state, if the disk has not taken it. */
  unwritten(uuid: string): FirmwareState | null {
    const state = this.#unwritten.get(uuid);
    return state !== undefined && isNewer(state.version, this.#headers.get(uuid)?.version) ? state : null;
  }

  /**
   * Runs `change`, and returns a function that restores the VM's earlier state and claim. That leaves alone what has
   * been stored since.
   */
  async revocably(uuid: string, change: () => Promise<void>): Promise<() => Promise<void>> {
    const before = { state: this.read(uuid), header: this.header(uuid), claim: this.claim(uuid) };
    await change();
    const [header, claim] = [this.header(uuid), this.claim(uuid)];
    return () =>
      this.#enqueue(async () => {
        if (this.header(uuid) !== header || this.claim(uuid) !== claim) return;
        if (header !== before.header) {
          await this.#writeOrRemove(`${uuid}.state`, before.state);
          if (before.state !== null) this.#note(before.state);
          else if (this.#headers.delete(uuid)) this.#changed();
        }
        if (claim === before.claim) return;
        if (before.claim === undefined) this.#claims.delete(uuid);
        else this.#claims.set(uuid, before.claim);
        await this.#writeOrRemove(`${uuid}.claim`, before.claim ?? null);
      });
  }

  claim(uuid: string): FirmwareClaim | undefined {
    return this.#claims.get(uuid);
  }

  /** The claim of another VM to this file. */
  rivalClaim(uuid: string, path: string): FirmwareClaim | undefined {
    return this.#claims
      .values()
      .find((each) => each.uuid !== uuid && each.files.some((file) => file.path === path));
  }

  /** Takes effect in memory at once, and removes the files from the claims of other VMs. */
  setClaim(claim: FirmwareClaim): Promise<void> {
    const changed = [claim];
    for (const { path } of claim.files) {
      const rival = this.rivalClaim(claim.uuid, path);
      if (rival !== undefined)
        changed.unshift({ ...rival, files: rival.files.filter((file) => file.path !== path) });
    }
    for (const each of changed) this.#claims.set(each.uuid, each);
    return this.#enqueue(async () => {
      for (const each of changed) await this.#write(`${each.uuid}.claim`, each);
    });
  }

  async #load(): Promise<void> {
    const names = await readdir(this.#directory).catch(() => []);
    if (names.length > 0) sweepTemporaries(this.#directory);
    for (const name of names) {
      const state = name.endsWith(".state") ? this.#readFile(name, readState) : null;
      const claim = name.endsWith(".claim") ? this.#readFile(name, readClaim) : null;
      if (state !== null) this.#note(state);
      if (claim !== null) this.#claims.set(claim.uuid, claim);
      // This process also renews the gates, so it yields to the event loop after each file.
      await yieldToEventLoop();
    }
    // A start on a full disk rewrites these, and 1.1.0 has left them without a reserve.
    for (const uuid of this.#claims.keys())
      for (const kind of ["state", "claim"]) await reserveStateFile(join(this.#directory, `${uuid}.${kind}`));
  }

  #note({ files, ...entry }: FirmwareState): void {
    this.#headers.set(entry.uuid, { ...entry, files: files.map(({ gzip: _content, ...file }) => file) });
    this.#changed();
  }

  #readFile<Content>(name: string, read: (path: string) => Content | null): Content | null {
    try {
      return read(join(this.#directory, name));
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      // The original message is dropped because it could quote the file's content.
      this.#logFailure(new QuorateError(error.code, `${name} is damaged.`, "It is replaced automatically."));
      return null;
    }
  }

  async #write(name: string, content: unknown): Promise<void> {
    // If this fails, the write fails too and reports the cause.
    await mkdir(this.#directory, { recursive: true, mode: 0o700 }).catch(() => null);
    await writeReservedStateFile(join(this.#directory, name), content);
  }

  #writeOrRemove(name: string, content: FirmwareState | FirmwareClaim | null): Promise<void> {
    return content === null
      ? removeReservedStateFile(join(this.#directory, name))
      : this.#write(name, content);
  }
}
