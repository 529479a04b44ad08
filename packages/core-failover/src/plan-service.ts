import { memoized } from "@quorate/contracts";
import {
  hungAfterUs,
  hungStartUs,
  SERVICE_FAILURES_LIMIT,
  SERVICE_FAILURES_WINDOW_US,
  serviceBackOffUs,
} from "./config.ts";
import type { Verdict } from "./grant.ts";
import { isInFront, isMoveSettled } from "./plan-files.ts";
import { isGateOutOfTheWay } from "./plan-gate.ts";
import { type FailoverState, type ServiceFacts, lookDue, type Turn, tell } from "./state.ts";
import { clearTrouble, orderStep, wakeAt } from "./turn.ts";

function isLeft(service: ServiceFacts): boolean {
  return service.seen === "running" || (service.seen === "failed" && !service.sweptUp);
}

function forgetStart(service: ServiceFacts): void {
  service.startedAtUs = null;
  service.slow = false;
  service.ready = false;
  service.lastReadyAtUs = null;
}

export function planService(turn: Turn, verdict: Verdict): void {
  const { state } = turn;
  const { service, config } = state;
  if (config.service === null) return;
  forgetOldFailures(turn, verdict);
  if (service.stale || lookDue(turn, service.inspectedAtUs, turn.timing.inspectServiceUs)) {
    if (orderStep(turn, "service", { kind: "inspect-service" })) service.stale = false;
  }
  if (service.seen === "unknown") return;
  switch (verdict.kind) {
    case "pending":
      return;
    case "hold":
      clearTrouble(state, "service", "stop-service");
      if (verdict.armed) planWanted(turn, verdict.term);
      // While automatic failover is off nothing is started or restarted, but readiness is still reported.
      else if (service.seen === "running") planReadiness(turn);
      return;
    case "release":
      forgetStart(service);
      clearTrouble(state, "service", "start-service");
      // A failed service may have left processes behind, so it is stopped too.
      if (verdict.armed && isLeft(service) && isGateOutOfTheWay(state, turn.nowUs)) {
        orderStep(turn, "service", { kind: "stop-service", graceUs: config.service.stopTimeoutUs });
      }
  }
}

function planWanted(turn: Turn, term: number): void {
  const { state, nowUs } = turn;
  const { service } = state;
  // A service that is being stopped must end before it can be started again.
  if (state.operations["service"]?.step.kind === "stop-service") return;
  if (service.seen === "running") {
    if (service.startedAtUs === null) {
      service.startedAtUs = nowUs;
      turn.say("ADOPTED", "The managed service was already running on this node and goes on.");
    }
    planReadiness(turn);
    planHung(turn);
    return;
  }
  if (service.startedAtUs !== null) {
    noteServiceFailure(turn, service.message === "" ? "it ended" : service.message, false);
  }
  if (!isInFront(state, nowUs) || !isMoveSettled(state, term)) return;
  if (service.restartAtUs > nowUs) return wakeAt(turn, service.restartAtUs);
  orderStep(turn, "service", { kind: "start-service" });
}

const readinessTargets = memoized(({ clusterIps, ports }: FailoverState["config"]) => {
  const addresses = clusterIps.length === 0 ? ["127.0.0.1"] : clusterIps.map(({ address }) => address);
  return addresses.flatMap((address) => ports.map((port) => ({ address, port })));
});

function planReadiness(turn: Turn): void {
  const { state, nowUs, timing } = turn;
  const { service } = state;
  const targets = readinessTargets(state.config);
  if (targets.length === 0) return noteReadiness(turn, true, "");
  // Behind a closed gate the check would fail whatever the service does.
  if (!isInFront(state, nowUs)) return;
  const sinceUs = nowUs - (service.startedAtUs ?? nowUs);
  const startingUs = Math.min(Math.max(Math.round(sinceUs / 10), 20_000), Math.round(timing.tokenUs / 5));
  const periodUs = service.ready ? timing.readinessHeldUs : startingUs;
  if (!lookDue(turn, service.checkedAtUs, periodUs)) return;
  orderStep(turn, "readiness", { kind: "check-readiness", targets, timeoutUs: timing.readinessTimeoutUs });
}

