/** Three hosts, one VM with replicated disks, and what an operator can do to it. */
import type { DiskCopy, NodeId, Replication } from "@quorate/contracts";
import {
  blankCopy,
  firstRecord,
  sourceCopy,
  withSecondCopy,
} from "../../../src/replication/commands/replicate.ts";
import { chooseCopy } from "../../../src/replication/commands/use-copy.ts";
import { copyOn, withReplacementOrder } from "../../../src/replication/records.ts";
import type { HostReports } from "../../../src/replication/reported-copies.ts";
import { Data } from "./data.ts";
import { meet } from "./handshake.ts";
import { type Cluster, Host } from "./host.ts";
import { REPLICATION, VM_NUMBER } from "./shell.ts";
import { Simulation } from "./simulation.ts";
import { describeRecord, Store } from "./store.ts";
import { Vm } from "./vm.ts";

export const VM = "db";
const TICK_US = 250_000;

export class World implements Cluster {
  readonly sim: Simulation;
  readonly data: Data;
  readonly store: Store;
  readonly vm: Vm;
  readonly hosts: readonly [Host, Host, Host];
  readonly volumeCount: number;
  readonly logExtents: number;
  readonly suspendsForDisklessPeer: boolean;
  /** The hosts whose replication link is down. */
  readonly unlinked = new Set<Host>();
  readonly counts = { rebuilds: 0, choices: 0, splitBrains: 0, doubleFailures: 0 };

  /** The disks are on the first host, and are about to be replicated to the second. */
  constructor(seed: number, options: { hasLog?: boolean; isDirect?: boolean } = {}) {
    this.sim = new Simulation(seed, options.hasLog ?? false);
    this.volumeCount = this.sim.pick([1, 2, 2, 3]) ?? 1;
    this.logExtents = this.sim.chance(0.5) ? 2 : 8;
    this.data = new Data(this.sim, this.volumeCount);
    this.suspendsForDisklessPeer = this.sim.chance(0.5);
    this.vm = new Vm(this);
    this.hosts = [new Host(this, 1), new Host(this, 2), new Host(this, 3)];
    const source = sourceCopy(REPLICATION, 1, this.#pathsOf(1, this.#newId()));
    const disks = source.paths.map((path, volume) => ({ target: `vd${volume}`, path, sizeBytes: 1 }));
    const record = firstRecord(source, this.blankCopy(2), {
      vmNumber: VM_NUMBER,
      port: 17_400,
      secret: "secret",
      disks,
    });
    this.store = new Store(this.sim, record, () => {
      for (const host of this.hosts) host.fetchRecord();
    });
    if (options.isDirect === true) this.vm.startDirectly(this.hosts[0], this.data.filesOf(source.paths));
    for (const host of this.hosts) host.start();
    this.#tick();
  }

  get violations(): readonly string[] {
    return this.sim.violations;
  }

  get nowUs(): number {
    return this.sim.nowUs;
  }

  /** What a command knows of the hosts. */
  get reports(): HostReports {
    const reports = this.hosts.map(
      ({ node, lastReported }) => [node, { node, diskCopies: lastReported }] as const,
    );
    return {
      members: this.hosts.filter((host) => host.isInView).map(({ node }) => node),
      reports: Object.fromEntries(reports),
    };
  }

  copyOf(host: Host): DiskCopy | undefined {
    return copyOn(this.store.latest, host.node);
  }

  powerOn(host: Host): void {
    host.isOn = true;
    host.start();
  }

  /** One volume's disk fails, or that of all. Nothing can make up for it while the other host's disk drops data too. */
  failDisk({ drbd }: Host): void {
    if (this.hosts.some((other) => other.drbd !== drbd && other.drbd.hasDroppedData)) return;
    const one = this.sim.chance(0.5) ? this.sim.pick(drbd.volumes) : undefined;
    for (const volume of one === undefined ? drbd.volumes : [one]) drbd.failDisk(volume);
  }

  /** Asks `keep` to replace the other copy by a new one on `host`, or to drop it. */
  replace(keep: DiskCopy, host: Host | null): void {
    if (host === null) return this.change((record) => withReplacementOrder(record, keep, null));
    this.change((record) => withSecondCopy(record, keep, this.blankCopy(host.node)));
  }

  /** Throws QuorateError. */
  choose(node: NodeId): void {
    this.change((record) => chooseCopy(this.reports, record, { vm: VM, node, newId: this.#newId() }).next);
  }

  /** Throws QuorateError. */
  chooseAndAcceptLoss({ node, paths }: DiskCopy): void {
    this.choose(node);
    for (const file of this.data.filesOf(paths)) this.data.acceptLoss(file);
  }

  blankCopy(node: NodeId): DiskCopy {
    const id = this.#newId();
    return blankCopy(id, node, this.#pathsOf(node, id));
  }

  change(next: (record: Replication) => Replication): void {
    this.store.commit(this.store.latest, next(this.store.latest));
  }

  /** Whether the VM runs on two current copies or, after the end of the replication, nothing is left of it. */
  isHealthy(): boolean {
    const { latest } = this.store;
    if (latest.end === "ended") return this.hosts.every(({ drbd }) => drbd.meta === null);
    const isInOrder = (host: Host) => {
      const { drbd, report } = host;
      const copy = this.copyOf(host);
      if (copy === undefined) return drbd.meta === null;
      const isInSync =
        drbd.disk === "up-to-date" && drbd.peerDisk === "up-to-date" && drbd.link?.isIntact === true;
      const isCurrent = copy.isCurrent && copy.stamp === drbd.stamp && report?.state === "current";
      const hasRole = drbd.isPrimary === (host === this.vm.owner) && !drbd.allowsTwoPrimaries;
      return isInSync && isCurrent && hasRole && !drbd.isSuspended;
    };
    return this.vm.owner !== null && latest.replacement === undefined && this.hosts.every(isInOrder);
  }

  describe(): string {
    const hosts = this.hosts.map(
      (host) => `node ${host.node}: ${this.vm.useOn(host)}, ${host.report?.state}, ${host.drbd.describe()}`,
    );
    return [describeRecord(this.store.latest), ...hosts].join("; ");
  }

  #newId(): string {
    return this.sim.nextNumber().toString(16).padStart(8, "0");
  }

  #pathsOf(node: NodeId, id: string): string[] {
    return Array.from({ length: this.volumeCount }, (_, volume) => `node${node}/${id}-${volume}`);
  }

  #tick(): void {
    this.sim.after(TICK_US, () => this.#tick());
    this.vm.tick();
    const waiting = this.hosts
      .filter((host) => host.drbd.connection === "connecting" && !this.unlinked.has(host))
      .map(({ drbd }) => drbd);
    for (const a of waiting) {
      const b = waiting.find(
        ({ node, peerNode }) => node > a.node && node === a.peerNode && peerNode === a.node,
      );
      if (b !== undefined && this.sim.chance(0.5)) meet(a, b);
    }
  }
}
