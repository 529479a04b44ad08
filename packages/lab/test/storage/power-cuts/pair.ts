/**
 * Two hosts whose disks lose unflushed writes at a power cut, with one replicated VM. Its guest writes numbered blocks, and
 * this class knows the least number that each must have.
 */
import type { Writable } from "node:stream";
import type { DiskCopy } from "@quorate/contracts";
import {
  startUserModeHosts,
  type UserModeBed,
  type UserModePlan,
} from "../../../src/user-mode/user-mode-host.ts";
import { ROOT } from "../../stand-in-plan.ts";
import { bundleCore, Cores, type Member, type Version } from "./cores.ts";

export const MIB = 1024 ** 2;
export const ID = "0a1b2c3d";
export const RUN = `/run/quorate-drbd/${ID}`;
/** The minor number of the first volume. */
export const MINOR = 100_000;
/** The VM number, and the user that belongs to it. */
const [VM_NUMBER, VM_USER] = [1, 0x4000_0001];
const BLOCKS = "perl /root/quorate/packages/lab/assets/numbered-blocks.pl";

export interface PairPlan {
  readonly sizesMib: readonly number[];
  /** The distance between two numbered blocks. */
  readonly strideBytes: number;
  /** The disks begin empty and equal, so that a large one needs no first resync. */
  readonly isEmpty?: true;
  /** Of the second host's data disk. On the default of 4 KiB, a copy's writes are not synchronous. */
  readonly sectorBytes?: 512 | 4096;
  /** Of both data disks. */
  readonly fileSystem?: UserModePlan["dataFileSystem"];
  readonly versions?: readonly Version[];
}

export interface Writing {
  /** The share of writes after which the guest flushes. */
  readonly flushShare?: number;
  /** The share of writes that zero or discard their block. */
  readonly zeroShare?: number;
  readonly pauseMs?: number;
}

export class PowerCutPair {
  readonly cores: Cores;
  readonly first: Member;
  readonly second: Member;
  /** The count of acknowledged writes. */
  writes = 0;
  readonly #bed: UserModeBed;
  readonly #plan: PairPlan;
  /** The sizes that the guest sees. Only the first volume grows. */
  #sizes: number[];
  /** The numbers by block. The first volume's blocks come last. */
  #acknowledged: number[] = [];
  #flushed: number[] = [];
  #nextNumber = 2;
  #writer: { input: Writable; hasEnded: boolean } | null = null;

