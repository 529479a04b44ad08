/** The domains that have no placement here, and the only two ways by which one becomes a VM's instance (ADR 89). */
import {
  type InstanceReport,
  type InstanceState,
  type PlacementName,
  runningDefinition,
  type VmId,
  type VmRecord,
} from "@quorate/contracts";
import { waitsUntil } from "@quorate/core-step";
import { isGivenUp, runsHandedBack } from "../placement.ts";
import { instanceKey, type SeenInstance } from "./operations.ts";
import { isOver, type VmFacts } from "./facts.ts";
import { factsFor, isPlacedHere, type UnmanagedDomain, type VmContext, type VmHostState } from "./state.ts";
import { activeVms } from "./idle.ts";

/** The state of whichever domain has this name here, managed or not. */
export function domainStateOf(
  { vms, unmanagedDomains }: Pick<VmHostState, "vms" | "unmanagedDomains">,
  name: string,
): InstanceState | null {
  return vms[name]?.instance?.state ?? unmanagedDomains[name]?.state ?? null;
}

/** Whether a domain with another UUID has the VM's name here. */
export function isNameTaken({ unmanagedDomains }: VmHostState, vm: VmId): boolean {
  return unmanagedDomains[vm]?.identity === "other";
}

/** Whether a domain without a placement may be this VM: it was started by hand, or this host has lost its record. */
export function mayRunUnplaced(state: VmHostState, vm: VmId): boolean {
  return state.unmanagedDomains[vm] !== undefined && !isNameTaken(state, vm);
}

/**
 * Returns the definitions that have the UUID of the managed VM with this name, or null if there is no such VM. `newest` is
 * its record in the cluster. Unless the list `isComplete`, an instance may have been started from yet another one.
 */
export function identityOf(state: Readonly<VmHostState>, name: VmId, newest: VmRecord | null) {
  const isPlaced = isPlacedHere(state, name);
  const own = state.vms[name]?.record;
  const record = own?.released === null ? own : newest;
  // Only the process with which a VM was released keeps its placement. Any other one is its administrator's.
  if (!isPlaced && record?.handedBack !== undefined)
    return runsHandedBack(record) ? { isPlaced, definitions: [], isComplete: true } : null;
  if (record === null || isGivenUp(record))
    return isPlaced || isOrderedAway(state, name) ? { isPlaced, definitions: [], isComplete: false } : null;
  const definitions = [...new Set([runningDefinition(record), record.definition])];
  return { isPlaced, definitions, isComplete: !isPlaced || record.started != null };
}

/** Whether the master wants no instance of the VM here, or one of a placement. */
function isOrderedAway({ orders, vms }: Readonly<VmHostState>, vm: VmId): boolean {
  const [order, facts] = [orders[vm]?.order, vms[vm]];
  if (order === undefined || facts === undefined) return false;
  return order.kind === "destroy" ? !order.forget : !isOver(facts, order.placement);
}

/** Whether the master takes a domain for a second instance, and this host cannot tell yet. */
export function hasDisputedDomain(state: VmHostState): boolean {
  return Object.keys(state.unmanagedDomains).some(
    (name) => mayRunUnplaced(state, name) && isOrderedAway(state, name),
  );
}

/** Takes the unmanaged domains out of an inspection, and returns the instances. */
export function separateUnmanaged(context: VmContext, seen: readonly SeenInstance[]): SeenInstance[] {
  const { state } = context;
  const before = state.unmanagedDomains;
  state.unmanagedDomains = {};
  for (const { name, identity } of Object.values(before))
    if (identity !== "other") state.unmanagedDomains[name] = { name, state: "ended", identity: "unknown" };
  const instances = seen.filter((each) => isInstance(state, each));
  for (const { vm } of instances) delete state.unmanagedDomains[vm];
  for (const { vm, state: now, identity, condition } of seen.filter((each) => !isInstance(state, each))) {
    state.unmanagedDomains[vm] = {
      name: vm,
      state: now,
      ...(identity && { identity }),
      ...(condition && { condition }),
    };
    if (before[vm] === undefined)
      context.recordReason("VM_FOREIGN", `${vm} runs here, but Quorate did not start it.`, { vm });
  }
  return instances;
}

/** An unknown identity must not end a placed instance, or its VM would be started elsewhere while it runs. */
function isInstance(state: VmHostState, { vm, identity }: SeenInstance): boolean {
  if (identity === "other") return false;
  return isPlacedHere(state, vm) || (identity === undefined && state.vms[vm]?.instance != null);
}

/** Finds the second instances. That takes both the VM's UUID and the master's order, for as long as the domain lives. */
export function reviewUnmanaged(context: VmContext): void {
  const { state } = context;
  for (const facts of activeVms(state)) if (facts.instance?.placement === null) reprieve(state, facts);
  for (const domain of Object.values(state.unmanagedDomains)) {
    if (domain.state === "ended") forgetOnceQuiet(context, domain);
    else if (domain.identity === undefined && isOrderedAway(state, domain.name))
      makeInstance(context, domain, null);
  }
}

function reprieve(state: VmHostState, facts: VmFacts): void {
  const { vm, instance } = facts;
  if (instance === null || state.operations[instanceKey(vm)] !== undefined) return;
  if (!mayRunUnplaced(state, vm) && (instance.state === "ended" || isOrderedAway(state, vm))) return;
  state.unmanagedDomains[vm] ??= { name: vm, state: instance.state };
  facts.instance = null;
}

/** Makes a domain the instance of a VM that an operator has just made managed. Returns whether there was one. */
export function adoptDomain(context: VmContext, vm: VmId, placement: PlacementName): boolean {
  const domain = context.state.unmanagedDomains[vm];
  if (domain === undefined || domain.identity === "other") return false;
  makeInstance(context, domain, placement);
  context.state.instancesStale = true;
  return true;
}

function makeInstance(
  { state, nowUs }: VmContext,
  domain: UnmanagedDomain,
  placement: PlacementName | null,
): void {
  const facts = factsFor(state, domain.name);
  delete state.unmanagedDomains[domain.name];
  facts.instance = { state: domain.state, placement, sinceUs: nowUs, condition: domain.condition };
  Object.assign(facts, { destroyed: false, wasOut: true, hasLeftovers: true });
}

/** The domain may have been a managed VM whose record was lost, and whose gate an earlier incarnation left open. */
function forgetOnceQuiet(context: VmContext, { name }: UnmanagedDomain): void {
  const { vms, config, startedAtUs, unmanagedDomains } = context.state;
  const facts = vms[name];
  const closedAtUs =
    facts === undefined ? startedAtUs + config.tokenUs : Math.max(facts.openUntilUs, facts.quietSinceUs);
  if (!waitsUntil(context, closedAtUs + config.storageSettleUs)) delete unmanagedDomains[name];
}

/**
 * Masters of all versions go by the name alone. A domain that only has a VM's name is therefore left out, or they would
 * wait for its end before they start that VM or readmit this host.
 */
export function unmanagedReports(state: VmHostState): InstanceReport[] {
  return Object.values(state.unmanagedDomains)
    .filter(({ name }) => mayRunUnplaced(state, name) && state.vms[name]?.instance == null)
    .map(({ name, state: now, condition }) => ({
      ...{ vm: name, state: now, placement: null, confirmed: false, wasOut: true },
      ...(condition && { condition }),
    }));
}
