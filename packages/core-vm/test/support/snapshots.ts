import type { NodeId, VmRecord } from "@quorate/contracts";
import type { VmStep } from "../../src/index.ts";
import type { Host } from "./model.ts";
import type { WorldView } from "./world-view.ts";

const POLL_EVERY_US = 200_000;

/**
 * Models snapshots that are made outside Quorate. After one, the guest writes to a file on its host, and a start from
 * the underlying disk would lose those writes.
 */
export class Snapshots {
  /** For each VM, the host that has its snapshot file. */
  readonly #files = new Map<string, NodeId>();
  readonly #world: WorldView;

  constructor(world: WorldView) {
    this.#world = world;
    this.#watch();
  }

  get count(): number {
    return this.#files.size;
  }

  /** Makes a snapshot on the host that runs the VM. libvirt refuses one during a migration. */
  make(vm: string): boolean {
    const host = this.#hostOf(vm);
    if (host === undefined || this.#files.has(vm)) return false;
    this.#world.trace(`SNAPSHOT ${vm}@${host.node}`);
    this.#files.set(vm, host.node);
    return true;
  }

  merge(vm: string): void {
    const host = this.#hostOf(vm);
    if (host === undefined || this.#files.get(vm) !== host.node) return;
    this.#world.trace(`MERGE ${vm}@${host.node}`);
    this.#files.delete(vm);
  }

  checkStart(host: Host, step: VmStep): void {
    if (step.kind !== "start-instance") return;
    const at = this.#files.get(step.vm);
    const from = step.record.snapshot ?? null;
    if (at === undefined ? from === null : at === host.node && from === fileOf(step.vm)) return;
    const where = at === undefined ? "none" : `node ${at}`;
    this.#world.violations.push(
      `LOST: ${step.vm}@${host.node} is started from ${from ?? "the disk"}, its snapshot is on ${where}`,
    );
  }

  #hostOf(vm: string): Host | undefined {
    return this.#world.hosts.find((host) => host.copies.get(vm)?.state === "running");
  }

  /** Periodically compares the running VMs with their records, as the host's process does. */
  #watch(): void {
    const world = this.#world;
    world.at(POLL_EVERY_US, () => this.#watch());
    for (const host of world.hosts) {
      for (const [vm, { state }] of host.copies) {
        const record = host.vms.vms[vm]?.record ?? null;
        if (record === null || (state !== "running" && state !== "paused")) continue;
        const snapshot = this.#files.get(vm) === host.node ? fileOf(vm) : null;
        if ((record.snapshot ?? null) === snapshot) continue;
        const seen = { definition: record.definition, started: record.started?.definition ?? null };
        const definition = snapshot ?? vm;
        const gated = snapshot === null;
        const next = { definition, gated, snapshot, storage: storageOf(snapshot), storages: ["san"] };
        world.tell(host.node, { kind: "runs", running: { vm, seen, next, started: { definition, gated } } });
      }
    }
  }
}

const fileOf = (vm: string) => `/snap/${vm}`;
const storageOf = (snapshot: string | null): VmRecord["storage"] => (snapshot === null ? "shared" : "local");
