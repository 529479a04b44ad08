/** Takes the outcome of a change of a domain, and records its reason. */
import { printable, quotedForShell, type Reason } from "@quorate/contracts";
import type { StepError } from "@quorate/core-step";
import { type Domain, type DomainsContext, LASTING_US, RETRY_US } from "./state.ts";
import type { ChangeStep, DomainOutcome } from "./steps.ts";

/** An edit outlasts an election or a restart of Quorate before it is undone. */
const EDIT_LIMIT_US = 10_000_000;
const PASSING: ReadonlySet<string> = new Set([
  "NOT_QUORATE",
  "NOT_MASTER",
  "REQUEST_TIMEOUT",
  "MACHINE_BUSY",
]);

export function takeOutcome(
  context: DomainsContext,
  domain: Domain,
  step: ChangeStep,
  outcome: DomainOutcome,
): void {
  if (outcome.kind === "outdated") return;
  if (outcome.kind === "failed") return fail(context, domain, outcome.error);
  if (outcome.kind === "refused" && mayPass(context, domain, outcome.error))
    return fail(context, domain, outcome.error);
  [domain.failure, domain.refusedAtUs] = [null, null];
  domain.refusal =
    outcome.kind === "refused" && step.kind === "store-edit"
      ? { seen: step.seen, why: outcome.error.message }
      : null;
  if (outcome.kind === "committed") domain.editedAtUs = context.nowUs;
  if (outcome.kind !== "done") return;
  if (step.kind === "define")
    Object.assign(domain, { editedAtUs: null, isSuspect: false, wasUnknown: false });
  if (step.kind === "update-baseline" && "definition" in step.change) domain.isSuspect = false;
  if (step.kind === "exchange-catalog" || step.kind === "hand-back") domain.catalogBasis = step.basis;
}

function mayPass({ nowUs }: DomainsContext, domain: Domain, { code }: StepError): boolean {
  if (!PASSING.has(code)) return code === "HYPERVISOR_DOWN";
  domain.refusedAtUs ??= nowUs;
  return nowUs < domain.refusedAtUs + EDIT_LIMIT_US;
}

function fail({ nowUs, effects }: DomainsContext, domain: Domain, error: StepError): void {
  if (error.message !== domain.failure?.error.message)
    effects.push({ kind: "warning", what: `libvirt's domain ${domain.view.vm} is not up to date`, error });
  const sinceUs = domain.failure?.sinceUs ?? nowUs;
  domain.failure = {
    error,
    sinceUs,
    retryAtUs: nowUs + (nowUs < sinceUs + LASTING_US ? RETRY_US : LASTING_US),
  };
}

/** It depends on the step alone, because the domain may have left the state by the time of the outcome. */
export function reasonOf(step: ChangeStep, outcome: DomainOutcome): Reason | null {
  const { vm } = step;
  const name = quotedForShell(vm);
  if (outcome.kind === "kept") return keptReason(step, outcome.path);
  if (outcome.kind === "committed" && step.kind === "store-edit") {
    if (!step.wasGated || outcome.obstacles.length === 0) return null;
    const message = `After an edit in libvirt, ${vm} is no longer restarted elsewhere while its host is silent: ${outcome.obstacles.join("; ")}. See: quorate vm show ${name}`;
    return { code: "VM_EDIT_ENDS_FAILOVER", message, facts: { vm } };
  }
  if (outcome.kind !== "done") return null;
  if (step.kind === "undefine") {
    const message = `libvirt's definition of ${vm} was removed from this host, because ${step.why}. Its disks stay.`;
    return { code: "VM_DOMAIN_REMOVED", message, facts: { vm } };
  }
  if (step.kind === "discard-saved-state") return savedStateDiscarded(vm, step.why);
  if (step.kind === "rename") {
    const command = `quorate vm rename ${name} ${quotedForShell(step.from)}`;
    return restored(vm, `was renamed in libvirt, which is undone. To rename it, stop it and run: ${command}`);
  }
  if (step.kind === "disable-autostart")
    return restored(vm, "had libvirt's autostart, which is off again: Quorate starts it after a boot.");
  if (step.kind === "update-baseline" && "xml" in step.change)
    return restored(
      vm,
      `was undefined in libvirt, but is still managed. To remove it: quorate vm forget ${name}`,
    );
  return null;
}

export function savedStateDiscarded(vm: string, why: string): Reason {
  return restored(
    vm,
    `had a saved state, which was removed because ${why}. It would corrupt disks that change.`,
  );
}

function restored(vm: string, what: string): Reason {
  return { code: "VM_DOMAIN_RESTORED", message: `${vm} ${what}`, facts: { vm } };
}

function keptReason(step: ChangeStep, path: string): Reason {
  const { vm } = step;
  if (step.kind === "keep" && step.as === "replaced") {
    const message = `libvirt's own definition of ${vm} is ${step.why}, and kept in ${path}.`;
    return { code: "VM_DOMAIN_REPLACED", message, facts: { vm, path } };
  }
  const why = step.kind === "keep" ? step.why : "It came while Quorate was writing the definition.";
  const message = `An edit of ${vm} in libvirt was undone, and is kept in ${path}. ${printable(why)}`;
  return { code: "VM_EDIT_UNDONE", message, facts: { vm, path } };
}
