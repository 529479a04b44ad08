import { QuorateError } from "@quorate/contracts";
import { serialQueue } from "@quorate/contracts/jobs";
import {
  checkVms,
  type GatedVm,
  hasUnnamedServers,
  isWithin,
  libvirtAccount,
  type VmDefinition,
  type VmGate,
  type VmGateInspection,
  vmNumber,
  type StorageEndpoint,
  type StorageNetwork,
  watchKernelPortals,
} from "@quorate/host";
import { endpointsOf, gatedVm, type KnownDefinition, networksOf } from "../inventory/definitions.ts";

type OpenGates = VmGateInspection["open"];

/**
 * The desired content of the VM gate's nftables tables: every VM that this process knows of, and every storage and
 * network that a VM or the configuration names. Each VM is validated before it is added, so that it cannot make the
 * load fail for the others. A storage is never removed while the process runs, because a leftover instance could then
 * reach it.
 */
export class GateRuleset {
  readonly #gate: VmGate;
  readonly #isInUse: (vm: string) => boolean;
  readonly #needsLibvirtUser: () => boolean;
  readonly #vms = new Map<string, GatedVm>();
  readonly #namesByNumber = new Map<number, string>();
  /** The storage endpoints, keyed by address and port. */
  readonly #storage = new Map<string, StorageEndpoint>();
  readonly #networks = new Map<string, StorageNetwork>();
  /** The numbers of the confined VMs, which can reach only the storages and networks in the ruleset. */
  readonly #confined = new Set<number>();
  /**
   * The numbers of the VMs whose instance has an ungated NIC. All other VMs' processes can send only under the lease.
   */
  readonly #exempt = new Set<number>();
  /**
   * The NICs that are or were Open vSwitch ports, by VM number. None is removed, because an instance may still use it.
   */
  readonly #hooked = new Map<number, number[]>();
  readonly #isKernelPortal = watchKernelPortals();
  #configured: readonly StorageEndpoint[] = [];
  #loaded = "";
  /** The VMs with such ports at the last attempt to hook them, as JSON. It is empty when another attempt is due. */
  #hookedLast = "";
  #unhooked: ReadonlyMap<string, QuorateError> = new Map();
  readonly #enqueueHooking = serialQueue();
  /** The VMs of the last successful load, or null if the tables may have been deleted. */
  #inKernel: ReadonlyMap<string, GatedVm> | null = null;
  #found: { readonly open: OpenGates; readonly atMs: number } | null = null;
  readonly #enqueueLoad = serialQueue();
  #isRequired = false;
  #admitsLibvirtUser = false;

  /**
   * A VM for which `isInUse` is false gives up its number to another VM that needs it, for example after a rename.
   * `needsLibvirtUser` tells whether a managed VM reaches its storage as libvirt's user.
   */
  constructor(gate: VmGate, isInUse: (vm: string) => boolean, needsLibvirtUser = () => false) {
    this.#needsLibvirtUser = needsLibvirtUser;
    this.#gate = gate;
    this.#isInUse = isInUse;
  }

