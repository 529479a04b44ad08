import {
  clusterRouteText,
  needsLifetime,
  type Problem,
  type Reason,
  type ReportMessage,
  type RoutingChanges,
  type RoutingEntry,
  routingEntryText,
  type RoutingResult,
} from "@quorate/contracts";
import { backOffUs, clearFailure, hasFailed, isEmpty, orderStep, waitsUntil } from "@quorate/core-step";
import type { Verdict } from "./grant.ts";
import { mayTakeDown } from "./plan-gate.ts";
import { isInPlace, type WantedRoute, wantedRoutes } from "./routes.ts";
import { emitEvent, type FailoverContext, type FailoverState, isPollDue } from "./state.ts";

const KEY = "routes";
const STEP = "change-routes";

type Changes = Omit<RoutingChanges, "validSeconds">;
const NO_CHANGES: Changes = { remove: [], add: [], refresh: [] };

/** Routes follow the address, and no other step waits for them. Every change also lists the entries. */
export function planRoutes(context: FailoverContext, verdict: Verdict): void {
  const { state, timing } = context;
  const { routes } = state;
  dropSettledRefusals(state, verdict.kind === "hold");
  if (wantedRoutes(state.config).length === 0 && isEmpty(routes.entries) && !routes.stale) {
    // Nothing is polled in a cluster without routes.
    routes.inspectedAtUs = null;
    return clearFailure(state, KEY, STEP);
  }
  if (verdict.kind === "release") routes.lost = [];
  const isKnown = routes.inspectedAtUs !== null && verdict.kind !== "pending";
  const changes = isKnown ? changesOf(context, verdict.kind === "hold") : NO_CHANGES;
  const periodUs = verdict.kind === "hold" ? timing.inspectRoutesHeldUs : timing.inspectLinkUs;
  const isChange = changes.remove.length + changes.add.length + changes.refresh.length > 0;
  if (!isChange && !routes.stale && !isPollDue(context, routes.inspectedAtUs, periodUs)) return;
  if (orderStep(context, KEY, { kind: STEP, ...changes, validSeconds: timing.validSeconds }))
    routes.stale = false;
}

function changesOf(context: FailoverContext, isHeld: boolean): Changes {
  const { state, nowUs, timing } = context;
  const { entries, refusals, retryAtUs, refreshedAtUs } = state.routes;
  // Until the gate is closed, the address still answers and needs its routes.
  if (!isHeld && !mayTakeDown(state, nowUs)) return NO_CHANGES;
  const wanted = isHeld ? wantedRoutes(state.config) : [];
  const kept = new Set(wanted.flatMap((each) => [...each.entries.keys()]));
  const due = (all: [string, RoutingEntry][]) =>
    all.flatMap(([text, entry]) =>
      refusals[text] !== undefined && waitsUntil(context, retryAtUs) ? [] : entry,
    );
  const possible = wanted
    .filter(({ route }) => state.addresses[route.address]?.seen === "present")
    .flatMap((each) => [...each.entries]);
  const expiring = possible.filter(([text, entry]) => entries[text] !== undefined && needsLifetime(entry));
  const refreshUs = timing.validSeconds * 1_000_000 - timing.refreshBelowUs;
  return {
    remove: due(Object.entries(entries).filter(([text]) => !kept.has(text))),
    add: due(possible.filter(([text]) => entries[text] === undefined)),
    refresh:
      expiring.length > 0 && isPollDue(context, refreshedAtUs, refreshUs)
        ? expiring.map(([, entry]) => entry)
        : [],
  };
}

export function applyRoutesSeen(
  context: FailoverContext,
  changes: RoutingChanges,
  result: RoutingResult,
  verdict: Verdict,
): void {
  const { state, nowUs } = context;
  const { routes } = state;
  const before = { ...routes };
  routes.entries = Object.fromEntries(result.entries.map((entry) => [routingEntryText(entry), entry]));
  routes.inspectedAtUs = nowUs;
  if (changes.refresh.length > 0) routes.refreshedAtUs = nowUs;
  noteRefusals(context, changes, result);
  for (const wanted of wantedRoutes(state.config)) {
    const [was, is] = [before.inspectedAtUs !== null && isInPlace(before, wanted), isInPlace(routes, wanted)];
    const isOrdered = changes.add.some((entry) => wanted.entries.has(routingEntryText(entry)));
    const isRemoved = changes.remove.some((entry) => wanted.entries.has(routingEntryText(entry)));
    if (is && isOrdered) noteAdded(context, wanted);
    else if (was && !is && !isRemoved && verdict.kind === "hold") noteLost(context, wanted);
  }
  const removed = changes.remove.map(routingEntryText).filter((text) => routes.entries[text] === undefined);
  if (removed.length === 0) return;
  const why = verdict.kind === "release" ? "this node is not master" : "they do not match the configuration";
  context.recordReason("ROUTE_REMOVED", `Routes were removed because ${why}: ${removed.join("; ")}.`);
}