  constructor(bed: UserModeBed, plan: PairPlan) {
    [this.#bed, this.#plan, this.#sizes] = [bed, plan, plan.sizesMib.map((mib) => mib * MIB)];
    this.cores = new Cores(bed.hosts, plan.versions ?? [], {
      ...{ id: ID, epoch: 1, vmNumber: VM_NUMBER, port: 17_400, secret: "secret", spared: [] },
      disks: this.#sizes.map((sizeBytes, volume) => ({ target: `vd${volume}`, path: "/", sizeBytes })),
      copies: [this.#newCopy(1, 1, plan.isEmpty ? "blank" : "source"), this.#newCopy(2, 2, "blank")],
    });
    [this.first, this.second] = this.cores.members as [Member, Member];
  }

  /** Resolves when the hosts run, and the first has the VM's files. `launch` begins the replication. */
  static async boot(plan: PairPlan): Promise<PowerCutPair> {
    await bundleCore();
    const { sectorBytes = 4096, fileSystem: dataFileSystem = "ext4" } = plan;
    const bed = await startUserModeHosts(ROOT, [
      { dataSectorBytes: 512, dataFileSystem },
      { dataSectorBytes: sectorBytes, dataFileSystem },
    ]);
    const pair = new PowerCutPair(bed, plan);
    const path = (volume: number) => `/srv/1-${volume}.raw`;
    const files = pair.#sizes.map((bytes, volume) => `truncate -s ${bytes} ${path(volume)}`);
    await pair.first.host.run([...files, plan.isEmpty ? "sync" : pair.#blocks("fill", path)].join("\n"));
    if (plan.isEmpty !== true) pair.#acknowledged = Array.from({ length: pair.#count() }, () => 1);
    pair.#flushed = [...pair.#acknowledged];
    return pair;
  }

  get owner(): Member | undefined {
    return this.cores.members.find(({ use }) => use === "owner");
  }

  get isWhole(): boolean {
    const { members, record } = this.cores;
    const isCurrent = ({ reports: [report] }: Member) =>
      report?.state === "current" &&
      report.connection === "connected" &&
      record.copies.some(({ id, isCurrent: isListed }) => id === report.copy && isListed);
    return members.every(isCurrent) && record.replacement === undefined;
  }

  async launch(): Promise<void> {
    const { cores } = this;
    for (const member of cores.members) cores.launch(member);
    if (this.#plan.isEmpty !== true) return;
    await cores.until("both copies exist", () =>
      cores.record.copies.every(({ stage }) => stage === "created"),
    );
    cores.change({ copies: cores.record.copies.map((copy) => ({ ...copy, isCurrent: copy.node === 1 })) });
    await cores.until("the copies were connected", () => this.first.reports[0]?.connection === "connected");
    await this.first.host.run(`drbdadm --config-file ${RUN}/drbd.conf new-current-uuid --clear-bitmap all`);
  }

  untilWhole(): Promise<void> {
    return this.cores.until("both copies were current", () => this.isWhole);
  }

  /** Starts the VM on a host, and checks what it finds. */
  async start(member: Member): Promise<void> {
    for (const each of this.cores.members) each.use = each === member ? "owner" : "none";
    this.cores.tell();
    await this.cores.until(`${member.host.name} got the disks`, () => member.access === "granted");
    await this.#check(member, (volume) => `/dev/quorate/${ID}-${volume}`);
  }

  /** Starts the VM on the first host that reports a usable copy, as the master does. */
  async startAnywhere(): Promise<void> {
    const usable = () => this.cores.members.find((member) => this.isUsable(member));
    await this.cores.until("a copy was usable", () => usable() !== undefined);
    await this.start(usable() ?? this.first);
  }

  isUsable({ reports: [report] }: Member): boolean {
    const listed = this.cores.record.copies.find(({ id }) => id === report?.copy);
    return report?.isUsable === true && listed?.isCurrent === true;
  }

  /** Lets the guest write until `stopWriting` or a power cut. */
  write({ flushShare = 0, zeroShare = 0, pauseMs = 0 }: Writing = {}): void {
    if (this.#writer !== null || this.owner === undefined) return;
    const blocks = this.#blocks("write", (volume) => `/dev/quorate/${ID}-${volume}`);
    const script = `${blocks} ${VM_USER} ${this.#nextNumber} ${flushShare} ${zeroShare} ${pauseMs / 1000} 2>&1; echo ended`;
    // The last numbers of a run may be written and never reported.
    this.#nextNumber += 1_000_000;
    const input = this.owner.host.follow(script, (line) => {
      const [block = Number.NaN, number = 0] = line.split(" ").map(Number);
      if (line === "flushed") this.#flushed = [...this.#acknowledged];
      else if (line === "ended") writer.hasEnded = true;
      else if (Number.isNaN(block)) this.cores.note(`the guest: ${line}`);
      else [this.#acknowledged[block], this.writes] = [number, this.writes + 1];
    });
    const writer = { input, hasEnded: false };
    this.#writer = writer;
  }

  async untilWritten(count: number): Promise<void> {
    const goal = this.writes + count;
    await this.cores.until("the guest had written", () => this.writes >= goal);
  }

  async stopWriting(): Promise<void> {
    const writer = this.#writer;
    if (writer === null) return;
    if (writer.hasEnded) throw this.cores.failure("the guest has failed on a healthy host");
    writer.input.end();
    await this.cores.until("the guest had stopped", () => writer.hasEnded);
    this.#writer = null;
  }

  /**
   * Cuts the power of these hosts and boots them again. If the VM's host is among them and the other copy is usable, that
   * takes over and must have every acknowledged write. Otherwise the guest may lose what it has not flushed, as on any disk.
   */
  async cut(members: readonly Member[], { keepsSystemWrites = false, meanwhile = async () => {} } = {}) {
    const { cores, owner } = this;
    cores.note(`power cut of ${members.map(({ host }) => host.name).join(" and ")}`);
    await Promise.all(members.map(({ host }) => host.cutPower()));
    for (const member of members) {
      member.use = "none";
      cores.forget(member);
    }
    const booted = Promise.all(members.map(({ host }) => host.boot({ keepsSystemWrites })));
    if (owner !== undefined && members.includes(owner)) {
      this.#writer = null;
      if (this.isUsable(cores.other(owner))) await this.start(cores.other(owner));
      else this.#acknowledged = [...this.#flushed];
    }
    await Promise.all([booted, meanwhile()]);
    for (const member of members) cores.launch(member);
  }

  /** Waits for two current copies. Both must have every write, and be equal. */
  async checkCopies(): Promise<void> {
    await this.stopWriting();
    await this.untilWhole();
    const [one = [], other = []] = await Promise.all(
      this.cores.members.map((member) => this.#check(member, (volume) => `${RUN}/${volume}.data`)),
    );
    const different = one.filter((number, block) => number !== other[block]).length;
    if (different > 0) throw this.cores.failure(`the current copies differ in ${different} blocks`);
  }

  /** Replaces the copy that the VM does not run on by an empty one. */
  orderRebuild(): void {
    const { record } = this.cores;
    const [kept, replaced] = record.copies.toSorted(({ node }) => (node === this.owner?.host.id ? -1 : 1));
    if (kept === undefined || replaced === undefined) throw this.cores.failure("a copy is missing");
    const copy = this.#newCopy(record.epoch + 2, replaced.node, "blank");
    this.cores.change({ replacement: { keep: kept.id, copy } });
  }

  /** Grows the first disk as `vm grow` does. Without `addedMib` it completes a grow. It ends early at a power cut. */
  async grow(addedMib = 0): Promise<void> {
    const { cores, owner = this.first } = this;
    await this.stopWriting();
    const sizeBytes = (cores.record.disks[0]?.sizeBytes ?? 0) + addedMib * MIB;
    const disks = cores.record.disks.map((disk, volume) => (volume === 0 ? { ...disk, sizeBytes } : disk));
    if (addedMib > 0) cores.change({ disks });
    const inputs = cores.members.map(({ input }) => input);
    const isCut = () => cores.members.some(({ input }, index) => input !== inputs[index]);
    for (const member of [cores.other(owner), owner]) {
      delete member.grown;
      cores.send(member, { grow: member === owner ? "resize" : "extend" });
      await cores.until("the disk had grown", () => member.grown !== undefined || isCut());
      if (isCut()) return;
      if (member.grown !== "done") throw cores.failure(`the grow failed: ${member.grown}`);
    }
    this.#sizes = this.#sizes.with(0, sizeBytes);
  }

  [Symbol.asyncDispose](): PromiseLike<void> {
    return this.#bed[Symbol.asyncDispose]();
  }

  async #check({ host }: Member, pathOf: (volume: number) => string): Promise<number[]> {
    const found = (await host.run(this.#blocks("read", pathOf))).trim().split("\n").map(Number);
    const lost = found.flatMap((number, block) => (number < (this.#acknowledged[block] ?? 0) ? block : []));
    if (lost.length === 0 && found.length === this.#count()) return found;
    const blocks = lost
      .slice(0, 20)
      .map((block) => `${block}: ${found[block]} < ${this.#acknowledged[block]}`);
    throw this.cores.failure(`${host.name} lacks ${lost.length} acknowledged writes (${blocks.join(", ")})`);
  }

  #blocks(mode: string, pathOf: (volume: number) => string): string {
    const { strideBytes } = this.#plan;
    const disks = this.#sizes.map((bytes, volume) => `${pathOf(volume)} ${bytes / strideBytes}`);
    return `${BLOCKS} ${mode} ${strideBytes} ${disks.toReversed().join(" ")}`;
  }

  #count(): number {
    return this.#sizes.reduce((count, bytes) => count + bytes / this.#plan.strideBytes, 0);
  }

  #newCopy(number: number, node: number, stage: DiskCopy["stage"]): DiskCopy {
    const paths = this.#sizes.map((_, volume) => `/srv/${number}-${volume}.raw`);
    const id = number.toString(16).padStart(8, "0");
    return { id, node, paths, hasOwnFiles: stage === "blank", stage, isCurrent: false, stamp: null };
  }
}
