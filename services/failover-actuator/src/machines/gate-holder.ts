import { QuorateError } from "@quorate/contracts";
import {
  checkVms,
  type GatedVm,
  hasUnnamedServers,
  isWithin,
  type VmDefinition,
  type VmGate,
  type VmGateInspection,
  vmNumber,
  type StorageEndpoint,
  type StorageNetwork,
} from "@quorate/host";
import { endpointsOf, gatedVm, type KnownDefinition, networksOf } from "./definitions.ts";

type OpenGates = VmGateInspection["open"];

/**
 * The desired content of the VM gate's nftables tables: every VM that this process knows of, and every storage and
 * network that a VM or the configuration names. Each VM is validated before it is added, so that it cannot make the
 * load fail for the others. A storage is never removed while the process runs, because a leftover instance could then
 * reach it.
 */
export class GateHolder {
  readonly #gate: VmGate;
  readonly #isInUse: (vm: string) => boolean;
  readonly #machines = new Map<string, GatedVm>();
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
  #configured: readonly StorageEndpoint[] = [];
  #loaded = "";
  /** The VMs with such ports at the last attempt to hook them, as JSON. It is empty when another attempt is due. */
  #hookedLast = "";
  #unhooked: ReadonlyMap<string, QuorateError> = new Map();
  #hooking: Promise<void> = Promise.resolve();
  /** The VMs of the last successful load, or null if the tables may have been deleted. */
  #inKernel: ReadonlyMap<string, GatedVm> | null = null;
  #found: { readonly open: OpenGates; readonly atMs: number } | null = null;
  #loading: Promise<void> = Promise.resolve();

  /** A VM for which `isInUse` is false gives up its number to another VM that needs it, for example after a rename. */
  constructor(gate: VmGate, isInUse: (vm: string) => boolean) {
    this.#gate = gate;
    this.#isInUse = isInUse;
  }

