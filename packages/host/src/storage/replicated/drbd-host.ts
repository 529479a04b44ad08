/** This host's DRBD resources. The core's `ReplicationStep` documents each operation. */
import { type ChildProcess, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync } from "node:fs";
import { readdir, readFile } from "node:fs/promises";
import { hostname } from "node:os";
import { join } from "node:path";
import type { DiskCopy, Replication } from "@quorate/contracts";
import { vmUser } from "../../definition/vm-number.ts";
import type { HostContext } from "../../tools/host-context.ts";
import { runTool, runToolOrThrow, toolCommand, toolEnvironment, toolFailed } from "../../tools/run-tool.ts";
import { DIE_WITH_PARENT } from "../../tools/setpriv.ts";
import { DRBD_SCRIPT } from "./drbd.embedded.ts";
import { DEVICE_DIRECTORY } from "./replicated.ts";
import {
  firstMinorOf,
  RESOURCE_PREFIX,
  type ResourceSettings,
  resourceFile,
  secretOfPair,
} from "./resource-file.ts";
import { parseResourceStates, type ResourceState } from "./resource-states.ts";

export const RUN_DIRECTORY = "/run/quorate-drbd";
/** Attaching reads the bitmap, and creating reserves the space of a whole disk. */
const STEP_TIMEOUT_MS = 120_000;
const INSPECT_TIMEOUT_MS = 20_000;
const WATCH_AGAIN_MS = 1000;

const DOWN: ResourceState = {
  ...{ isPrimary: false, isSuspended: false, disk: "diskless" },
  ...{
    connection: "standalone",
    peer: null,
    isPeerOutdated: false,
    resync: null,
    hasFailedFlush: false,
    hasDifferences: false,
  },
};

export type LinkSettings = Pick<ResourceSettings, "tokenMs" | "resyncMibPerS" | "ownAddress" | "peerAddress">;

/** The steps that need nothing but the replication's id. */
type PlainStep =
  | "clear-stamp"
  | "mark-suspect"
  | "invalidate"
  | "invalidate-peer"
  | "disconnect"
  | "prepare-shutdown"
  | "resume"
  | "promote"
  | "down";

export class DrbdHost {
  readonly #host: HostContext;
  readonly #states: string;
  readonly #owner = randomUUID();
  readonly #onChange: () => void;
  #takeOver: Promise<void> | undefined;
  #watcher: ChildProcess | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  /** `onChange` is called when the state of a resource may have changed. */
  constructor(host: HostContext, stateDirectory: string, onChange: () => void) {
    this.#host = host;
    this.#states = join(stateDirectory, "replication");
    this.#onChange = onChange;
  }

