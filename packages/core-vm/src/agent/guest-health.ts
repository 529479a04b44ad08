/**
 * Watches the guests on this host: whether each is ready, and whether a failed probe may be the guest's fault. The
 * master decides about restarts, because only it sees the guests of all hosts.
 */
import {
  type InstanceReport,
  probeText,
  RESTART_WINDOW_MS,
  rulesOf,
  VM_RULE_DEFAULTS,
  type VmRules,
} from "@quorate/contracts";
import { orderStep, waitsUntil, wakeAt } from "@quorate/core-step";
import { samePlacement } from "../placement.ts";
import { hasStep } from "./blocked.ts";
import type { GuestEvent, HealthFacts, ProbeResult } from "./guest-facts.ts";
import type { VmOperation } from "./operations.ts";
import type { VmFacts } from "./facts.ts";
import type { VmContext, VmHostConfig } from "./state.ts";
import { activeVms } from "./idle.ts";

/** A booting guest is probed often, because other VMs may be waiting for it. */
const BOOT_INTERVAL_US = 1_000_000;
const INTERVAL_MOST_US = 10_000_000;
/** An update may reboot a guest several times, and each reboot renews its grace. A guest in a reboot loop must still fail. */
const REBOOTS_WITHIN_GRACES = 3;

const probeOf = (rules: VmRules | undefined) => (rules?.probe === undefined ? null : probeText(rules.probe));
const timeoutUs = (rules: VmRules) => (rules.probeTimeoutMs ?? VM_RULE_DEFAULTS.probeTimeoutMs) * 1000;
const graceUs = (rules: VmRules) => (rules.probeGraceMs ?? VM_RULE_DEFAULTS.probeGraceMs) * 1000;

function readyAfterUs(config: VmHostConfig, rules: VmRules | undefined): number {
  return (rules?.readyAfterMs ?? config.readyAfterMs ?? 0) * 1000;
}

/** Begins the watch anew, because the guest was started or has rebooted. */
export function noteBoot(context: VmContext, facts: VmFacts, how: "start" | "reboot"): void {
  const { state, nowUs } = context;
  const { vm, health } = facts;
  const rules = rulesOf(state.config.rules, vm);
  const probe = probeOf(rules);
  const bootUs = rules?.probe === undefined ? readyAfterUs(state.config, rules) : graceUs(rules);
  if (probe === null && bootUs === 0) return;
  const loop = health?.boots !== undefined && nowUs < health.boots.lastUs + bootUs ? health.boots : undefined;
  const boots = { firstUs: loop?.firstUs ?? nowUs, lastUs: nowUs };
  if (health !== undefined && nowUs > boots.firstUs + REBOOTS_WITHIN_GRACES * bootUs) {
    facts.health = { ...health, boots };
    return;
  }
  const countsUntilUs = how === "start" ? nowUs + bootUs : health?.countsUntilUs;
  const times = { sinceUs: nowUs, dueUs: nowUs, boots, countsUntilUs };
  facts.health = { state: "booting", probe, ...times, hasPassed: false };
  // Firmware resets the VM several times during one boot.
  if (health?.state === "booting") return;
  const until = probe === null ? `in ${bootUs / 1e6} s` : `when ${probe} answers`;
  context.recordReason("VM_BOOTING", `${vm} is booting, and counts as ready ${until}.`, { vm });
}

/** Follows the configuration, and orders the probes that are due. */
export function planHealth(context: VmContext): void {
  const { state, nowUs } = context;
  for (const facts of activeVms(state)) {
    const rules = rulesOf(state.config.rules, facts.vm);
    const probe = probeOf(rules);
    const isWatched = probe !== null || readyAfterUs(state.config, rules) > 0;
    if (!isWatched || !hasGuest(facts)) {
      if (facts.health !== undefined) facts.health = undefined;
      continue;
    }
    if (facts.health?.probe !== probe) {
      const first = probe === null ? "ready" : "unknown";
      const hasFailed = facts.health?.hasFailed === true;
      facts.health = { state: first, probe, sinceUs: nowUs, dueUs: nowUs, hasPassed: false, hasFailed };
    }
    if (!isObservable(context, facts)) facts.health = interrupted(facts.health, nowUs);
    else if (rules?.probe !== undefined) planProbe(context, facts, facts.health, rules);
    else if (facts.health.state === "booting") {
      const readyAtUs = facts.health.sinceUs + readyAfterUs(state.config, rules);
      if (!waitsUntil(context, readyAtUs))
        becomeReady(context, facts, facts.health, "its ready_after is over");
    }
  }
}

