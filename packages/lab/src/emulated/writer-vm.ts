/** A managed VM that writes numbered blocks (block-writer.ts) to one kind of storage, as seen from outside. */
import { gunzipSync } from "node:zlib";
import { poll } from "../processes.ts";
import {
  assembleWriter,
  type Block,
  checkWrites,
  parseAcknowledgement,
  RUN_BYTES,
  WRITER_DISK_BYTES,
  type WriteVerdict,
} from "./block-writer.ts";
import { bedError } from "./cluster.ts";
import { type DomainPlan, domainXml } from "./domain-xml.ts";
import { type EmulatedHost, LIMIT_MS } from "./emulated-host.ts";
import type { StorageBed } from "./storage-bed.ts";
import { type BedStorage, follow } from "./storage-kinds.ts";

/** A block that the guest reported as written, with the host that it ran on and the time at which the report arrived. */
export type Acknowledgement = Block & { host: EmulatedHost; atMs: number };

export class WriterVm {
  readonly name: string;
  readonly storage: BedStorage;
  readonly acknowledged: Acknowledgement[] = [];
  readonly #bed: StorageBed;
  readonly #hasAppArmor: boolean;

  constructor(bed: StorageBed, storage: BedStorage, { hasAppArmor }: Pick<DomainPlan, "hasAppArmor">) {
    this.#bed = bed;
    this.#hasAppArmor = hasAppArmor;
    this.storage = storage;
    this.name = `on-${storage.name}`;
  }

  /** Puts the guest on its empty disk, and its definition on `host`. Returns that file's path. */
  async install(host: EmulatedHost): Promise<string> {
    const { name, storage } = this;
    const { offset } = storage.image;
    const path = storage.backingFile ?? storage.image.path;
    if (storage.isReplicated) await host.run(`truncate -s ${storage.diskBytes ?? WRITER_DISK_BYTES} ${path}`);
    const copy = `dd of=${path} seek=${offset} oflag=seek_bytes conv=notrunc,fsync status=none`;
    await this.#holderOfImage(host).run(copy, { input: await assembleWriter() });
    for (const each of this.#bed.hosts) this.listen(each);
    const plan = { name, disk: storage.disk, hasAppArmor: this.#hasAppArmor, serialFile: this.#serialFile() };
    await host.run(`cat > /root/${name}.xml`, { input: domainXml(plan) });
    return `/root/${name}.xml`;
  }

  /** Installs the VM and defines it, and resolves when it writes on `owner`. */
  async start(owner: EmulatedHost): Promise<void> {
    await owner.run(`quorate vm define ${await this.install(owner)} --node ${owner.id}`);
    await this.untilWrites(owner, 0);
    if (!this.storage.isReplicated) return;
    await follow(this.#bed, "replicate", (text) => text.replaceAll("web1", this.name));
    const { run } = await this.untilWrites(owner, Date.now());
    if (run === 1) return;
    const log = await owner.run("quorate log --level detail --limit 200");
    throw bedError(`${this.name} was restarted when its replication began:\n${log}`);
  }

  async forget(): Promise<void> {
    await this.#bed.hosts[0].run(`quorate vm forget ${this.name}`);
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

  /** Reads the disk, and judges the blocks of the runs from `firstRun` on. */
  async check(firstRun = 1): Promise<WriteVerdict> {
    const acknowledged = this.acknowledged.filter(({ run }) => run >= firstRun);
    const lastRun = acknowledged.reduce((last, { run }) => Math.max(last, run), firstRun);
    const { path, offset } = this.storage.image;
    const range = `skip=${offset + firstRun * RUN_BYTES} count=${lastRun - firstRun + 1}`;
    const dd = `dd bs=${RUN_BYTES} ${range} status=none`;
    const read =
      this.storage.backingFile === undefined
        ? `${dd} if=${path} iflag=direct,skip_bytes`
        : `qemu-img convert -U -T none ${path} /tmp/flat.raw; ${dd} if=/tmp/flat.raw iflag=skip_bytes`;
    const holder = this.#holderOfImage(this.acknowledged.at(-1)?.host ?? this.#bed.hosts[0]);
    const packed = await holder.run(`set -o pipefail; ${read} | gzip -1 | base64`);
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

  /** Compares the checksums of a replicated disk's copies, while the guest is paused on `owner`. Throws if they differ. */
  async compareCopies(owner: EmulatedHost): Promise<void> {
    const read = `set -o pipefail; dd if=${this.storage.image.path} bs=4M iflag=direct status=none | cksum`;
    await owner.run(`virsh suspend ${this.name}`);
    const sums = await Promise.all(this.#bed.hosts.map((host) => host.run(read)));
    await owner.run(`virsh resume ${this.name}`);
    if (new Set(sums).size > 1) throw bedError(`the copies of ${this.name} differ: ${sums.join("")}`);
  }

  #holderOfImage(owner: EmulatedHost): EmulatedHost {
    return this.storage.isReplicated ? owner : this.#bed.server;
  }

  #serialFile(): string {
    return `/var/log/libvirt/qemu/${this.name}.serial`;
  }
}
