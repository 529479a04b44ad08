/**
 * Stands in for DRBD in the tests of the requests around it. It knows no faults: the core's
 * tests have a model of those, and packages/lab runs the same code on the real one.
 */
import { createHash } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { type DiskCopy, QuorateError, type Replication, type Span } from "@quorate/contracts";
import type { Drbd } from "@quorate/host";
import { MemoryIpsec } from "./memory-ipsec.ts";

export const DISK_BYTES = 2 * 1024 ** 2;

const STEPS: Record<string, object> = {
  "clear-stamp": { stamp: null },
  promote: { isPrimary: true },
  down: { isUp: false, wantsPeer: false },
};

export class MemoryDrbd {
  readonly disk = Buffer.alloc(DISK_BYTES);
  /** The overwritten blocks, by their paths. */
  readonly saved = new Map<string, Buffer>();
  /** The devices whose leaked clusters were freed. */
  readonly freed: string[] = [];
  readonly ipsec = new MemoryIpsec();
  isUnreadable = false;
  isFull = false;
  secret = "";
  /** How often a request has found the copies disconnected. */
  refusals = 0;
  peer: MemoryDrbd | undefined;
  #identity: { replication: string; copy: string; vmNumber: number; epoch: number } | undefined;
  #state = {
    isUp: false,
    isPrimary: false,
    isWhole: false,
    isAlone: false,
    wantsPeer: false,
    stamp: null as string | null,
  };
  #isEncrypted = false;
  #staleState: object | undefined;
  #onChange = () => {};

  driver(stateDirectory: string, onChange: () => void): Drbd {
    this.#onChange = onChange;
    const read = ({ offset, bytes }: Span) => {
      if (this.isUnreadable) throw new QuorateError("TOOL_FAILED", "Input/output error", "See: dmesg");
      return Buffer.from(this.disk.subarray(offset, offset + bytes));
    };
    const data: Drbd["data"] = {
      volumes: async () => [{ volume: 0, offset: 0, bytes: DISK_BYTES }],
      checksums: async (_id, spans) =>
        spans.map((span) => createHash("md5").update(read(span)).digest("hex")),
      read: async (_id, spans) => spans.map(read),
      settle: async () => {
        if (this.isConnected) return;
        this.refusals += 1;
        throw new QuorateError("TOOL_FAILED", "They are not connected.", "Wait.");
      },
      owner: async () => "",
      overwrite: async (_id, _owner, directory, spans) => {
        if (this.#state.wantsPeer) throw new Error("a copy is overwritten while it may connect");
        for (const span of spans) {
          this.saved.set(join(directory, span.name), read(span));
          span.data.copy(this.disk, span.offset);
        }
      },
    };
    const resources = {
      inspect: async () =>
        this.#identity === undefined ? [] : [{ ...this.#identity, ...(this.#staleState ?? this.#seen()) }],
      create: async ({ id, vmNumber, epoch }: Replication, { id: copy, stage }: DiskCopy) => {
        mkdirSync(join(stateDirectory, "replication", id), { recursive: true });
        this.#identity = { replication: id, copy, vmNumber, epoch };
        this.#change({ isWhole: stage === "source", isAlone: stage === "source" });
      },
      attach: async () => this.#change({ isUp: true }),
      connect: async ({ secret }: Replication) => {
        this.secret = secret;
        this.#change({ wantsPeer: true, isAlone: false });
      },
      loadSecret: async ({ secret }: Replication) => {
        this.secret = secret;
      },
      run: async (step: string) => this.#change(STEPS[step] ?? { wantsPeer: false }),
      setStamp: async () => this.#change({ stamp: "stamp" }),
      markAlone: async () => this.#change({ isAlone: true }),
      remove: async () => {
        this.#identity = undefined;
        this.#onChange();
      },
      extend: async () => {
        if (this.isFull) throw new QuorateError("TOOL_FAILED", "No space left on device.", "Free some.");
      },
      hasHadCopies: true,
      encryptionOf: () => ({ isMarked: this.#isEncrypted, hasConnected: this.secret !== "" }),
      markEncrypted: async (_id: string, isMarked: boolean) => {
        this.#isEncrypted = isMarked;
      },
      close() {},
    };
    const probe = { listen: async () => {}, passes: async () => true, close() {} };
    const ipsec = this.ipsec.driver;
    const survey = {
      lacks: async () => [],
      isDirectory: async () => true,
      freeBytesIn: async () => 1024 ** 4,
      roomOf: async () => ({ isDevice: false, sizeBytes: DISK_BYTES, freeBytes: 1024 ** 4 }),
      sizeOf: async (_disk: unknown, guestBytes = DISK_BYTES) => guestBytes,
    };
    const freeLeakedClusters = async (device: string) => this.freed.push(device) > 0;
    const domain = () => ({ disk: async () => ({ format: "qcow2", sizeBytes: DISK_BYTES }) });
    return {
      ...survey,
      data,
      resources,
      ipsec,
      probe,
      freeLeakedClusters,
      domain,
    } as unknown as Drbd;
  }

  /** Inspections show the present state, whatever happens, until the returned function is called. */
  delayInspections(): () => void {
    this.#staleState = this.#seen();
    return () => {
      this.#staleState = undefined;
      this.#onChange();
    };
  }

  get isConnected(): boolean {
    return this.#state.wantsPeer && this.peer !== undefined && this.peer.#state.wantsPeer;
  }

  #seen() {
    const { isUp, isPrimary, isWhole, isAlone, wantsPeer, stamp } = this.#state;
    return {
      ...{ isUp, isAlone, stamp, isPrimary, isSuspended: false, isPeerOutdated: false, resync: null },
      disk: isUp ? (isWhole ? "up-to-date" : "inconsistent") : "diskless",
      connection: this.isConnected ? "connected" : wantsPeer ? "connecting" : "standalone",
      peer: this.isConnected
        ? { isPrimary: this.peer !== undefined && this.peer.#state.isPrimary, disk: "up-to-date" }
        : null,
      savedStamp: null,
      ...{ allowsTwoPrimaries: false, hasFailedFlush: false, isSuspect: false, hasDifferences: false },
    };
  }

  #change(change: object): void {
    Object.assign(this.#state, change);
    for (const each of [this, this.peer ?? this]) {
      if (this.isConnected) each.#state.isWhole = true;
      each.#onChange();
    }
  }
}