function hasGuest({ instance, record }: VmFacts): boolean {
  if (record?.handedBack !== undefined) return false;
  if (instance === null || instance.placement === null || record?.started?.hold !== undefined) return false;
  return instance.state === "running" || instance.state === "paused" || instance.state === "migrating";
}

/** A guest that is paused, cut off, migrating or shutting down may fail its probe through no fault of its own. */
function isObservable({ state }: VmContext, facts: VmFacts): boolean {
  const { instance, confirmed, open } = facts;
  if (instance?.state !== "running" || hasStep(state, facts) || facts.stop !== undefined) return false;
  return open.network && samePlacement(confirmed, instance.placement);
}

function interrupted(health: HealthFacts, nowUs: number): HealthFacts {
  return { ...health, sinceUs: nowUs, state: health.state === "failed" ? "failing" : health.state };
}

function planProbe(context: VmContext, facts: VmFacts, health: HealthFacts, rules: VmRules): void {
  const { nowUs } = context;
  if (rules.probe === undefined || waitsUntil(context, health.dueUs)) return;
  const isBooting = health.state === "booting";
  const isLate = nowUs + INTERVAL_MOST_US >= health.sinceUs + graceUs(rules);
  const checksBackup = rules.onFailure === "restart" && (!isBooting || isLate);
  const step = { kind: "probe-guest" as const, vm: facts.vm, probe: rules.probe, checksBackup };
  if (!orderStep(context, `probe:${facts.vm}`, step)) return;
  const intervalUs = isBooting ? BOOT_INTERVAL_US : Math.min(INTERVAL_MOST_US, timeoutUs(rules) / 3);
  facts.health = { ...health, dueUs: nowUs + Math.round(intervalUs) };
  wakeAt(context, facts.health.dueUs);
}

export function takeProbe(context: VmContext, operation: VmOperation, result: ProbeResult): void {
  const { state, nowUs } = context;
  const { step, startedAtUs } = operation;
  if (step.kind !== "probe-guest") return;
  const facts = state.vms[step.vm];
  const rules = rulesOf(state.config.rules, step.vm);
  const health = facts?.health;
  if (facts === undefined || rules === undefined || health?.probe !== probeText(step.probe)) return;
  // The result is of an earlier boot, or of a time in which the guest could not answer.
  if (startedAtUs < health.sinceUs || !isObservable(context, facts)) return;
  if (result.failure === null) {
    notePass(facts, health.probe);
    return becomeReady(context, facts, health, `${health.probe} answers`);
  }
  const sinceUs = health.state === "ready" ? nowUs : health.sinceUs;
  const limitUs = health.hasPassed ? timeoutUs(rules) : graceUs(rules);
  const isFailed = health.state === "failed" || nowUs >= sinceUs + limitUs;
  // A probe that did not look for a backup justifies no restart, even if the rules have asked for one since.
  const unchecked = step.checksBackup ? undefined : "its host has not checked whether it is being backed up";
  const text =
    exemptionOf(context, facts) ??
    routeDoubt(facts, isFailed) ??
    result.exemption ??
    (isFailed ? unchecked : undefined);
  const earlier = nowUs < (health.exemption?.untilUs ?? 0) ? health.exemption : undefined;
  const untilUs = text === unchecked ? nowUs : nowUs + timeoutUs(rules);
  facts.health = {
    ...health,
    state: isFailed ? "failed" : health.state === "booting" ? "booting" : "failing",
    sinceUs,
    why: result.failure,
    isUnreachable: result.isUnreachable,
    hasFailed: isFailed || health.hasFailed === true,
    exemption: text === undefined ? earlier : { text, untilUs },
  };
  if (!isFailed || health.hasFailed === true) return;
  const { vm } = facts;
  const how = health.hasPassed ? "has failed for" : "has not passed within";
  const message = `The probe ${health.probe} of ${vm} ${how} ${limitUs / 1e6} s: ${result.failure}.`;
  context.recordReason("VM_PROBE_FAILED", message, { vm });
}