/** Restarts a running service that has not answered for too long since its start or its last answer. */
function planHung(turn: Turn): void {
  const { state, nowUs } = turn;
  const { service, config } = state;
  if (service.ready || service.startedAtUs === null || config.service === null) return;
  const neverReady = service.lastReadyAtUs === null;
  const fromUs = service.lastReadyAtUs ?? service.startedAtUs;
  const { startTimeoutUs, stopTimeoutUs } = config.service;
  const limitUs = neverReady ? startTimeoutUs : hungAfterUs(config.tokenUs);
  if (fromUs + limitUs > nowUs) return wakeAt(turn, fromUs + limitUs);
  // The service could not answer behind a closed gate, so its timeout starts again.
  if (!isInFront(state, nowUs)) {
    service.lastReadyAtUs = neverReady ? null : nowUs;
    if (neverReady) service.startedAtUs = nowUs;
    return wakeAt(turn, nowUs + limitUs);
  }
  if (neverReady && !service.slow) noteSlowStart(turn, startTimeoutUs);
  const hungUs = neverReady ? hungStartUs(startTimeoutUs, service.streak) : limitUs;
  if (fromUs + hungUs > nowUs) return wakeAt(turn, fromUs + hungUs);
  if (!orderStep(turn, "service", { kind: "stop-service", graceUs: stopTimeoutUs })) return;
  const what = neverReady
    ? `it did not answer within ${seconds(hungUs)} of its start, far beyond start_timeout`
    : "it stopped answering";
  noteServiceFailure(turn, service.message === "" ? what : `${what}: ${service.message}`, neverReady);
}

/** A slow start is not a failure. It continues here unless another node can take over as master. */
function noteSlowStart(turn: Turn, limitUs: number): void {
  turn.state.service.slow = true;
  const message = `The managed service has not answered within ${seconds(limitUs)} of its start (start_timeout). It goes on starting.`;
  const reason = { code: "SERVICE_SLOW", message, facts: { remedy: SLOW_START_REMEDY } };
  tell(turn, { name: "service_failed", old: "starting", new: "starting", reason });
}

export const SLOW_START_REMEDY =
  "If it always takes so long, raise start_timeout in managed_service (quorate config apply FILE). Otherwise its own log says what it waits for.";

function seconds(us: number): string {
  return `${us / 1_000_000} s`;
}

export function noteReadiness(turn: Turn, ready: boolean, message: string): void {
  const { service } = turn.state;
  service.checkedAtUs = turn.nowUs;
  if (ready) Object.assign(service, { lastReadyAtUs: turn.nowUs, slow: false });
  service.message = ready ? "" : message;
  if (service.ready === ready) return;
  service.ready = ready;
  if (ready) {
    const reason = { code: "READY", message: "The managed service answers on all its ports." };
    tell(turn, { name: "service_ready", old: "starting", new: "ready", reason });
    return;
  }
  const reason = { code: "NOT_READY", message: `The managed service stopped answering: ${message}` };
  tell(turn, { name: "service_failed", old: "ready", new: "failing", reason });
}

export function noteServiceFailure(turn: Turn, what: string, hopeless: boolean): void {
  const { nowUs } = turn;
  const { service } = turn.state;
  service.failures = [...service.failures, nowUs].slice(-20);
  service.streak += 1;
  const wasReady = service.ready;
  forgetStart(service);
  service.restartAtUs = nowUs + serviceBackOffUs(service.streak);
  if (hopeless || recentFailures(turn) >= SERVICE_FAILURES_LIMIT) service.unable = true;
  service.message = what;
  const reason = {
    code: "SERVICE_FAILED",
    message: `The managed service failed: ${what}`,
    facts: { failuresInAMinute: recentFailures(turn), nextStartInMs: (service.restartAtUs - nowUs) / 1000 },
  };
  tell(turn, { name: "service_failed", old: wasReady ? "ready" : "starting", new: "failing", reason });
}

function recentFailures(turn: Turn): number {
  const fromUs = turn.nowUs - SERVICE_FAILURES_WINDOW_US;
  return turn.state.service.failures.filter((atUs) => atUs > fromUs).length;
}

function forgetOldFailures(turn: Turn, verdict: Verdict): void {
  const { service } = turn.state;
  const fromUs = turn.nowUs - SERVICE_FAILURES_WINDOW_US;
  service.failures = service.failures.filter((atUs) => atUs > fromUs);
  const oldest = service.failures[0];
  if (oldest !== undefined) wakeAt(turn, oldest + SERVICE_FAILURES_WINDOW_US);
  if (service.failures.length === 0 && (service.ready || verdict.kind !== "hold")) service.streak = 0;
  if (!service.unable) return;
  const better =
    verdict.kind === "hold"
      ? service.ready && service.failures.length < SERVICE_FAILURES_LIMIT
      : service.failures.length === 0;
  if (!better) return;
  service.unable = false;
  turn.say("SERVICE_RECOVERED", "The managed service counts as working on this node again.");
}