  /** Throws QuorateError if `addVm` would, but changes nothing. */
  check(vm: string, meaning: VmDefinition): void {
    const machine = gatedVm(vm, meaning);
    checkVms({ machines: [machine], storage: endpointsOf(meaning), networks: networksOf(meaning) });
    const other = this.#namesByNumber.get(machine.number);
    if (other === undefined || other === vm || !this.#isInUse(other)) return;
    throw new QuorateError(
      "MACHINE_BUSY",
      `${other} is still active on this host, with the UUID of ${vm} or one that counts as the same.`,
      `Wait until it has ended (quorate vm list), or give ${vm} another UUID.`,
    );
  }

  /** Throws QuorateError, and changes nothing, if this VM cannot be gated. */
  hold(vm: string, meaning: VmDefinition): void {
    this.check(vm, meaning);
    const { number, nicCount } = gatedVm(vm, meaning);
    const before = this.#machines.get(vm);
    if (before !== undefined) this.#namesByNumber.delete(before.number);
    this.#machines.delete(this.#namesByNumber.get(number) ?? vm);
    // A running VM keeps the NICs that its new definition lacks.
    const nicsBefore = before?.number === number ? before.nicCount : 0;
    this.#machines.set(vm, { vm, number, nicCount: Math.max(nicCount, nicsBefore) });
    this.#namesByNumber.set(number, vm);
    this.holdStorage(meaning);
  }

  has(vm: string): boolean {
    return this.#machines.has(vm);
  }

  /** Whether the kernel's tables have this VM in its current form, so that its gate can be renewed without a load. */
  isLoaded(vm: string): boolean {
    const [wanted, loaded] = [this.#machines.get(vm), this.#inKernel?.get(vm)];
    return wanted !== undefined && wanted.number === loaded?.number && wanted.nicCount === loaded.nicCount;
  }

  /** Adds only the storages of a definition, for a running VM whose disks have changed. Throws like `addVm`. */
  holdStorage(meaning: VmDefinition): void {
    const [storage, networks] = [endpointsOf(meaning), networksOf(meaning)];
    checkVms({ machines: [], storage, networks });
    for (const each of storage) this.#storage.set(`${each.address} ${each.port}`, each);
    this.#holdNetworks(networks);
  }

  /** Sets the definition from which the VM's instance was started, or is about to be. */
  runsBy({ xml, meaning }: KnownDefinition): void {
    const number = vmNumber(meaning.uuid);
    const networks = networksOf(meaning);
    // A VM with an iSCSI portal or a web server is not confined, since those may be anywhere. The lease still covers
    // them.
    if (networks.length > 0 && !hasUnnamedServers(xml)) this.#confined.add(number);
    else this.#confined.delete(number);
    this.#holdNetworks(networks);
    const hooked = meaning.nics
      .filter(({ gated }) => gated)
      .flatMap((nic, index) => (nic.hooked === true ? index : []));
    if (hooked.length > 0)
      this.#hooked.set(number, [...new Set([...(this.#hooked.get(number) ?? []), ...hooked])]);
    // With user-mode networking, the guest's connections belong to the QEMU process, and closing them would lose data.
    if (meaning.nics.every(({ gated }) => gated)) this.#exempt.delete(number);
    else this.#exempt.add(number);
  }

  configure(storage: readonly StorageEndpoint[], networks: readonly StorageNetwork[] = []): void {
    this.#configured = storage;
    this.#holdNetworks(networks);
  }

  #holdNetworks(networks: readonly StorageNetwork[]): void {
    for (const each of networks) this.#networks.set(`${each.network} ${each.ports}`, each);
  }

  /**
   * Call this when an unmanaged VM may have ended. The next load then checks whether its user must still be let
   * through.
   */
  reviewOutsiders(): void {
    if (this.#gate.hasOutsiders) this.#loaded = "";
  }

  /** Call this when a tap may have been created. Open vSwitch ports are then hooked again after the next load. */
  reviewPorts(): void {
    this.#hookedLast = "";
  }

  /** Resolves when the VM's Open vSwitch ports, if it has any, are behind the gate. Throws QuorateError. */
  async hookPorts(vm: string): Promise<void> {
    if (!this.#hooked.has(this.#machines.get(vm)?.number ?? -1)) return;
    this.reviewPorts();
    const problem = (await this.unhookedPorts()).get(vm);
    if (problem !== undefined) throw problem;
  }

  /** Returns the VMs with an Open vSwitch port that is not behind the gate, after retrying earlier failures. */
  async unhookedPorts(): Promise<ReadonlyMap<string, QuorateError>> {
    if (this.#unhooked.size > 0) this.reviewPorts();
    await this.#hook();
    return this.#unhooked;
  }

  #hook(): Promise<void> {
    const turn = this.#hooking.then(() => this.#hookNow());
    this.#hooking = turn.catch(() => this.reviewPorts());
    return turn;
  }

  async #hookNow(): Promise<void> {
    const machines = [...this.#machines.values()].flatMap((machine) => {
      const hookedNics = this.#hooked.get(machine.number);
      return hookedNics === undefined ? [] : { ...machine, hookedNics };
    });
    const wanted = JSON.stringify(machines);
    if (wanted === this.#hookedLast) return;
    this.#hookedLast = wanted;
    const failures = [...(await this.#gate.hookPorts(machines))];
    this.#unhooked = new Map(failures.map(([vm, error]) => [vm, unhookedError(vm, error)]));
  }

  /** Forces the next load, because the tables may have been deleted. */
  invalidate(): void {
    this.#loaded = "";
    this.#inKernel = null;
    this.reviewPorts();
  }

  /**
   * Returns, once, the gates that the last load found open, or null. After a restart that saves an inspection while the
   * leases are running out. Code that opens or closes a gate must call this first, to discard the stale result.
   */
  takeFound(): OpenGates | null {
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
    const turn = this.#loading.then(() => this.#loadNow());
    this.#loading = turn.catch(() => undefined);
    if (this.#hooked.size > 0) void turn.then(() => this.#hook()).catch(() => undefined);
    return turn;
  }

  async #loadNow(): Promise<void> {
    const machines = [...this.#machines.values()]
      .map((machine) => ({
        ...machine,
        ...(this.#confined.has(machine.number) ? { confined: true as const } : {}),
        ...(this.#hooked.has(machine.number) ? { hookedNics: this.#hooked.get(machine.number) ?? [] } : {}),
        ...(this.#exempt.has(machine.number) ? {} : { leased: true as const }),
      }))
      .sort((left, right) => left.number - right.number);
    const storage = new Map(this.#storage);
    for (const each of this.#configured) storage.set(`${each.address} ${each.port}`, each);
    const networks = [...this.#networks.keys()].sort().flatMap((key) => this.#networks.get(key) ?? []);
    const endpoints = [...storage.keys()]
      .sort()
      .flatMap((key) => storage.get(key) ?? [])
      // An endpoint inside a storage network is covered by that network's rule, which allows for users other than VMs.
      .filter((endpoint) => !isWithin(endpoint, networks));
    const wanted = JSON.stringify([machines, endpoints, networks]);
    if (wanted === this.#loaded) return;
    const atMs = performance.now();
    const open = await this.#gate.load(machines, endpoints, networks);
    this.#found = open === null ? null : { open, atMs };
    this.#loaded = wanted;
    // The load may have found the ports' table changed, and only hooking them again repairs it.
    this.reviewPorts();
    this.#inKernel = new Map(machines.map((machine) => [machine.vm, machine]));
  }
}

function unhookedError(vm: string, { code, message, hint }: QuorateError): QuorateError {
  return new QuorateError(
    code,
    `The Open vSwitch port of ${vm} cannot be cut off on this host: ${message}`,
    hint,
  );
}
