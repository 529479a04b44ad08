/** `on_failure: restart`: restarts guests that have panicked, tripped their watchdog or failed their probe. */
import {
  type InstanceReport,
  isLeftUnprotected,
  type NodeId,
  rulesOf,
  VM_RULE_DEFAULTS,
  type VmId,
} from "@quorate/contracts";
import { waitsUntil } from "@quorate/core-step";
import { isLeaving, newestRecord } from "./queries.ts";
import { currentInstance, entryNamed, missingDependencies } from "./readiness.ts";
import { whyNoStart } from "./restart-check.ts";
import { crashLoopText, takeRestart } from "./restart-limit.ts";
import { isIn, type OwnedEntry, type RelocatorContext, type VmEntry } from "./state.ts";
import { changeState } from "./vm-state.ts";

/** A guest that fails together with this many others is not restarted: the cause is probably outside it. */
const MANY_OTHERS = 2;
/** A new master hears the hosts one by one, and must not act on the first failure before it knows of the others. */
const HEAR_ALL_TOKENS = 2;

/** The probes of the whole cluster at this moment. */
interface Probes {
  /** The failing guests, except those that are reachable and may only lack a VM that they need. */
  readonly failing: { vm: VmId; sinceUs: number }[];
  /** The hosts on which some probe passes. */
  readonly passingOn: Set<NodeId>;
}

export function reviewGuests(context: RelocatorContext): void {
  const { rules = [] } = context.state.config.policy;
  const probes: Probes = { failing: [], passingOn: new Set() };
  const watched: [OwnedEntry, InstanceReport][] = [];
  for (const { vm, probe, onFailure } of rules) {
    const entry = entryNamed(context, vm);
    if (entry === undefined) continue;
    const instance = currentInstance(context, entry);
    if (probe !== undefined) noteProbe(context, entry, instance, probes);
    if (onFailure === "restart" && instance !== null && isIn(entry, "placed"))
      watched.push([entry, instance]);
    else entry.restartHold = undefined;
  }
  for (const [entry, instance] of watched) reviewGuest(context, entry, instance, probes);
}

function noteProbe(
  context: RelocatorContext,
  entry: VmEntry,
  instance: InstanceReport | null,
  probes: Probes,
): void {
  const state = instance?.health?.state;
  if (state === "ready" && entry.state.owner !== null) probes.passingOn.add(entry.state.owner);
  const isFailing = state === "failing" || state === "failed";
  entry.failingSinceUs = isFailing ? (entry.failingSinceUs ?? context.nowUs) : undefined;
  if (entry.failingSinceUs === undefined) return;
  if (instance?.health?.isUnreachable === true || missingDependencies(context, entry.vm).length === 0)
    probes.failing.push({ vm: entry.vm, sinceUs: entry.failingSinceUs });
}

function reviewGuest(
  context: RelocatorContext,
  entry: OwnedEntry,
  instance: InstanceReport,
  probes: Probes,
): void {
  const { vm } = entry;
  const { owner } = entry.state;
  const { pausedBy, health } = instance;
  const record = newestRecord(context, vm)?.record;
  // A guest that recovers from a shared cause gets the time for that even if it had not counted as failed yet.
  const shared = entry.failingSinceUs === undefined ? null : sharedCauseOf(context, entry, probes);
  const heardAllAtUs = (entry.failingSinceUs ?? 0) + HEAR_ALL_TOKENS * context.state.config.tokenUs;
  const hasFailed =
    pausedBy !== undefined ||
    (instance.state === "running" && health?.state === "failed" && !waitsUntil(context, heardAllAtUs));
  if (!hasFailed || record?.wanted !== "running" || isLeaving(context, owner)) {
    entry.restartHold = undefined;
    return;
  }
  // A guest with one failing probe may still do other work, so it is not shut down if it could not start again.
  const why =
    (context.quorumStatus.disarmed ? "automatic failover is off" : null) ??
    (isLeftUnprotected(record) ? "it is unprotected" : null) ??
    (context.masterState.moves[vm] === undefined ? null : "it is about to be moved") ??
    (pausedBy === undefined ? (health?.exemption ?? shared ?? whyNoStart(context, entry)) : null);
  if (why !== null) return hold(context, entry, "VM_RESTART_HELD", `is not restarted: ${why}.`);
  if (waitsForHistories(context)) return;
  if (!takeRestart(context, entry))
    return hold(context, entry, "VM_CRASH_LOOP", crashLoopText(context, entry));
  const cause = pausedBy ?? "probe";
  const because = {
    panic: "its guest has panicked",
    watchdog: "its guest's watchdog has expired",
    probe: `its probe has failed (${health?.why ?? "no answer"})`,
  }[cause];
  const message = `${vm} is being restarted, because ${because}.`;
  context.recordReason("VM_GUEST_RESTARTED", message, { vm, node: owner, cause });
  entry.restartHold = undefined;
  entry.mark = undefined;
  changeState(context, entry, {
    name: "restarting",
    owner,
    restart: { to: owner, isByOperator: false, hasFailed: true },
  });
}

/** A process that has just started knows the earlier restarts only from the other hosts' reports. */
function waitsForHistories(context: RelocatorContext): boolean {
  const { state, quorumStatus, masterState } = context;
  const isAnyUnheard = quorumStatus.members.some((node) => state.cluster.reports[node] === undefined);
  return isAnyUnheard && waitsUntil(context, masterState.sinceUs + HEAR_ALL_TOKENS * state.config.tokenUs);
}

function hold(
  context: RelocatorContext,
  entry: VmEntry,
  code: "VM_RESTART_HELD" | "VM_CRASH_LOOP",
  text: string,
): void {
  const { vm } = entry;
  const message = `${vm} ${text}`;
  if (entry.restartHold?.message === message) return;
  entry.restartHold = { code, message };
  context.recordReason(code, message, { vm });
}

/** Returns why the failure of this guest's probe may not be its own fault. That lasts for a `probe_timeout` after its cause. */
function sharedCauseOf(context: RelocatorContext, entry: OwnedEntry, probes: Probes): string | null {
  const { vm, failingSinceUs = 0 } = entry;
  const timeoutMs =
    rulesOf(context.state.config.policy.rules, vm)?.probeTimeoutMs ?? VM_RULE_DEFAULTS.probeTimeoutMs;
  const [needed] = missingDependencies(context, vm);
  let others = 0;
  for (const other of probes.failing) {
    if (other.vm !== vm && Math.abs(other.sinceUs - failingSinceUs) <= timeoutMs * 1000) others += 1;
    if (others === MANY_OTHERS) break;
  }
  const isTogether = others === MANY_OTHERS || (others > 0 && !probes.passingOn.has(entry.state.owner));
  const together = isTogether ? "other guests began to fail their probes at the same time" : null;
  const text = needed === undefined ? together : `it needs ${needed}, which has not been ready`;
  if (text !== null) entry.sharedCause = { text, untilUs: context.nowUs + timeoutMs * 1000 };
  return entry.sharedCause !== undefined && waitsUntil(context, entry.sharedCause.untilUs)
    ? entry.sharedCause.text
    : null;
}
