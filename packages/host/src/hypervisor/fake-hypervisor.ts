import { type ListedDomain, type MigrationProgress, QuorateError, RETRY_HINTS } from "@quorate/contracts";
import { uuidOf } from "../definition/identity.ts";
import { parseDomain } from "../definition/parse-domain.ts";
import { isStartedOutside, prepareDefinition } from "../definition/prepare-definition.ts";
import { readDefinition } from "../definition/read-definition.ts";
import { Claims } from "./claims.ts";
import { FakeResources } from "./fake-resources.ts";
import { vmNumber } from "../definition/vm-number.ts";
import type {
  DomainIdentity,
  GuestEvent,
  HostCapacity,
  Hypervisor,
  KnownDomain,
  LiveVm,
  MigrationBlockers,
  ManagedVms,
  VmEnd,
  VmState,
  MigrationTarget,
  ObservedVm,
} from "./hypervisor.ts";
import { libvirtBlockers } from "../definition/migration-blockers.ts";
import { parseLibvirtXml } from "../definition/xml-elements.ts";
import { restoreDisks } from "../storage/kinds.ts";

interface Guest {
  readonly name: string;
  readonly uuid: string;
  xml: string;
  state: VmState;
  held?: boolean;
  /** Whether the guest stops when it is asked to shut down. */
  readonly answersShutdown: boolean;
}

/**
 * The VMs of a fake host: the state that libvirtd and its QEMU processes would hold. It outlives the drivers that use
 * it.
 */
export class FakeVms {
  readonly guests = new Map<string, Guest>();
  readonly persistentDomains = new Map<
    string,
    { xml: string; autostart: boolean; hasSavedState?: boolean }
  >();
  readonly resources = new FakeResources();
  readonly listeners = new Set<() => void>();
  /** Libvirtd does not answer. */
  isDown = false;
  /** Libvirt is not installed. */
  isAbsent = false;
  isHostStopping = false;
  /** Disks whose storage does not answer, by their source in the XML. */
  readonly unreachable = new Set<string>();
  /** The possible migration targets, by address. */
  readonly others = new Map<string, FakeVms>();
  readonly capacity: HostCapacity = { memoryMib: 8192, vcpus: 8 };

  readonly ends = new Map<string, VmEnd>();
  /** The snapshots for which libvirt has metadata, by VM. */
  readonly snapshots = new Map<string, string[]>();
  /** The VMs whose bridge was recreated. */
  readonly unplugged = new Set<string>();
  /** The VMs whose tap somebody has taken off vmbr0. */
  readonly detached = new Set<string>();
  /** Open vSwitch bridges that use the kernel datapath. */
  readonly openVswitchBridges = new Set<string>();

  /** Stops the guest. By default this simulates the death of its process. */
  end(name: string, how: VmEnd = "died"): void {
    if (!this.guests.delete(name)) return;
    this.ends.set(name, how);
    this.changed();
  }

  changed(): void {
    for (const listener of [...this.listeners]) listener();
  }
}

/**
 * This fake passes the same test suite as the real driver. Guests whose name begins with "deaf" ignore a shutdown
 * request.
 */
export function createFakeHypervisor(vms: FakeVms): Hypervisor {
  return new FakeHypervisor(vms);
}

