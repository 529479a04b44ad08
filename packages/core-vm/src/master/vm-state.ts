/** The states of a VM on the master and the transitions between them. See docs/vm-states.md. */
import type { DiskMove, NodeId, PlacementName, Reason, VmId } from "@quorate/contracts";

/** A live migration in progress, as the master tracks it. `target` is the placement that it goes to. */
export interface Migration {
  to: NodeId;
  target: PlacementName;
  sinceUs: number;
  /** When the master first saw that the source had released the VM. Null until then. */
  leftAtUs: number | null;
  /**
   * The migration is being cancelled, so the source is ordered to keep the VM. It ends when the source reports that it
   * has kept the VM, or that the migration completed first.
   */
  cancelled: boolean;
  /** An operator cancelled the migration. */
  byOperator?: boolean;
  /** Why else the source is ordered to keep the VM, as a clause. The cause may be over by the time that it has done so. */
  interruption?: string;
  /** The incarnation of the target that last reported that it is ready for the VM. */
  readyIncarnation?: number | undefined;
  /** The migration was taken over from an earlier master, and its target has not answered this one yet. */
  awaitsTarget?: boolean;
  /** An operator's bandwidth limit for this migration. */
  bandwidthMibPerS?: number | undefined;
  /** The local disks that go along. A new master does not know them, and both hosts have what they need by then. */
  disks?: DiskMove | undefined;
  /** The elapsed time in the source's latest progress report. `sinceUs` is when that report arrived. */
  reportedMs?: number;
}

/** A move by restart: the VM ends on its owner, and is then started on `to` if that is still possible. */
interface Restart {
  to: NodeId;
  /** An operator asked for the move, so affinity and anti-affinity groups do not apply on `to`. */
  isByOperator: boolean;
  /** The guest has failed, and `on_failure: restart` allows its host to force it off. */
  hasFailed?: true;
  /** An operator has withdrawn the restart. */
  isCancelled?: true;
}

/**
 * What the master is doing with a VM. Whether the guest actually runs is in its host's report. A value is never
 * modified, because the master's state before and after a step share it.
 */
export type VmState = Readonly<
  /** No host has the VM. It is stopped, or waits for a host. */
  | { name: "unplaced"; owner: null }
  /** The owner is ordered to run the VM, or to shut it down if its record says so. */
  | { name: "placed"; owner: NodeId }
  /** The owner is the source of a live migration. */
  | { name: "migrating"; owner: NodeId; migration: Readonly<Migration> }
  /** The owner shuts the VM down, so that another host can start it. */
  | { name: "restarting"; owner: NodeId; restart: Restart }
  /** The owner is stopping and shuts the VM down, because it cannot be migrated live. */
  | { name: "stopping-with-host"; owner: NodeId }
  /** The VM has lost its storage or its network on the owner, which destroys it without a shutdown. */
  | { name: "stranded"; owner: NodeId; restart: Restart }
  /** The VM has ended on its previous owner as ordered, and waits for its next start. */
  | { name: "between-hosts"; owner: null; restart: Restart }
>;

export type VmStateName = VmState["name"];

/**
 * The states that may follow each state. `placed` may follow every state with an owner, itself included, because the VM
 * of a fenced owner is placed anew whatever it was doing.
 */
export const TRANSITIONS: Readonly<Record<VmStateName, readonly VmStateName[]>> = {
  unplaced: ["placed"],
  placed: ["placed", "unplaced", "migrating", "restarting", "stopping-with-host", "stranded"],
  migrating: ["placed", "unplaced"],
  restarting: ["placed", "stranded", "between-hosts"],
  "stopping-with-host": ["placed", "stranded", "between-hosts"],
  stranded: ["placed", "between-hosts"],
  "between-hosts": ["placed"],
};

interface HasState {
  readonly vm: VmId;
  readonly state: VmState;
}

interface ReasonLog {
  readonly reasons: { push(reason: Reason): unknown };
}

/**
 * Moves a VM to another state and logs it. No other function does. A transition that is not in the table is a bug, and
 * throws, so that the step sends no order that rests on it.
 */
export function changeState({ reasons }: ReasonLog, entry: HasState, next: VmState): void {
  const { vm } = entry;
  const [from, to] = [entry.state.name, next.name];
  if (!TRANSITIONS[from].includes(to)) throw new Error(`${vm} cannot go from state ${from} to ${to}.`);
  Object.assign(entry, { state: next });
  const message = `The state of ${vm} changed from ${from} to ${to}.`;
  reasons.push({ code: "VM_STATE_CHANGED", message, facts: { vm, from, to } });
}

/** Updates the data of a VM's live migration, if it has one. The VM stays in its state. */
export function updateMigration(entry: HasState, change: Partial<Migration>): void {
  const { state } = entry;
  if (state.name !== "migrating") return;
  Object.assign(entry, { state: { ...state, migration: { ...state.migration, ...change } } });
}

/** Takes a VM from its owner, if it has one. A VM that was to be restarted elsewhere keeps its target. */
export function dropOwner(log: ReasonLog, entry: HasState): void {
  if (entry.state.owner === null) return;
  const restart = restartOf(entry.state);
  if (restart === null) changeState(log, entry, { name: "unplaced", owner: null });
  else changeState(log, entry, { name: "between-hosts", owner: null, restart });
}

export function migrationOf(state: VmState | undefined): Readonly<Migration> | null {
  return state?.name === "migrating" ? state.migration : null;
}

/**
 * Returns the move by restart that the VM is in, if any. The target of a VM that stops with its host is that host, which
 * takes no VMs while it stops, so the planner is free to choose.
 */
export function restartOf(state: VmState | undefined): Restart | null {
  if (state?.name === "stopping-with-host") return { to: state.owner, isByOperator: false };
  return state !== undefined && "restart" in state ? state.restart : null;
}

/** Returns the target of the VM's live migration or move by restart, if it is in one. */
export function destinationOf(state: VmState): NodeId | null {
  return (migrationOf(state) ?? restartOf(state))?.to ?? null;
}
