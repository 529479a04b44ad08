import type { QuorateError } from "@quorate/contracts";
import type { LeaseFilter } from "../gate/kernel-filter.ts";
import type { StorageEndpoint, StorageNetwork } from "../hypervisor/hypervisor.ts";
import { vmUser, tapName } from "../hypervisor/machine-number.ts";
import type { LeasedUsers } from "./lease-ruleset.ts";
import type { GatedVm, VmOpening } from "./machine-gate.ts";

export interface HeldVms {
  readonly machines: readonly GatedVm[];
  readonly storage: readonly StorageEndpoint[];
  readonly networks: readonly StorageNetwork[];
  /** Users of machines that nobody has taken under care and that were at these storages first: they are left alone. */
  readonly outsiders: readonly number[];
}

export const NOTHING_HELD: HeldVms = { machines: [], storage: [], networks: [], outsiders: [] };

/** What is to be opened for one machine. */
export interface SelectedOpening {
  readonly machine: GatedVm;
  readonly network: boolean;
  readonly storage: boolean;
  readonly endless: boolean;
}

/** A hundred years. An element without any timeout is somebody else's, and is taken away. */
export const ENDLESS_DAYS = 36_500;

export interface VmReading {
  readonly differences: readonly string[];
  /** Sorted by the machines' names. */
  readonly open: readonly (VmOpening & { readonly remainingUs: number })[];
  /** Open for machines that are not held: a predecessor's, which run out. */
  readonly strangers: readonly string[];
}

/** What holds the machines; names are those of machines, and unknown ones have nothing to shut. */
export interface VmFilter extends LeaseFilter<HeldVms, SelectedOpening, VmReading> {
  /** What the last `load` found open; null when it had something to change. */
  readonly found: VmReading["open"] | null;
  /** Whether a `load` found the tables missing or changed, and could not write them again. */
  readonly isDamaged: boolean;
  /** Attaches the gate to those of these taps that exist, and returns those for which that failed. */
  hook(taps: readonly string[]): Promise<ReadonlyMap<string, QuorateError>>;
}

/** What one tap or one user has left. */
export interface OpenElement {
  readonly key: string;
  readonly remainingUs: number;
}

/** Whose taps and users these are. What is open for a part of a machine's taps counts as open for its network. */
export function readOpenings(
  machines: readonly GatedVm[],
  found: { readonly taps: readonly OpenElement[]; readonly users: readonly OpenElement[] },
): Pick<VmReading, "open" | "strangers"> {
  const taps = new Map(found.taps.map(({ key, remainingUs }) => [key, remainingUs]));
  const users = new Map(found.users.map(({ key, remainingUs }) => [key, remainingUs]));
  const take = (from: Map<string, number>, key: string): number => {
    const remainingUs = from.get(key) ?? 0;
    from.delete(key);
    return remainingUs;
  };
  const open: (VmOpening & { remainingUs: number })[] = [];
  for (const machine of machines) {
    const networkUs = Math.max(0, ...tapsOf(machine).map((tap) => take(taps, tap)));
    const storageUs = take(users, userOf(machine));
    const remainingUs = Math.max(networkUs, storageUs);
    if (remainingUs > 0) {
      open.push({ vm: machine.vm, network: networkUs > 0, storage: storageUs > 0, remainingUs });
    }
  }
  open.sort((a, b) => (a.vm < b.vm ? -1 : 1));
  return { open, strangers: [...taps.keys(), ...users.keys()].sort() };
}

export function tapsOf({ number, nicCount }: GatedVm): readonly string[] {
  return Array.from({ length: nicCount }, (_, nic) => tapName(number, nic));
}

export function hookedTapsOf({ number, hookedNics = [] }: GatedVm): readonly string[] {
  return hookedNics.map((nic) => tapName(number, nic));
}

export function confinedUsersOf(machines: readonly GatedVm[]): number[] {
  return machines.flatMap(({ number, confined }) => (confined === true ? [vmUser(number)] : []));
}

export function leasedUsersOf(machines: readonly GatedVm[]): LeasedUsers {
  const usersWhere = (isLeased: boolean) =>
    machines.filter(({ leased }) => (leased === true) === isLeased).map(({ number }) => vmUser(number));
  return { leased: usersWhere(true), exempt: usersWhere(false) };
}

export function userOf({ number }: GatedVm): string {
  return String(vmUser(number));
}
