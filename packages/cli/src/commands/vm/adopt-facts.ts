/** Gathers what the plan of `vm adopt` is made from. It changes nothing. */
import {
  FILE_SURVEY_LIMIT_MS,
  type NodeId,
  QuorateError,
  REPLICATION_LIMIT_MS,
  type UnmetRequirement,
} from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { type AdoptionFacts, type AdoptionStep, hasLocalDisk, planAdoption } from "@quorate/core-vm";
import {
  ASK_LIMIT_MS,
  discoverDomains,
  fetchVmKnowledge,
  linesOf,
  parseConfiguration,
  unlessVmsOff,
} from "@quorate/queries";
import { type Bus, RECONNECTING, retryTransient } from "@quorate/runtime";
import { asFailure } from "./outcomes.ts";
import { unmetNeeds } from "./unmet-needs.ts";

export const POLL_MS = 250;
/** The master learns of a new VM and confirms its placement within a token or two. */
export const SETTLE_LIMIT_MS = 20_000;

/**
 * Just after VM management was enabled or a master was elected, the hosts become ready one by one. This waits for them,
 * and then plans from the beginning, because a host that did not answer before may be a target now.
 */
export async function settledPlan(
  bus: Bus,
  nodeId: NodeId,
  names: readonly string[],
  replicate?: { to: NodeId | undefined },
): Promise<AdoptionStep[]> {
  const attempt = () =>
    unlessVmsOff(bus, bus.nodeId, async () => {
      const facts = await gather(bus, nodeId, names);
      const replication = replicate && {
        ...replicate,
        lacks: await lacksForDrbd(bus, facts),
        refusals: await replicationRefusals(bus, facts, names, replicate.to),
      };
      return await planNow(bus, { ...facts, replication }, names);
    });
  const plan = () => retryTransient(attempt, RECONNECTING);
  const first = await plan();
  if (isSettled(first)) return first;
  await poll(async () => isSettled(await plan()), { everyMs: POLL_MS, limitMs: SETTLE_LIMIT_MS });
  return plan();
}

function isSettled(steps: readonly AdoptionStep[]): boolean {
  return !steps.some((step) => step.kind === "stay" && step.awaitsReports === true);
}

async function lacksForDrbd(bus: Bus, { source, targets }: AdoptionFacts) {
  const request = { directory: "/", disks: [] };
  const answers = [source, ...targets].map(async ({ node }) => {
    const { lacks } = await bus.request(
      "failover-actuator",
      "replication-survey",
      node,
      request,
      REPLICATION_LIMIT_MS,
    );
    return [node, lacks] as const;
  });
  return new Map(await Promise.all(answers));
}

async function replicationRefusals(
  bus: Bus,
  { source }: AdoptionFacts,
  names: readonly string[],
  to: NodeId | undefined,
) {
  const refusals = new Map<string, QuorateError>();
  for (const domain of source.domains) {
    const { name: vm, xml, state, problem } = domain;
    if (problem !== null || !hasLocalDisk(domain) || (names.length > 0 && !names.includes(vm))) continue;
    const request = { vm, xml, isRunning: state !== "off", to };
    const limitMs = REPLICATION_LIMIT_MS + 2 * FILE_SURVEY_LIMIT_MS;
    const answer = await bus
      .request("failover-actuator", "replication-check-unmanaged", source.node, request, limitMs)
      .catch(asFailure);
    if (answer instanceof QuorateError) refusals.set(vm, answer);
  }
  return refusals;
}

async function planNow(bus: Bus, facts: AdoptionFacts, names: readonly string[]): Promise<AdoptionStep[]> {
  const planning = planAdoption(facts, names);
  let next = planning.next();
  while (next.done !== true) {
    const { master, arrival } = next.value;
    next = planning.next(
      await bus.request("failover-actuator", "machine-plan-arrival", master, arrival, ASK_LIMIT_MS),
    );
  }
  return next.value;
}

async function gather(bus: Bus, nodeId: NodeId, names: readonly string[]): Promise<AdoptionFacts> {
  const { text } = await bus.request("config-distributor", "status", nodeId, {}, ASK_LIMIT_MS);
  const nodes = parseConfiguration(text, "running.conf").config.nodes.map(({ id }) => id);
  const answers = await Promise.all(
    nodes.map(async (node) => ({ node, found: await discoverDomains(bus, node).catch(asFailure) })),
  );
  // Another host that does not answer is just not used as a target. This host's own answer is required.
  const here = answers.find(({ node }) => node === nodeId)?.found ?? { domains: [], processor: undefined };
  if (here instanceof QuorateError) throw here;
  const known = await fetchVmKnowledge(bus, nodeId);
  const { own, master } = known;
  const hostOf = (node: NodeId, { domains, processor: name = "" }: typeof here) => ({
    node,
    domains,
    processor: own.reports.find((report) => report.node === node)?.processor ?? { name },
  });
  const lacks = new Map<string, UnmetRequirement[]>();
  for (const { name, xml, leaving } of here.domains)
    if (leaving !== undefined && (names.length === 0 || names.includes(name)))
      lacks.set(name, await unmetNeeds(bus, nodeId, xml));
  const { quorum } = await bus.request("quorum-evaluator", "status", nodeId, {}, ASK_LIMIT_MS);
  return {
    master: quorum.leader,
    hosts: { nodes, members: quorum.view.members.map(({ node }) => node), reports: own.reports },
    rules: own.rules,
    source: {
      ...hostOf(nodeId, here),
      records: own.report?.records ?? [],
      hostCpuVms: own.report?.hostCpuVms,
      migrationBlockers: own.report?.migrationBlockers,
    },
    targets: answers.flatMap(({ node, found }) =>
      node === nodeId || found instanceof QuorateError ? [] : hostOf(node, found),
    ),
    managed: linesOf(known).map(({ vm }) => vm),
    records: (master ?? own).reports.flatMap(({ records }) => records),
    lacks,
  };
}
