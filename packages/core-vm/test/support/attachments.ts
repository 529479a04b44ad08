import type { ImageUse, NodeId, UnmanagedDisks } from "@quorate/contracts";
import type { VmStep } from "../../src/index.ts";
import type { Host } from "./model.ts";
import type { WorldView } from "./world-view.ts";

const POLL_EVERY_US = 200_000;

/** The VM whose definition has the data disk. */
export const DISK_OWNER = "a";
const DATA: ImageUse = { target: "sda", source: "nbd:data", access: "alone", ids: ["nbd:data@san"] };
const withData = (vm: string) => `${vm} with data`;
const WITHOUT_DATA = `${DISK_OWNER} without data`;
const IMAGES = {
  ...{ [DISK_OWNER]: [DATA], [WITHOUT_DATA]: [] },
  ...{ b: [], c: [], [withData("b")]: [DATA], [withData("c")]: [DATA] },
};

/** Models an administrator who detaches a data disk from its VM, and attaches it to another one, managed or not. */
export class Attachments {
  /** The execution of the disk's own VM from which it was detached. */
  #detachedFrom: number | null = null;
  /** A restart loses the disk, and a live migration keeps it. */
  #managed: { vm: string; execution: number } | null = null;
  #unmanaged: { node: NodeId; boot: number } | null = null;
  readonly #world: WorldView;

  constructor(world: WorldView) {
    this.#world = world;
    for (const host of world.hosts) this.configure(host);
    this.#watch();
  }

  /** A new process reads the definitions, and its first report lists the unmanaged domains. */
  configure(host: Host): void {
    host.relocator = { ...host.relocator, images: IMAGES };
    host.vms = { ...host.vms, unmanaged: this.#domainsOn(host) };
  }

  /** `to` is a running VM, or the host of an unmanaged one. */
  lend(to: string | NodeId): void {
    const own = this.#executionOf(DISK_OWNER);
    const execution = typeof to === "string" ? this.#executionOf(to) : 0;
    if (own === undefined || execution === undefined) return;
    this.#world.trace(`ATTACH to ${to}`);
    this.#detachedFrom = own;
    if (typeof to === "string") this.#managed = { vm: to, execution };
    else this.#unmanaged = { node: to, boot: this.#world.hosts.find(({ node }) => node === to)?.boot ?? 0 };
  }

  giveBack(): void {
    this.#world.trace("DETACH");
    this.#managed = null;
    this.#unmanaged = null;
  }

  /** No instance with the disk begins or continues to run while another one can write to it. */
  checkOrder(host: Host, step: VmStep): void {
    if (step.kind !== "start-instance" && step.kind !== "resume-instance") return;
    const execution = host.copies.get(step.vm)?.execution ?? 0;
    if (step.kind === "start-instance" ? step.vm !== DISK_OWNER : !this.#hasDisk(step.vm, execution)) return;
    const { hosts, oracle, violations } = this.#world;
    for (const other of hosts) {
      const managed = [...other.copies].flatMap(([vm, instance]) =>
        vm !== step.vm && this.#hasDisk(vm, instance.execution) && !oracle.isFenced(other.node) ? vm : [],
      );
      // Nothing stores the unmanaged domains of a silent host, so some process that has heard it must have survived.
      const isKnown = hosts.some(
        ({ node, alive, relocator }) =>
          alive && !oracle.isFenced(node) && other.node in relocator.cluster.reports,
      );
      const unmanaged = isKnown ? this.#domainsOn(other).map(({ domain }) => domain) : [];
      for (const name of [...managed, ...unmanaged])
        violations.push(
          `INV-3: ${step.kind} ${step.vm}@${host.node} while ${name}@${other.node} has its disk`,
        );
    }
  }

  #hasDisk(vm: string, execution: number): boolean {
    if (vm === DISK_OWNER) return execution !== this.#detachedFrom;
    return this.#managed?.vm === vm && this.#managed.execution === execution;
  }

  #domainsOn({ node, boot }: Host): UnmanagedDisks[] {
    const runs = this.#unmanaged?.node === node && this.#unmanaged.boot === boot;
    return runs ? [{ domain: "unmanaged", images: [DATA] }] : [];
  }

  #executionOf(vm: string): number | undefined {
    const instances = this.#world.hosts.flatMap(({ copies }) => copies.get(vm) ?? []);
    return instances.find(({ state }) => state === "running")?.execution;
  }

  /** Periodically compares the running VMs with their records, as the host's process does. */
  #watch(): void {
    const world = this.#world;
    world.at(POLL_EVERY_US, () => this.#watch());
    for (const host of world.hosts) {
      host.vms = { ...host.vms, unmanaged: this.#domainsOn(host) };
      for (const [vm, { state, execution }] of host.copies) {
        const record = host.vms.vms[vm]?.record ?? null;
        if (record?.started == null || (state !== "running" && state !== "paused")) continue;
        const changed = vm === DISK_OWNER ? WITHOUT_DATA : withData(vm);
        const definition = this.#hasDisk(vm, execution) === (vm === DISK_OWNER) ? vm : changed;
        if (record.started.definition === definition && record.started.arrivedWith === undefined) continue;
        const seen = { definition: record.definition, started: record.started.definition };
        const { storage, storages, gated } = record;
        const next = { definition: vm, storage, storages, gated };
        world.tell(host.node, { kind: "runs", running: { vm, seen, next, started: { definition, gated } } });
      }
    }
  }
}
