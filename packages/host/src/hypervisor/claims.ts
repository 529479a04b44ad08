import { QuorateError } from "@quorate/contracts";
import { uuidOf } from "../definition/identity.ts";
import { hasOwnUser } from "../persistent/persistent-definition.ts";
import type { DomainIdentity, ManagedVms, ObservedVm } from "./hypervisor.ts";

interface Source {
  /** Lists the domains that have a process. */
  active(): Promise<readonly DomainIdentity[]>;
  liveXml(uuid: string): Promise<string | undefined>;
}

/**
 * The domains that a driver may change (ADR 89). Any domain can take a name that is free, so commands name the UUID, which
 * libvirt then checks itself.
 */
export class Claims {
  readonly #source: Source;
  /** `isSeen`: the domain is known to run under this name, which it cannot change while it runs. */
  readonly #claims = new Map<string, { readonly uuid: string; readonly isSeen: boolean }>();

  constructor(source: Source) {
    this.#source = source;
  }

  get size(): number {
    return this.#claims.size;
  }

  add({ name, uuid }: DomainIdentity, { isSeen = false } = {}): void {
    this.#claims.set(name, { uuid: uuid.toLowerCase(), isSeen });
  }

  /** Claims a domain that this driver has started. */
  noteStart(name: string, xml: string): void {
    const uuid = uuidOf(xml);
    if (uuid !== null) this.add({ name, uuid }, { isSeen: true });
  }

  /** Whether this domain has taken the name of a claimed one. */
  isNamesake({ name, uuid }: DomainIdentity): boolean {
    const claim = this.#claims.get(name);
    return claim !== undefined && claim.uuid !== uuid;
  }

  /** Returns the UUID for a command, or null if the VM has no process. Throws if the domain of that name is not known to be ours. */
  async uuidOf(name: string): Promise<string | null> {
    const claim = this.#claims.get(name);
    if (claim?.isSeen === true) return claim.uuid;
    const named = (await this.#source.active()).filter((domain) => domain.name === name);
    if (claim !== undefined) return named.some(({ uuid }) => uuid === claim.uuid) ? claim.uuid : null;
    if (named.length === 0) return null;
    throw new QuorateError(
      "MACHINE_UNKNOWN",
      `The domain ${name} is left alone, because nothing proves that it is the managed VM of that name.`,
      "It is checked again automatically, against the UUID in the VM's definition.",
    );
  }

  /** Claims those of the running domains that are managed VMs, and returns the identity of each of the others. */
  async identify(
    names: readonly string[],
    managed: ManagedVms,
  ): Promise<Map<string, Pick<ObservedVm, "identity">>> {
    const active = names.some((name) => managed(name) !== null) ? await this.#source.active() : [];
    const byName = Map.groupBy(active, ({ name }) => name);
    const others = new Map<string, Pick<ObservedVm, "identity">>();
    for (const name of names) {
      const identity = await this.#identifyOne(name, byName.get(name) ?? [], managed);
      if (identity !== undefined) others.set(name, { identity });
    }
    for (const [name, { uuid }] of this.#claims) {
      if (names.includes(name) && !others.has(name)) continue;
      if (managed(name)?.isPlaced === true) this.add({ name, uuid });
      else this.#claims.delete(name);
    }
    return others;
  }

  /** Several domains are `named` alike if their names differ only by blanks at the ends. */
  async #identifyOne(
    name: string,
    named: readonly DomainIdentity[],
    managed: ManagedVms,
  ): Promise<ObservedVm["identity"]> {
    const [vm, [first]] = [managed(name), named];
    if (vm === null || first === undefined) return "unknown";
    const claimed = vm.isPlaced ? this.#claims.get(name)?.uuid : undefined;
    const uuids = claimed === undefined ? vm.uuids.map((uuid) => uuid.toLowerCase()) : [claimed];
    const same = named.find(({ uuid }) => uuids.includes(uuid));
    if (same === undefined && (vm.isComplete || claimed !== undefined)) return "other";
    if (same === undefined && !(await this.#hasOwnUser(first))) return "unknown";
    this.add(same ?? first, { isSeen: true });
    return undefined;
  }

  /** Quorate starts each VM as a user that it derives from the UUID. That is the proof when a definition is lost. */
  async #hasOwnUser({ uuid }: DomainIdentity): Promise<boolean> {
    return hasOwnUser((await this.#source.liveXml(uuid)) ?? "");
  }
}