  get hasHadCopies(): boolean {
    return existsSync(this.#states);
  }

  /** It starts no process on a host that has never had a copy. */
  async inspect() {
    if (!this.hasHadCopies) return [];
    await this.#ownResources();
    const ids = (await readdir(this.#states)).filter((name) => /^[\da-f]{8}$/.test(name));
    const isLoaded = ids.length > 0 && existsSync("/sys/module/drbd");
    if (isLoaded) this.#watch();
    const options = { timeoutMs: INSPECT_TIMEOUT_MS, outputLimitBytes: 2 ** 24 };
    const command = ["drbdsetup", "events2", "--now", "--statistics", "all"];
    const text = isLoaded ? await runToolOrThrow(this.#host, command, options) : "";
    // The stamps are read last, because a resync removes its stamp before it changes the disk's state.
    const copies = (await Promise.all(ids.map((id) => this.#readCopy(id)))).filter((copy) => copy !== null);
    const volumes = new Map(copies.map((copy) => [copy.replication, copy.volumes]));
    const states = parseResourceStates(text, (id) => volumes.get(id) ?? 0);
    return copies.map(({ volumes: _count, isResuming, ...copy }) => {
      const state = states.get(copy.replication);
      const { isSuspended, hasFailedFlush } = state ?? DOWN;
      return {
        ...{ ...copy, ...(state ?? DOWN), isUp: state !== undefined },
        // The step is repeated until it has reached every volume.
        isSuspended: isSuspended || (isResuming && state !== undefined),
        isSuspect: copy.isSuspect || hasFailedFlush,
      };
    });
  }

  create(record: Replication, { id, paths, stage, hasOwnFiles }: DiskCopy): Promise<void> {
    const volumes = record.disks.flatMap(({ sizeBytes }, volume) => [paths[volume] ?? "", sizeBytes]);
    const own = hasOwnFiles ? "own" : "kept";
    const values = [id, record.vmNumber, record.epoch, stage, own, firstMinorOf(record), ...volumes];
    return this.#step("create", record.id, values);
  }

  attach(record: Replication, { paths }: DiskCopy, link: LinkSettings): Promise<void> {
    return this.#step("attach", record.id, paths, this.#resourceFile(record, link));
  }

  connect(record: Replication, discards: boolean, link: LinkSettings): Promise<void> {
    const options = discards ? ["--discard-my-data"] : [];
    return this.#step("connect", record.id, [record.epoch, ...options], this.#resourceFile(record, link));
  }

  /** Changes the secret of a copy that is connected or connecting, without a disconnect. */
  loadSecret(record: Replication): Promise<void> {
    return this.#step("load-secret", record.id, [], `${secretOfPair(record)}\n`);
  }

  encryptionOf(id: string): { isMarked: boolean; hasConnected: boolean } {
    const has = (name: string) => existsSync(join(this.#states, id, name));
    return { isMarked: has("encrypted"), hasConnected: has("connected") };
  }

  markEncrypted(id: string, isMarked: boolean): Promise<void> {
    return this.#step("mark-encrypted", id, [isMarked ? "yes" : "no"]);
  }

  setStamp(id: string, isPeerCurrent: boolean): Promise<void> {
    return this.#step("set-stamp", id, [isPeerCurrent ? "yes" : "no"]);
  }

  markAlone(id: string, epoch: number): Promise<void> {
    return this.#step("mark-alone", id, [epoch]);
  }

  demote(id: string, vmNumber: number): Promise<void> {
    return this.#step("demote", id, [vmUser(vmNumber)]);
  }

  allowTwoPrimaries(id: string, isAllowed: boolean): Promise<void> {
    return this.#step("two-primaries", id, [isAllowed ? "yes" : "no"]);
  }

  remove(id: string, deletesData: boolean): Promise<void> {
    return this.#step("remove", id, [deletesData ? "data" : "metadata"]);
  }

  /** The limit holds for each volume. */
  limitResync(id: string, kibPerS: number): Promise<void> {
    return this.#step("limit-resync", id, [kibPerS]);
  }

  /** Extends the file and the metadata of one volume. DRBD does not use the new space yet. */
  extend(id: string, volume: number, sizeBytes: number): Promise<void> {
    return this.#step("extend", id, [volume, sizeBytes]);
  }

  /** Grows a primary's device, after both copies have been extended. The new space of two files is equal anyway. */
  resize(id: string, volume: number, sizeBytes: number, needsResync: boolean): Promise<void> {
    return this.#step("resize", id, [volume, sizeBytes, ...(needsResync ? [] : ["--assume-clean"])]);
  }

  run(step: PlainStep, id: string): Promise<void> {
    return this.#step(step, id, []);
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#watcher?.kill("SIGKILL");
  }

  #resourceFile(record: Replication, link: LinkSettings): string {
    const [run, state] = [join(RUN_DIRECTORY, record.id), join(this.#states, record.id)];
    return resourceFile(record, { ...link, hostname: hostname(), run, state });
  }

  /** Returns null if the copy has just been removed. */
  async #readCopy(replication: string) {
    const [state, run] = [join(this.#states, replication), join(RUN_DIRECTORY, replication)];
    const [names, identity, epoch, stamp, savedStamp] = await Promise.all([
      readdir(state).catch(nullIfMissing),
      readFile(join(state, "copy"), "utf8").catch(nullIfMissing),
      readFile(join(state, "epoch"), "utf8").catch(nullIfMissing),
      readFile(join(run, "stamp"), "utf8").catch(nullIfMissing),
      readFile(join(state, "stamp"), "utf8").catch(nullIfMissing),
    ]);
    if (names === null || identity === null || epoch === null) return null;
    const [copy = "", vmNumber] = identity.trim().split(" ");
    return {
      ...{ replication, copy, vmNumber: Number(vmNumber), epoch: Number(epoch) },
      stamp: stamp?.trim() ?? null,
      savedStamp: savedStamp?.trim() ?? null,
      isAlone: names.includes("alone"),
      isSuspect: names.some((name) => name.endsWith(".suspect")),
      isResuming: existsSync(join(run, "resuming")),
      allowsTwoPrimaries: existsSync(join(run, "two-primaries")),
      volumes: names.filter((name) => name.endsWith(".meta")).length,
    };
  }

  /** Waits for the steps of an earlier process, and makes those fail that have not begun. */
  #ownResources(): Promise<void> {
    if (this.#takeOver === undefined)
      for (const directory of [RUN_DIRECTORY, this.#states])
        mkdirSync(directory, { recursive: true, mode: 0o700 });
    this.#takeOver ??= this.#script("take-over", "", []).catch((error: unknown) => {
      this.#takeOver = undefined;
      throw error;
    });
    return this.#takeOver;
  }

  async #step(step: string, id: string, values: readonly (string | number)[], input = ""): Promise<void> {
    await this.#ownResources();
    await this.#script(step, id, values, input);
  }

  async #script(step: string, id: string, values: readonly (string | number)[], input = ""): Promise<void> {
    const common = [RUN_DIRECTORY, this.#states, DEVICE_DIRECTORY, this.#owner, step, id];
    const command = ["sh", "-euc", DRBD_SCRIPT, "drbd", ...common, ...values.map(String)];
    const options = { input, timeoutMs: STEP_TIMEOUT_MS, ownGroup: true, isLowPriority: true } as const;
    const { exitCode, errorOutput } = await runTool(this.#host, command, options);
    // drbdadm repeats a failed command, which may have the secret.
    const message = errorOutput.replace(/^Command '.*$/gm, "");
    if (exitCode !== 0) throw toolFailed(`the DRBD step "${step}"`, message);
  }

  #watch(): void {
    if (this.#watcher !== undefined || this.#isClosed) return;
    const command = [...DIE_WITH_PARENT, "drbdsetup", "events2", "all"];
    const [file, rest] = toolCommand(this.#host, command);
    const child = spawn(file, rest, { stdio: ["ignore", "pipe", "ignore"], env: toolEnvironment() });
    this.#watcher = child;
    // It begins with the present state of each resource, so no change before its start is missed.
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      if (text.includes(RESOURCE_PREFIX)) this.#onChange();
    });
    // A failure to start ends in "close" too, and the inspection then reports what is missing.
    child.on("error", () => undefined);
    child.on("close", () => {
      this.#watcher = undefined;
      if (!this.#isClosed) this.#timer = setTimeout(this.#onChange, WATCH_AGAIN_MS);
    });
  }
}

function nullIfMissing(error: unknown): null {
  if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
  throw error;
}