  /** Throws QuorateError if `addVm` would, but changes nothing. */
  check(vm: string, parsed: VmDefinition): void {
    const vmEntry = gatedVm(vm, parsed);
    checkVms({ gatedVms: [vmEntry], storage: endpointsOf(parsed), networks: networksOf(parsed) });
    const other = this.#namesByNumber.get(vmEntry.number);
    if (other === undefined || other === vm || !this.#isInUse(other)) return;
    throw new QuorateError(
      "MACHINE_BUSY",
      `${other} is still active on this host, with the UUID of ${vm} or one that counts as the same.`,
      `Wait until it has ended (quorate vm list), or give ${vm} another UUID.`,
    );
  }

  /** Throws QuorateError, and changes nothing, if this VM cannot be gated. */
  addVm(vm: string, parsed: VmDefinition): void {
    this.check(vm, parsed);
    const { number, nicCount } = gatedVm(vm, parsed);
    const before = this.#vms.get(vm);
    if (before !== undefined) this.#namesByNumber.delete(before.number);
    this.#vms.delete(this.#namesByNumber.get(number) ?? vm);
    // A running VM keeps the NICs that its new definition lacks.
    const nicsBefore = before?.number === number ? before.nicCount : 0;
    this.#vms.set(vm, { ...before, vm, number, nicCount: Math.max(nicCount, nicsBefore) });
    this.#namesByNumber.set(number, vm);
    this.addStorage(parsed);
  }

  /** Extends the VM's gate to the taps that it runs with, and returns those of `added` that it covers. Throws QuorateError. */
  async gateTaps(
    vm: string,
    { nicCount, added }: { nicCount: number; added: readonly string[] },
    confirm: () => Promise<readonly string[]>,
  ): Promise<readonly string[]> {
    const before = this.#vms.get(vm);
    if (before === undefined) return [];
    const vmEntry: GatedVm = {
      ...before,
      nicCount: Math.max(nicCount, before.nicCount),
      ...(added.length > 0 && { hasAddedTaps: true }),
    };
    checkVms({ gatedVms: [vmEntry], storage: [], networks: [] });
    this.#vms.set(vm, vmEntry);
    if (added.length === 0) return [];
    await this.load();
    return await this.#gate.groupTaps({ number: before.number, taps: added, confirm });
  }

  has(vm: string): boolean {
    return this.#vms.has(vm);
  }

  numberOf(vm: string): number | undefined {
    return this.#vms.get(vm)?.number;
  }

  nameOf(number: number): string | undefined {
    return this.#namesByNumber.get(number);
  }

  get hasTables(): boolean {
    return this.#inKernel !== null;
  }

  /** Whether the kernel's tables have this VM in its current form, so that its gate can be renewed without a load. */
  isLoaded(vm: string): boolean {
    const [wanted, loaded] = [this.#vms.get(vm), this.#inKernel?.get(vm)];
    return wanted !== undefined && wanted.number === loaded?.number && wanted.nicCount === loaded.nicCount;
  }

  /** Adds only the storages of a definition, for a running VM whose disks have changed. Throws like `addVm`. */
  addStorage(parsed: VmDefinition): void {
    const [storage, networks] = [endpointsOf(parsed), networksOf(parsed)];
    checkVms({ gatedVms: [], storage, networks });
    for (const each of storage) this.#storage.set(`${each.address} ${each.port}`, each);
    this.#addNetworks(networks);
  }

  /** Sets the definition from which the VM's instance was started, or is about to be. */
  setRunningDefinition({ xml, parsed }: KnownDefinition): void {
    const number = vmNumber(parsed.uuid);
    const networks = networksOf(parsed);
    // A VM with an iSCSI portal or a web server is not confined, since those may be anywhere. The lease still covers
    // them.
    if (networks.length > 0 && !hasUnnamedServers(xml)) this.#confined.add(number);
    else this.#confined.delete(number);
    this.#addNetworks(networks);
    const hooked = parsed.nics
      .filter(({ gated }) => gated)
      .flatMap((nic, index) => (nic.hooked === true ? index : []));
    if (hooked.length > 0)
      this.#hooked.set(number, [...new Set([...(this.#hooked.get(number) ?? []), ...hooked])]);
    // With user-mode networking, the guest's connections belong to the QEMU process, and closing them would lose data.
    if (parsed.nics.every(({ gated }) => gated)) this.#exempt.delete(number);
    else this.#exempt.add(number);
  }

  configure(storage: readonly StorageEndpoint[], networks: readonly StorageNetwork[] = []): void {
    this.#configured = storage;
    this.#addNetworks(networks);
  }

  /** Lets every VM that libvirt starts as its own user reach the storages, from the next load on. */
  admitLibvirtUser(isAdmitted: boolean): void {
    this.#admitsLibvirtUser = isAdmitted;
  }

  #addNetworks(networks: readonly StorageNetwork[]): void {
    for (const each of networks) this.#networks.set(`${each.network} ${each.ports}`, each);
  }

  /**
   * Call this when an unmanaged VM may have ended. The next load then checks whether its user must still be let
   * through.
   */
  recheckOutsiders(): void {
    if (this.#gate.hasUnmanagedVms) this.#loaded = "";
  }

  /** Call this when a tap may have been created. Open vSwitch ports are then hooked again after the next load. */
  recheckPorts(): void {
    this.#hookedLast = "";
  }

  /** Resolves when the VM's Open vSwitch ports, if it has any, are behind the gate. Throws QuorateError. */
  async hookPorts(vm: string): Promise<void> {
    if (!this.#hooked.has(this.#vms.get(vm)?.number ?? -1)) return;
    this.recheckPorts();
    const problem = (await this.unhookedPorts()).get(vm);
    if (problem !== undefined) throw problem;
  }

  /** Returns the VMs with an Open vSwitch port that is not behind the gate, after retrying earlier failures. */
  async unhookedPorts(): Promise<ReadonlyMap<string, QuorateError>> {
    if (this.#unhooked.size > 0) this.recheckPorts();
    await this.#hook();
    return this.#unhooked;
  }

  #hook(): Promise<void> {
    return this.#enqueueHooking(() =>
      this.#hookNow().catch((error: unknown) => {
        this.recheckPorts();
        throw error;
      }),
    );
  }

