import { memoized, type Reason } from "@quorate/contracts";
import {
  hungAfterUs,
  hungStartUs,
  SERVICE_FAILURES_LIMIT,
  SERVICE_FAILURES_WINDOW_US,
  serviceBackOffUs,
} from "./config.ts";
import type { Verdict } from "./grant.ts";
import { isServing, isRelocationSettled } from "./plan-files.ts";
import { mayTakeDown } from "./plan-gate.ts";
import {
  type FailoverState,
  type ServiceFacts,
  isPollDue,
  type FailoverContext,
  emitEvent,
} from "./state.ts";
import { clearFailure, orderStep, wakeAt } from "@quorate/core-step";

function isLeft(service: ServiceFacts): boolean {
  return service.seen === "running" || (service.seen === "failed" && !service.cleanedUp);
}

function forgetStart(service: ServiceFacts): void {
  service.startedAtUs = null;
  service.slow = false;
  service.ready = false;
  service.lastReadyAtUs = null;
}

export function planService(context: FailoverContext, verdict: Verdict): void {
  const { state } = context;
  const { service, config } = state;
  if (config.service === null) return;
  forgetOldFailures(context, verdict);
  if (service.stale || isPollDue(context, service.inspectedAtUs, context.timing.inspectServiceUs)) {
    if (orderStep(context, "service", { kind: "inspect-service" })) service.stale = false;
  }
  if (service.seen === "unknown") return;
  switch (verdict.kind) {
    case "pending":
      return;
    case "hold":
      clearFailure(state, "service", "stop-service");
      if (verdict.armed) planWanted(context, verdict.term);
      // While automatic failover is off nothing is started or restarted, but readiness is still reported.
      else if (service.seen === "running") planReadiness(context);
      return;
    case "release":
      forgetStart(service);
      clearFailure(state, "service", "start-service");
      // A failed service may have left processes behind, so it is stopped too.
      if (verdict.armed && isLeft(service) && mayTakeDown(state, context.nowUs)) {
        orderStep(context, "service", { kind: "stop-service", graceUs: config.service.stopTimeoutUs });
      }
  }
}

function planWanted(context: FailoverContext, term: number): void {
  const { state, nowUs } = context;
  const { service } = state;
  // A service that is being stopped must end before it can be started again.
  if (state.operations["service"]?.step.kind === "stop-service") return;
  if (service.seen === "running") {
    if (service.startedAtUs === null) {
      service.startedAtUs = nowUs;
      context.recordReason("ADOPTED", "The managed service was already running on this node and was kept.");
    }
    planReadiness(context);
    planHung(context);
    return;
  }
  if (service.startedAtUs !== null) {
    noteServiceFailure(context, service.message === "" ? "it ended" : service.message, false);
  }
  if (!isServing(state, nowUs) || !isRelocationSettled(state, term)) return;
  if (service.restartAtUs > nowUs) return wakeAt(context, service.restartAtUs);
  orderStep(context, "service", { kind: "start-service" });
}

const readinessTargets = memoized(({ clusterIps, ports }: FailoverState["config"]) => {
  const addresses = clusterIps.length === 0 ? ["127.0.0.1"] : clusterIps.map(({ address }) => address);
  return addresses.flatMap((address) => ports.map((port) => ({ address, port })));
});

function planReadiness(context: FailoverContext): void {
  const { state, nowUs, timing } = context;
  const { service } = state;
  const targets = readinessTargets(state.config);
  if (targets.length === 0) return noteReadiness(context, true, "");
  // Behind a closed gate the check would fail whatever the service does.
  if (!isServing(state, nowUs)) return;
  const sinceUs = nowUs - (service.startedAtUs ?? nowUs);
  const startingUs = Math.min(Math.max(Math.round(sinceUs / 10), 20_000), Math.round(timing.tokenUs / 5));
  const periodUs = service.ready ? timing.readinessHeldUs : startingUs;
  if (!isPollDue(context, service.checkedAtUs, periodUs)) return;
  orderStep(context, "readiness", { kind: "check-readiness", targets, timeoutUs: timing.readinessTimeoutUs });
}

