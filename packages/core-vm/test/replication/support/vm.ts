/** A correct VM core and master, reduced to what decides `DiskUse`. */
import { accessTo, isReleased, maySwitch } from "../../../src/replication/current.ts";
import type { DiskUse } from "../../../src/replication/state.ts";
import { type InstanceOfCopy, useByInstance } from "../../../src/replication/use.ts";
import type { DataFile, Guest } from "./data.ts";
import type { Cluster, Host } from "./host.ts";
import { REPLICATION, VM_NUMBER } from "./shell.ts";

/** The master gives the VM to another host after its owner has been out of the view for this long. */
const LEASE_US = 1_500_000;
const START_TIMEOUT_US = 15_000_000;
const EARLIER_REPLICATION = "0000dcba";

export interface Instance {
  readonly host: Host;
  readonly sinceUs: number;
  phase: "starting" | "incoming" | "running" | "ending";
  /** Null until access is granted. */
  guest: Guest | null;
  isPaused: boolean;
  /** Its source has begun to cancel the live migration, which may complete nevertheless. */
  isCancelled?: boolean;
  /** The files that it has opened, if it bypasses DRBD. */
  directFiles?: readonly DataFile[] | undefined;
  /** It can be switched from those files to the DRBD devices while it runs. */
  canSwitch?: boolean;
  /** The source of its live migration, until that is complete. */
  source?: Instance | undefined;
  /** The target of its live migration, until it knows that this has failed. */
  target?: Instance | undefined;
}

export class Vm {
  isWanted = true;
  isWriting = true;
  /** The instance that the master counts on. */
  placed: Instance | null = null;
  readonly instances = new Map<Host, Instance>();
  readonly counts = { starts: 0, takeOvers: 0, refusals: 0, migrations: 0, switches: 0 };
  readonly #world: Cluster;
  /** The share of its writes after which the guest flushes. */
  readonly #flushShare: number;
  #heardAtUs = 0;

  constructor(world: Cluster) {
    this.#world = world;
    this.#flushShare = world.sim.pick([0, 0.05, 0.5]) ?? 0;
  }

  /** The host on which the VM runs. */
  get owner(): Host | null {
    return this.placed?.phase === "running" && this.placed.guest?.isAlive === true ? this.placed.host : null;
  }

  useOn(host: Host): DiskUse {
    const instance = this.instances.get(host);
    if (instance === undefined || host.state === null) return "none";
    const isDirect = instance.directFiles !== undefined && instance.guest?.isAlive === true;
    const openedInstead = instance.canSwitch === true ? [] : [EARLIER_REPLICATION];
    return useByInstance(host.state, REPLICATION, {
      use: this.#useOfVmCore(instance),
      opened: isDirect ? openedInstead : [REPLICATION],
      isNextUser: () => true,
      // Here a switch takes no time, and the files are closed at the moment when the guest ends.
      isSwitching: false,
      isDestroyed: false,
      isAborted: instance.phase === "ending",
    });
  }

  #useOfVmCore(instance: Instance): InstanceOfCopy["use"] {
    if (instance.phase === "incoming") return "incoming";
    // The master orders the source to migrate only once the target has its disks.
    const isMigrating = instance.target?.guest != null;
    if (instance.host.isInView && this.#isOwner(instance)) return isMigrating ? "outgoing" : "owner";
    return instance.guest === null ? "none" : "unconfirmed";
  }

