/** A managed VM that writes numbered blocks (block-writer.ts) to one kind of storage, as seen from outside. */
import { gunzipSync } from "node:zlib";
import { poll } from "../processes.ts";
import {
  assembleWriter,
  type Block,
  checkWrites,
  parseAcknowledgement,
  RUN_BYTES,
  type WriteVerdict,
} from "./block-writer.ts";
import { bedError } from "./cluster.ts";
import { type EmulatedHost, LIMIT_MS } from "./emulated-host.ts";
import type { StorageBed } from "./storage-bed.ts";
import type { BedStorage } from "./storage-kinds.ts";

/** A block that the guest reported as written, with the host that it ran on and the time at which the report arrived. */
export type Acknowledgement = Block & { host: EmulatedHost; atMs: number };

export class WriterVm {
  readonly name: string;
  readonly storage: BedStorage;
  readonly acknowledged: Acknowledgement[] = [];
  readonly #bed: StorageBed;

  constructor(bed: StorageBed, storage: BedStorage) {
    this.#bed = bed;
    this.storage = storage;
    this.name = `on-${storage.name}`;
  }

  /** Puts the guest on its empty disk, and defines the VM on `owner`. Returns what the command printed. */
  async define(owner: EmulatedHost): Promise<string> {
    const { path, offset } = this.storage.onServer;
    const copy = `dd of=${path} seek=${offset} oflag=seek_bytes conv=notrunc,fsync status=none`;
    await this.#bed.server.run(copy, { input: await assembleWriter() });
    for (const host of this.#bed.hosts) this.listen(host);
    const file = `/root/${this.name}.xml`;
    return await owner.run(`cat > ${file}; quorate vm define ${file} --node ${owner.id} 2>&1`, {
      input: this.#xml(),
    });
  }

  /** Follows the guest's serial port on this host until the host loses power. No cut of a network interrupts it. */
  listen(host: EmulatedHost): void {
    // Polling costs the host less than a wake-up for each byte.
    const tail = `exec tail -n 0 -F ---disable-inotify -s 0.25 ${this.#serialFile()}`;
    host.follow(tail, (line) => {
      const block = parseAcknowledgement(line);
      if (block !== null) this.acknowledged.push({ ...block, host, atMs: Date.now() });
    });
  }

  /** Waits until the guest on `host` has acknowledged this many blocks after `sinceMs`, and returns the first. */
  async untilWrites(host: EmulatedHost, sinceMs: number, count = 1): Promise<Acknowledgement> {
    const check = () => {
      const found = this.acknowledged.filter((block) => block.host === host && block.atMs > sinceMs);
      return found.length >= count ? (found[0] ?? null) : null;
    };
    const first = await poll(check, LIMIT_MS, 250);
    if (first === null) throw bedError(`${this.name} does not write on ${host.name}`);
    return first;
  }

  /** Reads the disk on the server, and judges the blocks of the runs from `firstRun` on. */
  async check(firstRun = 1): Promise<WriteVerdict> {
    const acknowledged = this.acknowledged.filter(({ run }) => run >= firstRun);
    const lastRun = acknowledged.reduce((last, { run }) => Math.max(last, run), firstRun);
    const { path, offset } = this.storage.onServer;
    const range = `skip=${offset + firstRun * RUN_BYTES} count=${lastRun - firstRun + 1}`;
    const read = `dd if=${path} bs=${RUN_BYTES} ${range} iflag=direct,skip_bytes status=none`;
    const packed = await this.#bed.server.run(`set -o pipefail; ${read} | gzip -1 | base64`);
    const disk = Buffer.concat([
      Buffer.alloc(firstRun * RUN_BYTES),
      gunzipSync(Buffer.from(packed, "base64")),
    ]);
    const { lost, late } = checkWrites(
      disk,
      acknowledged.map(({ run, number }) => ({ run, number })),
    );
    return { lost, late: late.filter(({ run }) => run >= firstRun) };
  }

  #serialFile(): string {
    return `/var/log/libvirt/qemu/${this.name}.serial`;
  }

  #xml(): string {
    const { type, source } = this.storage.disk;
    return `<domain type='qemu'>
  <name>${this.name}</name>
  <memory unit='MiB'>16</memory>
  <vcpu>1</vcpu>
  <os><type arch='x86_64' machine='pc'>hvm</type><boot dev='hd'/></os>
  <features><tcg><tb-cache unit='MiB'>8</tb-cache></tcg></features>
  <cpu mode='custom' match='exact' check='none'><model fallback='forbid'>qemu64</model></cpu>
  <devices>
    <disk type='${type}' device='disk'>
      <driver name='qemu' type='raw' cache='none'/>
      ${source}
      <target dev='vda' bus='virtio'/>
    </disk>
    <interface type='bridge'><source bridge='vmbr0'/><model type='virtio'/><rom enabled='no'/></interface>
    <serial type='file'><source path='${this.#serialFile()}' append='on'/></serial>
    <controller type='usb' model='none'/>
    <video><model type='none'/></video>
    <memballoon model='none'/>
  </devices>
</domain>
`;
  }
}
