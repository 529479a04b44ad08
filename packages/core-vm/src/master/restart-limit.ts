/** `max_restarts`: a VM that keeps failing is restarted only so often within an hour. The count is not stored. */
import { quotedForShell, RESTART_WINDOW_MS, rulesOf, VM_RULE_DEFAULTS, type VmId } from "@quorate/contracts";
import { waitsUntil } from "@quorate/core-step";
import { newestRecord } from "./queries.ts";
import { block, type RelocatorContext, type VmEntry } from "./state.ts";

function limitOf({ state }: RelocatorContext, vm: VmId): number | undefined {
  const rules = rulesOf(state.config.policy.rules, vm);
  return rules?.maxRestarts ?? (rules?.onFailure === "restart" ? VM_RULE_DEFAULTS.maxRestarts : undefined);
}

function commandsOf(context: RelocatorContext, vm: VmId): number {
  return newestRecord(context, vm)?.record.applied ?? 0;
}

/** Drops the restarts that no longer count. A command for the VM shows that an administrator is at work, and clears all. */
export function expireRestarts(context: RelocatorContext, entry: VmEntry): void {
  const { restarts } = entry;
  if (restarts === undefined) return;
  if (restarts.commands !== commandsOf(context, entry.vm)) {
    entry.restarts = undefined;
    return;
  }
  const atUs = restarts.atUs.filter((each) => waitsUntil(context, each + RESTART_WINDOW_MS * 1000));
  if (atUs.length < restarts.atUs.length) entry.restarts = { ...restarts, atUs };
}

/** Whether the VM may be restarted after a failure. If so, that restart is counted. */
export function takeRestart(context: RelocatorContext, entry: VmEntry): boolean {
  const limit = limitOf(context, entry.vm);
  const { atUs = [] } = entry.restarts ?? {};
  const commands = commandsOf(context, entry.vm);
  const isAllowed = limit === undefined || atUs.length < limit;
  entry.restarts =
    limit === undefined ? undefined : { commands, atUs: isAllowed ? [...atUs, context.nowUs] : atUs };
  return isAllowed;
}

/** Notes that the VM has ended by itself, so that its next start counts as a restart. */
export function noteCrash(context: RelocatorContext, entry: VmEntry): void {
  if (limitOf(context, entry.vm) === undefined) return;
  entry.restarts = { commands: commandsOf(context, entry.vm), atUs: entry.restarts?.atUs ?? [], isDue: true };
}

/** Whether a VM that has ended by itself stays down, because it has used up its restarts. */
export function staysDownInCrashLoop(context: RelocatorContext, entry: VmEntry): boolean {
  if (entry.restarts?.isDue !== true || takeRestart(context, entry)) return false;
  noteCrash(context, entry);
  block(context, entry.vm, "VM_CRASH_LOOP", `${entry.vm} ${crashLoopText(entry)}`);
  return true;
}

export function crashLoopText({ vm, restarts }: VmEntry): string {
  const times = restarts?.atUs.length ?? 0;
  const what =
    times === 0
      ? "has failed, and is not restarted (max_restarts is 0)"
      : `is in a crash loop: it has failed again after ${times} ${times === 1 ? "restart" : "restarts"} within an hour (max_restarts), and is not restarted until that hour is over`;
  return `${what}. To try again now: quorate vm start ${quotedForShell(vm)}`;
}
