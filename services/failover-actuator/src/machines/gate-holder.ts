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
 * What the gate holds: every VM that this process has heard of, and every storage and network that one of them or the
 * configuration names. Each VM is validated before it is added, so that no VM can make the load fail for the others.
 * A storage is never dropped while the process lives, because it would then be open to what is left of an old instance.
 */
export class GateHolder {
  readonly #gate: VmGate;
  readonly #isInUse: (vm: string) => boolean;
  readonly #machines = new Map<string, GatedVm>();
  readonly #namesByNumber = new Map<number, string>();
  /** By address and port. */
  readonly #storage = new Map<string, StorageEndpoint>();
  readonly #networks = new Map<string, StorageNetwork>();
  /** Machines that reach nothing but what is held, by their numbers. */
  readonly #confined = new Set<number>();
  /** The numbers of VMs whose running process has a NIC that no gate holds; all others send only under the lease. */
  readonly #exempt = new Set<number>();
  /** The NICs that are, or have been, Open vSwitch ports, by the VM's number. None is dropped, because it may still run. */
  readonly #hooked = new Map<number, number[]>();
  #configured: readonly StorageEndpoint[] = [];
  #loaded = "";
  /** The VMs with such ports at the last attempt to hook them; empty when another attempt is due. */
  #hookedLast = "";
  #unhooked: ReadonlyMap<string, QuorateError> = new Map();
  #hooking: Promise<void> = Promise.resolve();
  /** The VMs of the last successful load; null when the tables may be gone. */
  #inKernel: ReadonlyMap<string, GatedVm> | null = null;
  #found: { readonly open: OpenGates; readonly atMs: number } | null = null;
  #loading: Promise<void> = Promise.resolve();

  /** A VM for which `isInUse` is false gives up its number to another VM that needs it: a renamed one, for example. */
  constructor(gate: VmGate, isInUse: (vm: string) => boolean) {
    this.#gate = gate;
    this.#isInUse = isInUse;
  }

  /** Throws QuorateError where `hold` would, and changes nothing. */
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

  /** Throws QuorateError if this VM cannot be held; nothing has changed then. */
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

  /** Whether the kernel holds this VM as it is known now, so that its gate can be renewed without a load. */
  isLoaded(vm: string): boolean {
    const [wanted, loaded] = [this.#machines.get(vm), this.#inKernel?.get(vm)];
    return wanted !== undefined && wanted.number === loaded?.number && wanted.nicCount === loaded.nicCount;
  }

  /** The storages of a definition by which something runs that is defined otherwise by now. Throws as `hold`. */
  holdStorage(meaning: VmDefinition): void {
    const [storage, networks] = [endpointsOf(meaning), networksOf(meaning)];
    checkVms({ machines: [], storage, networks });
    for (const each of storage) this.#storage.set(`${each.address} ${each.port}`, each);
    this.#holdNetworks(networks);
  }

  /** Says by which definition the VM's process runs, or is about to be started. */
  runsBy({ xml, meaning }: KnownDefinition): void {
    const number = vmNumber(meaning.uuid);
    const networks = networksOf(meaning);
    // An iSCSI portal or a web server may be anywhere. The lease covers those connections too.
    if (networks.length > 0 && !hasUnnamedServers(xml)) this.#confined.add(number);
    else this.#confined.delete(number);
    this.#holdNetworks(networks);
    const hooked = meaning.nics
      .filter(({ gated }) => gated)
      .flatMap((nic, index) => (nic.hooked === true ? index : []));
    if (hooked.length > 0)
      this.#hooked.set(number, [...new Set([...(this.#hooked.get(number) ?? []), ...hooked])]);
    // With user-mode networking the guest's own connections are those of the process, and would lose data when closed.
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

  /** An unmanaged VM may have ended, so the next load checks again whether its user is still let through. */
  reviewOutsiders(): void {
    if (this.#gate.hasOutsiders) this.#loaded = "";
  }

  /** A tap may have been created. An Open vSwitch port gets its hooks after the next load, which this makes sure of. */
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

  /** The VMs with an Open vSwitch port that is not behind the gate. Tries again where that failed before. */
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

  /** The tables may not be there any more. */
  invalidate(): void {
    this.#loaded = "";
    this.#inKernel = null;
    this.reviewPorts();
  }

  /**
   * What the last load found open, once: after a restart that saves a reading, and leases are running out. Null when nobody
   * knows it any more; whoever changes what is open takes it away.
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
   * Makes the kernel hold all that is known; costs nothing when it does already. Throws QuorateError. Open vSwitch ports
   * are hooked afterwards, so that no renewal or start waits for the port of another VM.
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
      // Held with its network, which is not the machines' alone.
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