class FakeHypervisor implements Hypervisor {
  readonly resources: FakeResources;
  readonly #vms: FakeVms;
  readonly #ownListeners = new Set<() => void>();
  readonly #claims = new Claims({
    active: async () => [...this.#vms.guests.values()],
    liveXml: async (uuid) => this.#vms.guests.values().find((guest) => guest.uuid === uuid)?.xml,
  });

  constructor(vms: FakeVms) {
    this.#vms = vms;
    this.resources = vms.resources;
  }

  async isAbsent(): Promise<boolean> {
    return this.#vms.isAbsent;
  }

  async inspect(managed?: ManagedVms): Promise<ObservedVm[]> {
    this.#assertAvailable();
    const guests = [...this.#vms.guests.values()];
    const others = managed && (await this.#claims.identify([...this.#vms.guests.keys()], managed));
    return guests
      .map(({ name, state, held }) => ({
        ...{ name, state, ...others?.get(name) },
        ...(state === "paused" && held === true ? { held: true as const } : {}),
      }))
      .sort((left, right) => (left.name < right.name ? -1 : 1));
  }

  claim(domain: DomainIdentity): void {
    this.#claims.add(domain);
  }

  async live(names: readonly string[]): Promise<LiveVm[]> {
    this.#assertAvailable();
    return names.flatMap((name) => {
      const guest = this.#vms.guests.get(name);
      return guest === undefined || this.#claims.isNamesake({ name, uuid: uuidOf(guest.xml) ?? "" })
        ? []
        : [{ name, xml: restoreDisks(guest.xml) }];
    });
  }

  async liveStamp(name: string): Promise<string | null> {
    return this.#vms.guests.get(name)?.xml ?? null;
  }

  async definitions(): Promise<KnownDomain[]> {
    this.#assertAvailable();
    const { persistentDomains, guests } = this.#vms;
    const transient = [...guests.values()].filter(({ name }) => !persistentDomains.has(name));
    return [
      ...[...persistentDomains].map(([name, each]) => ({ name, ...each, persistent: true })),
      ...transient.map(({ name, xml }) => ({ name, xml, autostart: false, persistent: false })),
    ].map((each) => ({
      hasSavedState: false,
      uuid: uuidOf(each.xml) ?? "",
      ...each,
    }));
  }

  async domains(): Promise<ListedDomain[]> {
    return (await this.definitions()).map(({ xml: _xml, ...domain }) => domain);
  }

  async persistentXml(uuids: readonly string[]): Promise<Map<string, string>> {
    const all = await this.definitions();
    return new Map(all.flatMap(({ uuid, xml }) => (uuids.includes(uuid) ? [[uuid, xml]] : [])));
  }

  async undefine(uuid: string): Promise<void> {
    for (const domain of await this.domains())
      if (domain.uuid === uuid) this.#vms.persistentDomains.delete(domain.name);
    this.#vms.changed();
  }

  async snapshots(name: string): Promise<string[]> {
    this.#assertAvailable();
    return this.#vms.snapshots.get(name) ?? [];
  }

  async checkpoints(): Promise<string[]> {
    return [];
  }

  async copyBootFiles(_name: string, xml: string): Promise<string> {
    return xml;
  }

  async autostarting(): Promise<string[]> {
    this.#assertAvailable();
    return [...this.#vms.persistentDomains].flatMap(([name, { autostart }]) => (autostart ? [name] : []));
  }

  async setAutostart({ name, uuid }: DomainIdentity, isOn: boolean): Promise<void> {
    this.#assertAvailable();
    const persistentDomains = this.#vms.persistentDomains.get(name);
    if (persistentDomains?.xml.includes(uuid) === true) persistentDomains.autostart = isOn;
  }

  async renamePersistent(uuid: string, name: string): Promise<void> {
    this.#assertAvailable();
    const { persistentDomains, guests } = this.#vms;
    const [old, domain] = [...persistentDomains].find(([, { xml }]) => uuidOf(xml) === uuid) ?? [];
    if (old === undefined || domain === undefined || guests.has(old)) return;
    persistentDomains.delete(old);
    persistentDomains.set(name, { ...domain, xml: domain.xml.replace(/<name>[^<]*/, () => `<name>${name}`) });
  }

  takeGuestEvents(): GuestEvent[] {
    return [];
  }

  async isPauseStuck(): Promise<boolean> {
    this.#assertAvailable();
    return false;
  }

  async pingAgent(): Promise<string | null> {
    this.#assertAvailable();
    return "it has no guest agent";
  }

  async signOfBackup(): Promise<string | null> {
    this.#assertAvailable();
    return null;
  }

  async migrationBlockers(vms: readonly LiveVm[]): Promise<Map<string, MigrationBlockers>> {
    const blockersOf = (xml: string) => ({
      reasons: libvirtBlockers(parseLibvirtXml(xml)),
      mayChange: false,
    });
    return new Map(vms.map(({ name, xml }) => [name, blockersOf(xml)]));
  }

  async setClock(): Promise<string | null> {
    this.#assertAvailable();
    return "it has no guest agent";
  }

  async rebootInPlace(name: string): Promise<void> {
    const guest = await this.#guest(name);
    guest.xml = guest.xml.replace("<on_reboot>destroy<", "<on_reboot>restart<");
  }

  async isHostStopping(): Promise<boolean> {
    return this.#vms.isHostStopping;
  }

  async warmUp(): Promise<void> {
    this.#assertAvailable();
  }

  async capacity(): Promise<HostCapacity> {
    this.#assertAvailable();
    return this.#vms.capacity;
  }

  async start(name: string, xml: string, { paused = false } = {}): Promise<void> {
    this.#assertAvailable();
    const { uuid, disks } = readDefinition(xml, "the definition");
    const { guests, unreachable } = this.#vms;
    if (guests.has(name) || [...guests.values()].some((guest) => guest.uuid === uuid)) {
      throw new QuorateError("MACHINE_EXISTS", `${name} is already active.`, "Take the other one out.");
    }
    const missing = disks.find(({ source }) => unreachable.has(source));
    if (missing !== undefined) {
      throw new QuorateError(
        "STORAGE_UNREACHABLE",
        `Could not open ${missing.source}.`,
        "Is the storage there?",
      );
    }
    const state = paused ? ({ state: "paused", held: true } as const) : ({ state: "running" } as const);
    guests.set(name, { name, uuid, xml, ...state, answersShutdown: !name.startsWith("deaf") });
    this.#claims.noteStart(name, xml);
    this.#vms.changed();
  }

  async receive(): Promise<void> {}

  async replug(names: readonly string[]): Promise<string[]> {
    this.#assertAvailable();
    return names.filter((name) => this.#vms.unplugged.delete(name));
  }

  async detachedNics(names: readonly string[]) {
    return names
      .filter((vm) => this.#vms.detached.has(vm))
      .map((vm) => ({ vm, tap: "tap0", bridge: "vmbr0" }));
  }

  async openVswitchBypass(bridge: string): Promise<string | null> {
    return this.#vms.openVswitchBridges.has(bridge) ? null : `this host has no bridge ${bridge}`;
  }

  async pause(name: string): Promise<void> {
    Object.assign(await this.#guest(name), { state: "paused", held: true });
    this.#vms.changed();
  }

  async resume(name: string): Promise<void> {
    Object.assign(await this.#guest(name), { state: "running", held: false });
    this.#vms.changed();
  }

  async destroy(name: string, { isGone = false } = {}): Promise<void> {
    if (!isGone && (await this.#claimed(name)) !== undefined) this.#vms.end(name);
  }

  async askToShutDown(name: string): Promise<void> {
    if ((await this.#claimed(name))?.answersShutdown === true) this.#vms.end(name, "shut-down");
  }

  async migrate(name: string, target: MigrationTarget): Promise<void> {
    const guest = await this.#guest(name);
    const there = this.#vms.others.get(target.address);
    if (there === undefined || there.isDown || there.guests.has(name)) {
      throw new QuorateError("MIGRATION_REFUSED", `${target.address} does not take ${name}.`, "It runs on.");
    }
    guest.state = "migrating";
    const xml = isStartedOutside(parseDomain(guest.xml, name))
      ? prepareDefinition(guest.xml, { number: vmNumber(guest.uuid) })
      : guest.xml;
    there.guests.set(name, { ...guest, xml, state: "incoming" });
    there.changed();
    await Promise.resolve();
    there.guests.set(name, { ...guest, xml, state: "incoming-complete" });
    this.#vms.end(name);
    there.changed();
  }

  async inheritMigration(): Promise<"failed"> {
    return "failed";
  }

  async cancelMigration(): Promise<void> {
    this.#assertAvailable();
  }

  async migrationProgress(): Promise<MigrationProgress | null> {
    this.#assertAvailable();
    return null;
  }

  async announce(): Promise<void> {
    this.#assertAvailable();
  }

  endOf(name: string): VmEnd | null {
    return this.#vms.ends.get(name) ?? null;
  }

  forgetEnd(name: string): void {
    this.#vms.ends.delete(name);
  }

  onChange(callback: (what: "state" | "definition") => void): void {
    const changed = () => callback("state");
    this.#ownListeners.add(changed);
    this.#vms.listeners.add(changed);
    queueMicrotask(changed);
  }

  async close(): Promise<void> {
    for (const callback of this.#ownListeners) this.#vms.listeners.delete(callback);
  }

  #assertAvailable(): void {
    if (!this.#vms.isDown && !this.#vms.isAbsent) return;
    throw new QuorateError("HYPERVISOR_DOWN", "Libvirt does not answer.", RETRY_HINTS.sameHost);
  }

  async #claimed(name: string): Promise<Guest | undefined> {
    this.#assertAvailable();
    const uuid = await this.#claims.uuidOf(name);
    return this.#vms.guests.values().find((guest) => guest.uuid === uuid);
  }

  async #guest(name: string): Promise<Guest> {
    const guest = await this.#claimed(name);
    if (guest !== undefined) return guest;
    throw new QuorateError(
      "MACHINE_UNKNOWN",
      `Libvirt has no running domain ${name}.`,
      "It is looked at anew.",
    );
  }
}