/** The record goes with the VM to every later host and master. */
function notePass(facts: VmFacts, probe: string): void {
  const { record, instance } = facts;
  facts.passedProbe = probe;
  facts.unansweredUnder = undefined;
  if (
    record === null ||
    record.passedProbe === probe ||
    !samePlacement(instance?.placement, record.placement)
  )
    return;
  facts.record = { ...record, passedProbe: probe, revision: record.revision + 1 };
}

/**
 * A host that has never reached the guest cannot tell a dead one from a missing route, or from a firewall or a server that
 * refuses this host. If one restart here has changed nothing, there is no second one.
 */
function routeDoubt(facts: VmFacts, isFailed: boolean): string | undefined {
  const placement = facts.instance?.placement ?? null;
  if (placement === null || facts.passedProbe === facts.health?.probe) return undefined;
  if (isFailed) facts.unansweredUnder ??= placement;
  const isFirst = facts.unansweredUnder === undefined || samePlacement(facts.unansweredUnder, placement);
  return isFirst
    ? undefined
    : "its probe has never passed on this host, not even after a restart, so a route or a firewall may be in the way";
}

function exemptionOf({ state }: VmContext, { vm, record, instance, health }: VmFacts): string | undefined {
  // A mistyped probe must not restart a healthy VM.
  if (record?.passedProbe !== health?.probe) return "this probe has never passed";
  if (instance?.condition === "suspended") return "its guest is suspended";
  if ((record?.snapshot ?? null) !== null) return "it writes to a snapshot, as during a backup";
  if (record?.storages.some((storage) => state.storageGone.includes(storage)) === true)
    return "its storage does not answer its host";
  return (state.network.cutOff[vm] ?? []).length > 0 ? "its host is cut off from its network" : undefined;
}

function becomeReady(context: VmContext, facts: VmFacts, health: HealthFacts, because: string): void {
  const { vm } = facts;
  const { probe, dueUs, sinceUs } = health;
  facts.health = { state: "ready", probe, sinceUs, dueUs, hasPassed: true };
  if (health.state === "booting" || health.hasFailed === true)
    context.recordReason("VM_READY", `${vm} is ready: ${because}.`, { vm, probe });
}

const EVENT_TEXTS = {
  "panic-reset": "crashed: its guest panicked, and was reset in its process",
  "watchdog-reset": "hung, and was reset by its guest's <watchdog>",
  "watchdog-expired": "hung: its guest's <watchdog> has expired, and its action leaves the guest running",
} as const;

export function takeGuestEvent(context: VmContext, { vm, what }: GuestEvent): void {
  const facts = context.state.vms[vm];
  if (facts === undefined || !hasGuest(facts)) return;
  if (what === "watchdog-expired")
    return context.recordReason("VM_GUEST_FAILED", `${vm} ${EVENT_TEXTS[what]}.`, { vm });
  if (what !== "reboot") {
    facts.resetsAtUs = [...recentResets(context, facts), context.nowUs];
    context.recordReason("VM_GUEST_RESET", `${vm} ${EVENT_TEXTS[what]}.`, { vm });
  }
  noteBoot(context, facts, "reboot");
}

function recentResets({ nowUs }: VmContext, { resetsAtUs = [] }: VmFacts): number[] {
  return resetsAtUs.filter((atUs) => nowUs < atUs + RESTART_WINDOW_MS * 1000);
}

/** Returns the fields of an instance's report that describe its guest. */
export function healthReport(context: VmContext, facts: VmFacts): Pick<InstanceReport, "health" | "resets"> {
  const resets = facts.resetsAtUs === undefined ? 0 : recentResets(context, facts).length;
  const counted = resets === 0 ? {} : { resets };
  if (facts.health === undefined || facts.health.state === "unknown") return counted;
  const { state, why, exemption, isUnreachable } = facts.health;
  // A guest that has just been resumed is still cut off, and of no use to those that wait for it.
  if (state === "ready" && !facts.open.network) return counted;
  // A booting guest fails its probe in changing ways, and each change would cause a report.
  if (state === "booting" || state === "ready") return { health: { state }, ...counted };
  const exempt = state === "failed" && exemption !== undefined ? { exemption: exemption.text } : {};
  return { health: { state, why, ...exempt, ...(isUnreachable === true && { isUnreachable }) }, ...counted };
}