/** Restarts a running service that has not answered for too long since its start or its last answer. */
function planHung(context: FailoverContext): void {
  const { state, nowUs } = context;
  const { service, config } = state;
  if (service.ready || service.startedAtUs === null || config.service === null) return;
  const neverReady = service.lastReadyAtUs === null;
  const fromUs = service.lastReadyAtUs ?? service.startedAtUs;
  const { startTimeoutUs, stopTimeoutUs } = config.service;
  const limitUs = neverReady ? startTimeoutUs : hungAfterUs(config.tokenUs);
  if (fromUs + limitUs > nowUs) return wakeAt(context, fromUs + limitUs);
  // The service could not answer behind a closed gate, so its timeout starts again.
  if (!isServing(state, nowUs)) {
    service.lastReadyAtUs = neverReady ? null : nowUs;
    if (neverReady) service.startedAtUs = nowUs;
    return wakeAt(context, nowUs + limitUs);
  }
  if (neverReady && !service.slow) noteSlowStart(context, startTimeoutUs);
  const hungUs = neverReady ? hungStartUs(startTimeoutUs, service.streak) : limitUs;
  if (fromUs + hungUs > nowUs) return wakeAt(context, fromUs + hungUs);
  if (!orderStep(context, "service", { kind: "stop-service", graceUs: stopTimeoutUs })) return;
  const what = neverReady
    ? `it did not answer within ${seconds(hungUs)} of its start, far beyond start_timeout`
    : "it stopped answering";
  noteServiceFailure(context, service.message === "" ? what : `${what}: ${service.message}`, neverReady);
}

/** A slow start is not a failure. It continues here unless another node can take over as master. */
function noteSlowStart(context: FailoverContext, limitUs: number): void {
  context.state.service.slow = true;
  const message = `The managed service has not answered within ${seconds(limitUs)} of its start (start_timeout), and is still starting.`;
  const reason: Reason = { code: "SERVICE_SLOW", message, facts: { remedy: SLOW_START_REMEDY } };
  emitEvent(context, { name: "service_failed", old: "starting", new: "starting", reason });
}

export const SLOW_START_REMEDY =
  "If it always takes so long, raise start_timeout in managed_service (quorate config apply FILE). Otherwise its own log says what it waits for.";

function seconds(us: number): string {
  return `${us / 1_000_000} s`;
}

export function noteReadiness(context: FailoverContext, ready: boolean, message: string): void {
  const { service } = context.state;
  service.checkedAtUs = context.nowUs;
  if (ready) Object.assign(service, { lastReadyAtUs: context.nowUs, slow: false });
  service.message = ready ? "" : message;
  if (service.ready === ready) return;
  service.ready = ready;
  if (ready) {
    const reason: Reason = { code: "READY", message: "The managed service answers on all its ports." };
    emitEvent(context, { name: "service_ready", old: "starting", new: "ready", reason });
    return;
  }
  const reason: Reason = { code: "NOT_READY", message: `The managed service stopped answering: ${message}` };
  emitEvent(context, { name: "service_failed", old: "ready", new: "failing", reason });
}

export function noteServiceFailure(context: FailoverContext, what: string, hopeless: boolean): void {
  const { nowUs } = context;
  const { service } = context.state;
  service.failures = [...service.failures, nowUs].slice(-20);
  service.streak += 1;
  const wasReady = service.ready;
  forgetStart(service);
  service.restartAtUs = nowUs + serviceBackOffUs(service.streak);
  if (hopeless || recentFailures(context) >= SERVICE_FAILURES_LIMIT) service.unable = true;
  service.message = what;
  const reason: Reason = {
    code: "SERVICE_FAILED",
    message: `The managed service failed: ${what}`,
    facts: {
      failuresInAMinute: recentFailures(context),
      nextStartInMs: (service.restartAtUs - nowUs) / 1000,
    },
  };
  emitEvent(context, {
    name: "service_failed",
    old: wasReady ? "ready" : "starting",
    new: "failing",
    reason,
  });
}

function recentFailures(context: FailoverContext): number {
  const fromUs = context.nowUs - SERVICE_FAILURES_WINDOW_US;
  return context.state.service.failures.filter((atUs) => atUs > fromUs).length;
}

function forgetOldFailures(context: FailoverContext, verdict: Verdict): void {
  const { service } = context.state;
  const fromUs = context.nowUs - SERVICE_FAILURES_WINDOW_US;
  service.failures = service.failures.filter((atUs) => atUs > fromUs);
  const oldest = service.failures[0];
  if (oldest !== undefined) wakeAt(context, oldest + SERVICE_FAILURES_WINDOW_US);
  if (service.failures.length === 0 && (service.ready || verdict.kind !== "hold")) service.streak = 0;
  if (!service.unable) return;
  const better =
    verdict.kind === "hold"
      ? service.ready && service.failures.length < SERVICE_FAILURES_LIMIT
      : service.failures.length === 0;
  if (!better) return;
  service.unable = false;
  context.recordReason("SERVICE_RECOVERED", "The managed service has stopped failing on this node.");
}