  /** The source of a migration that is complete remains the owner until it notices. */
  #isOwner(instance: Instance): boolean {
    return instance === this.placed || instance === this.placed?.source;
  }

  startDirectly(host: Host, directFiles: readonly DataFile[]): void {
    const guest = { number: this.#world.sim.nextNumber(), node: host.node, isAlive: true };
    this.placed = Object.assign(this.#add(host, "running"), {
      guest,
      directFiles,
      canSwitch: this.#world.sim.chance(0.7),
    });
    host.drbd.opener = guest;
    this.#write(this.placed, guest);
  }

  /** The master's periodic work. */
  tick(): void {
    const { sim, hosts, store } = this.#world;
    for (const host of hosts) this.advance(host);
    const { placed } = this;
    if (placed?.host.isInView === true) this.#heardAtUs = sim.nowUs;
    if (placed !== null && sim.nowUs < this.#heardAtUs + LEASE_US) return;
    if (!this.isWanted || store.latest.end === "ended") return;
    const isCareless = sim.fault(0.1);
    const host = sim.pick(
      hosts.filter((each) => this.#isFree(each) && (isCareless || each.report?.isUsable)),
    );
    if (host === undefined) return;
    if (placed !== null) this.counts.takeOvers += 1;
    this.placed = this.#add(host, "starting");
    this.#heardAtUs = sim.nowUs;
    host.updateUse();
  }

  stop(): void {
    if (this.placed?.host.isInView === true) this.#end(this.placed);
  }

  migrate(): void {
    const { owner, placed } = this;
    const host = this.#world.hosts.find((each) => this.#isFree(each) && each.report?.isUsable === true);
    if (owner?.isInView !== true || placed === null || host === undefined) return;
    if (placed.directFiles !== undefined || this.instances.size > 1) return;
    placed.target = Object.assign(this.#add(host, "incoming"), { source: placed });
    owner.updateUse();
    host.updateUse();
  }

  /** The work of one host's VM core. */
  advance(host: Host): void {
    const { sim } = this.#world;
    const instance = this.instances.get(host);
    if (instance === undefined || host.state === null || host.frozen !== null) return;
    const isLate = instance.guest === null && sim.nowUs > instance.sinceUs + START_TIMEOUT_US;
    const isDeposed = host.isInView && !this.#isOwner(instance) && instance.source !== this.placed;
    if (instance.guest?.isAlive === false && instance !== this.placed?.source) this.#end(instance);
    if (isLate || isDeposed) this.#end(instance);
    const { target } = instance;
    const isFailing = target?.phase === "ending" || host.report?.connection !== "connected";
    if (target !== undefined && target.isCancelled !== true && isFailing) {
      target.isCancelled = true;
      sim.after(sim.betweenUs(10, 2000), () => {
        if (target === this.placed) return;
        instance.target = undefined;
        this.#end(target);
      });
    }
    host.updateUse();
    // A switch waits while a backup runs, so it may come much later.
    if (maySwitch(host.state, REPLICATION) && host.drbd.isPrimary && sim.chance(0.02)) {
      instance.directFiles = undefined;
      this.counts.switches += 1;
      host.updateUse();
    }
    if (instance.phase === "ending") {
      if (instance.guest?.isAlive === true || !isReleased(host.state, VM_NUMBER)) return;
      this.instances.delete(host);
      if (this.placed === instance) this.placed = null;
    } else if (instance.guest === null && host.isInView) {
      const access = accessTo(host.state, REPLICATION);
      if (access === "granted") this.#launch(instance);
      if (access !== "refused") return;
      this.counts.refusals += 1;
      this.#end(instance);
    }
  }

  #isFree(host: Host): boolean {
    return host.isInView && !this.instances.has(host);
  }

  #add(host: Host, phase: Instance["phase"]): Instance {
    const { sim } = this.#world;
    const instance = { host, phase, sinceUs: sim.nowUs, guest: null, isPaused: false };
    sim.log?.push(`${sim.time} vm ${phase} on ${host.node}`);
    this.instances.set(host, instance);
    return instance;
  }

  #end(instance: Instance): void {
    const { sim } = this.#world;
    if (instance.phase === "ending") return;
    instance.phase = "ending";
    sim.after(sim.delayUs(), () => {
      if (instance.guest !== null) instance.guest.isAlive = false;
    });
  }

  #launch(instance: Instance): void {
    const { sim, data } = this.#world;
    const { host, source } = instance;
    // Only a primary can be opened.
    if (!host.drbd.isPrimary) return this.#end(instance);
    const guest = { number: source?.guest?.number ?? sim.nextNumber(), node: host.node, isAlive: true };
    sim.log?.push(`${sim.time} vm granted on ${host.node}`);
    instance.guest = guest;
    host.drbd.opener = guest;
    if (source !== undefined) return this.#transfer(instance, guest, source);
    instance.phase = "running";
    this.counts.starts += 1;
    data.noteStart(guest, host.drbd.files);
    this.#write(instance, guest);
  }

  /** QEMU completes a migration by itself, whatever the Quorate processes do meanwhile. */
  #transfer(target: Instance, guest: Guest, source: Instance): void {
    const { sim, data } = this.#world;
    sim.after(sim.betweenUs(100, 2000), () => {
      source.isPaused = true;
      sim.after(sim.betweenUs(50, 300), () => {
        source.isPaused = false;
        if (source.guest?.isAlive === true) this.#flush(source);
        const isDrained = !source.host.drbd.isSuspended && source.host.drbd.requests.pending.length === 0;
        const isWanted = this.placed === source && source.phase === "running" && target.phase === "incoming";
        if (!isDrained || !isWanted || source.guest?.isAlive !== true || !guest.isAlive || sim.fault(0.15))
          return this.#end(target);
        sim.log?.push(`${sim.time} vm migrated to ${target.host.node}`);
        source.guest.isAlive = false;
        this.placed = target;
        this.counts.migrations += 1;
        data.noteStart(guest, target.host.drbd.files);
        this.#write(target, guest);
        sim.after(sim.delayUs(), () => {
          target.source = undefined;
          this.#end(source);
          if (target.phase === "incoming") target.phase = "running";
        });
      });
    });
  }

  /** A guest reads and writes until it is killed, whether or not its host still has the lease. */
  #write(instance: Instance, guest: Guest): void {
    const { sim, data } = this.#world;
    const { directFiles, host } = instance;
    if (!guest.isAlive) return;
    sim.after(sim.betweenUs(10, 800), () => this.#write(instance, guest));
    const { requests, volumes } = host.drbd;
    for (const file of directFiles ?? volumes.map((volume) => requests.readFrom(volume)))
      if (file !== null) data.checkRead(guest, file);
    if (instance.isPaused || !this.isWriting || requests.pending.length > 2) return;
    if (sim.chance(this.#flushShare)) this.#flush(instance);
    if (!guest.isAlive) return;
    const write = data.issue(guest);
    const file = directFiles?.[write.volume];
    if (file === undefined) return requests.write(write);
    data.store(file, write);
    data.acknowledge(write);
  }

  #flush({ directFiles, host: { drbd } }: Instance): void {
    if (directFiles === undefined) for (const volume of drbd.volumes) drbd.requests.flush(volume);
    for (const file of directFiles ?? []) {
      file.flush();
      this.#world.data.noteFlush(file);
    }
  }
}
