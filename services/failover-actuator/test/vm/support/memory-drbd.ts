/**
 * Stands in for DRBD in the tests of the requests around it, for a VM that does not run. It knows no faults: the core's
 * tests have a model of those, and packages/lab runs the same code on the real one.
 */
import { createHash } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { type DiskCopy, QuorateError, type Replication, type Span } from "@quorate/contracts";
import type { Drbd } from "@quorate/host";

export const DISK_BYTES = 2 * 1024 ** 2;

export class MemoryDrbd {
  readonly disk = Buffer.alloc(DISK_BYTES);
  /** The overwritten blocks, by their paths. */
  readonly saved = new Map<string, Buffer>();
  isUnreadable = false;
  peer: MemoryDrbd | undefined;
  #identity: { replication: string; copy: string; vmNumber: number; epoch: number } | undefined;
  #state = { isUp: false, isWhole: false, isAlone: false, wantsPeer: false, stamp: null as string | null };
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
        if (!this.#isConnected) throw new QuorateError("TOOL_FAILED", "They are not connected.", "Wait.");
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
      inspect: async () => (this.#identity === undefined ? [] : [{ ...this.#identity, ...this.#seen() }]),
      create: async ({ id, vmNumber, epoch }: Replication, { id: copy, stage }: DiskCopy) => {
        mkdirSync(join(stateDirectory, "replication", id), { recursive: true });
        this.#identity = { replication: id, copy, vmNumber, epoch };
        this.#change({ isWhole: stage === "source", isAlone: stage === "source" });
      },
      attach: async () => this.#change({ isUp: true }),
      connect: async () => this.#change({ wantsPeer: true, isAlone: false }),
      run: async (step: string) =>
        this.#change(step === "set-stamp" ? { stamp: "stamp" } : { wantsPeer: false }),
      close() {},
    };
    const survey = {
      lacks: async () => [],
      isDirectory: async () => true,
      freeBytesIn: async () => 1024 ** 4,
      sizeOf: async () => DISK_BYTES,
    };
    return { ...survey, data, resources } as unknown as Drbd;
  }

  get #isConnected(): boolean {
    return this.#state.wantsPeer && this.peer !== undefined && this.peer.#state.wantsPeer;
  }

  #seen() {
    const { isUp, isWhole, isAlone, wantsPeer, stamp } = this.#state;
    return {
      ...{ isUp, isAlone, stamp, isPrimary: false, isSuspended: false, isPeerOutdated: false, resync: null },
      disk: isUp ? (isWhole ? "up-to-date" : "inconsistent") : "diskless",
      connection: this.#isConnected ? "connected" : wantsPeer ? "connecting" : "standalone",
      peer: this.#isConnected ? { isPrimary: false, disk: "up-to-date" } : null,
      ...{ allowsTwoPrimaries: false, hasFailedFlush: false, isSuspect: false, hasDifferences: false },
    };
  }

  #change(change: object): void {
    Object.assign(this.#state, change);
    for (const each of [this, this.peer ?? this]) {
      if (this.#isConnected) each.#state.isWhole = true;
      each.#onChange();
    }
  }
}