/** A change that had no effect counts as refused, whatever the driver says, so that it is not repeated without a pause. */
function noteRefusals(context: FailoverContext, { remove, add }: Changes, { refusals }: RoutingResult): void {
  const { state, nowUs, timing } = context;
  const { routes } = state;
  const failed = [
    ...remove.map(routingEntryText).filter((text) => routes.entries[text] !== undefined),
    ...add.map(routingEntryText).filter((text) => routes.entries[text] === undefined),
  ];
  if (failed.length === 0) return;
  const fresh = failed.map((text) => [text, refusals[text] ?? "the change had no effect"] as const);
  routes.refusals = { ...routes.refusals, ...Object.fromEntries(fresh) };
  routes.retryAtUs = nowUs + backOffUs(timing.retryFirstUs, timing.inspectLinkUs, routes.failures);
  routes.failures += 1;
}

/** A refusal ends when its entry is as it should be, whether the entry, the role or the configuration has changed. */
function dropSettledRefusals({ routes, config }: FailoverState, isHeld: boolean): void {
  if (isEmpty(routes.refusals)) return;
  const isWanted = (text: string) => isHeld && wantedRoutes(config).some(({ entries }) => entries.has(text));
  const open = Object.entries(routes.refusals).filter(
    ([text]) => isWanted(text) !== (routes.entries[text] !== undefined),
  );
  routes.refusals = Object.fromEntries(open);
  if (open.length === 0) routes.failures = 0;
}

function noteAdded(context: FailoverContext, { route }: WantedRoute): void {
  const { routes } = context.state;
  const text = clusterRouteText(route);
  if (!routes.lost.includes(text))
    return context.recordReason("ROUTE_ADDED", `The ${text} was added.`, route);
  routes.lost = routes.lost.filter((each) => each !== text);
  const reason: Reason = { code: "REPAIRED", message: `The ${text} had been removed and was restored.` };
  emitEvent(context, { name: "repaired", old: "removed", new: text, reason });
}

function noteLost(context: FailoverContext, { route }: WantedRoute): void {
  const { routes } = context.state;
  const text = clusterRouteText(route);
  routes.lost = [...routes.lost, text];
  context.recordReason(
    "CHANGED_BY_OTHERS",
    `The ${text} was removed by another program, or with its address.`,
    route,
  );
}

/** Whether a stop need not wait for routes: they are gone, or cannot be removed. */
export function areRoutesSettled(state: FailoverState): boolean {
  const { entries, refusals } = state.routes;
  return hasFailed(state, KEY, STEP) || Object.keys(entries).every((text) => refusals[text] !== undefined);
}

export function routesOf(state: FailoverState): NonNullable<ReportMessage["routes"]> {
  const isKnown = state.routes.inspectedAtUs !== null && !hasFailed(state, KEY, STEP);
  return wantedRoutes(state.config).map((wanted) => ({
    ...wanted.route,
    state: !isKnown ? "unknown" : isInPlace(state.routes, wanted) ? "present" : "absent",
  }));
}

export function routeProblems(state: FailoverState): Problem[] {
  const { entries, refusals } = state.routes;
  if (isEmpty(refusals)) return [];
  const problem = (what: string, refusal: string, remedy: string): Problem => ({
    code: "ROUTE_FAILED",
    message: `The ${what}: ${refusal.replace(/\.$/, "")}.`,
    facts: { remedy: `${remedy} It is tried again automatically.` },
  });
  const notAdded = wantedRoutes(state.config).flatMap((wanted) => {
    const missing = [...wanted.entries.keys()].filter((text) => entries[text] === undefined);
    const [refusal] = missing.flatMap((text) => refusals[text] ?? []);
    if (refusal === undefined) return [];
    const remedy =
      "Correct the route in cluster_ip (quorate config apply FILE), or the host's own (ip route).";
    return problem(`${clusterRouteText(wanted.route)} cannot be added`, refusal, remedy);
  });
  const notRemoved = Object.entries(refusals)
    .filter(([text]) => entries[text] !== undefined)
    .map(([text, refusal]) => problem(`${text} cannot be removed`, refusal, "Fix what the message names."));
  return [...notAdded, ...notRemoved];
}