  async #hookNow(): Promise<void> {
    const vms = [...this.#vms.values()].flatMap((vmEntry) => {
      const hookedNics = this.#hooked.get(vmEntry.number);
      return hookedNics === undefined ? [] : { ...vmEntry, hookedNics };
    });
    const wanted = JSON.stringify(vms);
    if (wanted === this.#hookedLast) return;
    this.#hookedLast = wanted;
    const failures = [...(await this.#gate.hookPorts(vms))];
    this.#unhooked = new Map(failures.map(([vm, error]) => [vm, unhookedError(vm, error)]));
  }

  /** Call this when the cluster manages any VM. Its taps must then be blocked on every host. */
  require(): void {
    this.#isRequired = true;
  }

  /** A cluster that only watches leaves the packet filter alone (ADR 84). In doubt, the tables are needed. */
  async isNeeded(): Promise<boolean> {
    const isKnown = () =>
      this.#isRequired ||
      this.#vms.size + this.#storage.size + this.#networks.size + this.#configured.length > 0;
    if (!isKnown() && (await this.#gate.isInUse().catch(() => true))) this.require();
    return isKnown();
  }

  /** Forces the next load, because the tables may have been deleted. */
  invalidate(): void {
    this.#loaded = "";
    this.#inKernel = null;
    this.recheckPorts();
  }

  /**
   * Returns, once, the gates that the last load found open, or null. After a restart that saves an inspection while the
   * leases are running out. Code that opens or closes a gate must call this first, to discard the stale result.
   */
  takeOpenGates(): OpenGates | null {
    const found = this.#found;
    this.#found = null;
    if (found === null) return null;
    const pastUs = (performance.now() - found.atMs) * 1000;
    return found.open
      .map((each) => ({ ...each, remainingUs: each.remainingUs - pastUs }))
      .filter(({ remainingUs }) => remainingUs > 0);
  }

  /**
   * Loads the ruleset into the kernel, unless it is unchanged. Throws QuorateError. Open vSwitch ports are hooked
   * afterwards, so that no renewal or start waits for the port of another VM.
   */
  load(): Promise<void> {
    const queued = this.#enqueueLoad(() => this.#loadNow());
    if (this.#hooked.size > 0) void queued.then(() => this.#hook()).catch(() => undefined);
    return queued;
  }

  /** Loads any changes, unless the first load, or one that repairs the tables, is still to come. */
  async refresh(): Promise<void> {
    if (this.#inKernel !== null) await this.load();
  }

  async #loadNow(): Promise<void> {
    if (!(await this.isNeeded())) return;
    const vms = [...this.#vms.values()]
      .map((vmEntry) => ({
        ...vmEntry,
        ...(this.#confined.has(vmEntry.number) ? { confined: true as const } : {}),
        ...(this.#hooked.has(vmEntry.number) ? { hookedNics: this.#hooked.get(vmEntry.number) ?? [] } : {}),
        ...(this.#exempt.has(vmEntry.number) ? {} : { leased: true as const }),
      }))
      .sort((left, right) => left.number - right.number);
    const storage = new Map(this.#storage);
    for (const each of this.#configured) storage.set(`${each.address} ${each.port}`, each);
    const networks = [...this.#networks.keys()].sort().flatMap((key) => this.#networks.get(key) ?? []);
    const endpoints = [...storage.keys()]
      .sort()
      .flatMap((key) => storage.get(key) ?? [])
      // An endpoint inside a storage network is covered by that network's rule, which allows for users other than VMs.
      .filter((endpoint) => !isWithin(endpoint, networks))
      // The rule would cut the kernel off from its LUNs. The lease still covers every connection of a VM (ADR 16).
      .filter((endpoint) => !this.#isKernelPortal(endpoint));
    const libvirtUser = networks.length === 0 ? undefined : libvirtAccount().user;
    const admittedUsers = this.#admitsLibvirtUser || this.#needsLibvirtUser() ? [libvirtAccount().user] : [];
    const options = { libvirtUser, admittedUsers };
    const wanted = JSON.stringify([vms, endpoints, networks, options]);
    if (wanted === this.#loaded) return;
    const atMs = performance.now();
    const open = await this.#gate.load(vms, endpoints, networks, options);
    this.#found = open === null ? null : { open, atMs };
    this.#loaded = wanted;
    // The load may have found the ports' table changed, and only hooking them again repairs it.
    this.recheckPorts();
    this.#inKernel = new Map(vms.map((vmEntry) => [vmEntry.vm, vmEntry]));
  }
}

function unhookedError(vm: string, { code, message, hint }: QuorateError): QuorateError {
  return new QuorateError(
    code,
    `The Open vSwitch port of ${vm} cannot be cut off on this host: ${message}`,
    hint,
  );
}
