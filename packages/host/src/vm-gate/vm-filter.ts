import type { QuorateError } from "@quorate/contracts";
import type { LeaseFilter } from "../gate/kernel-filter.ts";
import type { StorageEndpoint, StorageNetwork } from "../storage/endpoints.ts";
import { storageLinkName, vmUser, tapName } from "../definition/vm-number.ts";
import type { LeasedUsers } from "./lease-ruleset.ts";
import type { AddedTaps } from "./tap-groups.ts";
import type { GatedVm, VmOpening } from "./vm-gate.ts";

export interface GatedResources {
  readonly gatedVms: readonly GatedVm[];
  readonly storage: readonly StorageEndpoint[];
  readonly networks: readonly StorageNetwork[];
  /**
   * The users of unmanaged VMs that were connected to this storage before it was gated, or are admitted. Their traffic is let through.
   */
  readonly unmanagedUsers: readonly number[];
  /** The user of VMs that are started by hand, if the networks need a rule for it. */
  readonly libvirtUser: number | null;
}

export const NOTHING_GATED: GatedResources = {
  gatedVms: [],
  storage: [],
  networks: [],
  unmanagedUsers: [],
  libvirtUser: null,
};

/** What to open for one VM. */
export interface SelectedOpening {
  readonly gatedVm: GatedVm;
  readonly network: boolean;
  readonly storage: boolean;
  readonly endless: boolean;
  /** It is added to the timeout of the lease. */
  readonly graceMs: number;
}

export function graceMsOf({ graceUs = 0 }: VmOpening): number {
  return Math.floor(graceUs / 1000);
}

/**
 * A hundred years stands for "no expiry", because an element without any timeout counts as tampering and is removed.
 */
export const ENDLESS_DAYS = 36_500;

export interface VmReading {
  readonly differences: readonly string[];
  /** The open VMs, sorted by name. */
  readonly open: readonly (VmOpening & { readonly remainingUs: number })[];
  /** Open taps and users that belong to no loaded VM. A previous process opened them, and they will expire. */
  readonly unknownOpen: readonly string[];
}

/** The filter for VMs. `shut` takes VM names, and ignores unknown ones. */
export interface VmFilter extends LeaseFilter<GatedResources, SelectedOpening, VmReading> {
  /** What the last `load` found open; null if it had to change the tables. */
  readonly found: VmReading["open"] | null;
  /** Whether a `load` found the tables missing or changed, and could not write them again. */
  readonly isDamaged: boolean;
  isInUse(): Promise<boolean>;
  /** Attaches the gate to those of these taps that exist, and returns those for which that failed. */
  hook(taps: readonly string[]): Promise<ReadonlyMap<string, QuorateError>>;
  groupTaps(added: AddedTaps): Promise<readonly string[]>;
}

/** An open tap or user, and the time until it expires. */
export interface OpenElement {
  readonly key: string;
  readonly remainingUs: number;
}

/** Maps open taps and users to their VMs. A VM's network counts as open if a tap or its device group is. */
export function readOpenings(
  gatedVms: readonly GatedVm[],
  found: { readonly taps: readonly OpenElement[]; readonly users: readonly OpenElement[] },
): Pick<VmReading, "open" | "unknownOpen"> {
  const taps = new Map(found.taps.map(({ key, remainingUs }) => [key, remainingUs]));
  const users = new Map(found.users.map(({ key, remainingUs }) => [key, remainingUs]));
  const take = (from: Map<string, number>, key: string): number => {
    const remainingUs = from.get(key) ?? 0;
    from.delete(key);
    return remainingUs;
  };
  const open: (VmOpening & { remainingUs: number })[] = [];
  for (const gatedVm of gatedVms) {
    const networkUs = Math.max(0, ...[...tapsOf(gatedVm), userOf(gatedVm)].map((tap) => take(taps, tap)));
    const storageUs = Math.max(take(users, userOf(gatedVm)), take(taps, storageLinkOf(gatedVm)));
    const remainingUs = Math.max(networkUs, storageUs);
    if (remainingUs > 0) {
      open.push({ vm: gatedVm.vm, network: networkUs > 0, storage: storageUs > 0, remainingUs });
    }
  }
  open.sort((a, b) => (a.vm < b.vm ? -1 : 1));
  return { open, unknownOpen: [...taps.keys(), ...users.keys()].sort() };
}

export function tapsOf({ number, nicCount }: GatedVm): readonly string[] {
  return Array.from({ length: nicCount }, (_, nic) => tapName(number, nic));
}

/** Every VM has this entry, used or not, so that its gate does not depend on what is known about its disks. */
export function storageLinkOf({ number }: GatedVm): string {
  return storageLinkName(number);
}

export function hookedTapsOf({ number, hookedNics = [] }: GatedVm): readonly string[] {
  return hookedNics.map((nic) => tapName(number, nic));
}

export function confinedUsersOf(gatedVms: readonly GatedVm[]): number[] {
  return gatedVms.flatMap(({ number, confined }) => (confined === true ? [vmUser(number)] : []));
}

export function leasedUsersOf(gatedVms: readonly GatedVm[]): LeasedUsers {
  const usersWhere = (isLeased: boolean) =>
    gatedVms.filter(({ leased }) => (leased === true) === isLeased).map(({ number }) => vmUser(number));
  return { leased: usersWhere(true), exempt: usersWhere(false) };
}

export function userOf({ number }: GatedVm): string {
  return String(vmUser(number));
}
