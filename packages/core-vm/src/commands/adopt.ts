/** `vm adopt` (ADR 44 and 116): which domains of a host are adopted, how, and why the others are not. */
import {
  type DiscoveredDomain,
  hostNetworksText,
  gainsByMigration,
  lackText,
  newestRecordOf,
  type NodeId,
  type Processor,
  processorDifference,
  QuorateError,
  quotedForShell,
  type UnmetRequirement,
  type VmId,
  type VmRecord,
  type VmReport,
  type VmRules,
} from "@quorate/contracts";
import type { Arrival, PlanArrival } from "../planner/plan-arrival.ts";
import {
  type AdoptedReplication,
  hasLocalDisk,
  managedWithOwnDisks,
  type ReplicationFacts,
  withReplications,
} from "./adopt-replicated.ts";
import { unknownDomain } from "./unmanaged-domain.ts";
import { objectionToReuse } from "./reused-name.ts";
import { type HostVersions, needOfAllHosts, networkDefault } from "./view.ts";
import { objectionToName } from "./taken.ts";

export interface AdoptionHost {
  readonly node: NodeId;
  readonly processor: Processor;
  readonly domains: readonly DiscoveredDomain[];
}

export interface AdoptionFacts {
  /** The host whose domains are adopted, and what it reports about its managed VMs. */
  readonly source: AdoptionHost & Pick<VmReport, "records" | "hostCpuVms" | "migrationBlockers">;
  /** The other hosts that have listed their domains. */
  readonly targets: readonly AdoptionHost[];
  readonly master: NodeId | null;
  /** The managed VMs, and the records that all hosts report. */
  readonly managed: readonly VmId[];
  readonly records: readonly VmRecord[];
  readonly rules: readonly VmRules[] | undefined;
  readonly hosts: HostVersions;
  /** What hosts lack to run a domain, by its name. */
  readonly lacks: ReadonlyMap<string, readonly UnmetRequirement[]>;
  /** Only with `--replicate`. */
  readonly replication?: ReplicationFacts | undefined;
}

interface Refusal {
  readonly kind: "stay";
  readonly why: string;
  readonly hint: string;
  /** The answer may change once all hosts have reported to the master. */
  readonly awaitsReports?: boolean;
}

/**
 * - `take`: it is off, and is adopted as it is.
 * - `keep`: it runs on in its process, on its host.
 * - `move`: it is live-migrated.
 * - `done`: it is managed already.
 */
type Method =
  | { readonly kind: "take" | "done" }
  | { readonly kind: "keep"; readonly why: string }
  | { readonly kind: "move"; readonly to: NodeId }
  | Refusal;

/** `domain` is null if the VM is defined in Quorate already. */
export type AdoptionStep = Method & {
  readonly vm: string;
  readonly domain: DiscoveredDomain | null;
  readonly replication?: AdoptedReplication | undefined;
};

/**
 * Only the master can choose a VM's new host, and each choice uses up room for the next. So the plan yields the question,
 * and the caller continues it with the master's answer.
 */
type AsksMaster<Result> = Generator<{ master: NodeId; arrival: Arrival }, Result, PlanArrival>;

type Load = Arrival["hosts"][number];

/** What the target of a live migration must offer. */
interface Needs extends Pick<Arrival, "vm" | "memoryMib" | "vcpus" | "storages"> {
  readonly sameProcessor: boolean;
}

/**
 * Plans the named VMs or, without names, all of the host that are unmanaged or whose adoption was interrupted. Throws
 * QuorateError.
 */
export function* planAdoption(facts: AdoptionFacts, names: readonly string[]): AsksMaster<AdoptionStep[]> {
  const { source, replication } = facts;
  const domains = new Map(source.domains.map((domain) => [domain.name, domain]));
  const begun = new Map(
    source.records.filter((record) => awaitsMigration(facts, record)).map((record) => [record.vm, record]),
  );
  const loads = facts.targets.map(loadOf);
  const steps: AdoptionStep[] = [];
  const all = [...domains.keys(), ...begun.keys(), ...(replication ? managedWithOwnDisks(facts) : [])];
  for (const vm of new Set(names.length > 0 ? names : all.sort())) {
    const [record, domain] = [begun.get(vm), domains.get(vm)];
    if (record !== undefined) {
      const needs = { ...record, sameProcessor: source.hostCpuVms?.includes(vm) === true };
      steps.push({ vm, domain: null, ...(yield* planMigration(facts, loads, needs)) });
    } else if (domain !== undefined) steps.push({ vm, domain, ...(yield* planDomain(facts, loads, domain)) });
    else if (isAdopted(facts, vm)) steps.push({ vm, domain: null, kind: "done" });
    else
      throw unknownDomain(
        source.node,
        vm,
        "Run this on the VM's host. To find it: quorate vm discover --node NODE",
      );
  }
  if (replication === undefined) return steps;
  return withReplications(facts, replication, steps).map((step) => unlessRefused(step, replication));
}

/** A domain that could not be replicated is not adopted either, so that the refused command changes nothing. */
function unlessRefused(step: AdoptionStep, { refusals }: ReplicationFacts): AdoptionStep {
  const { vm, domain, replication } = step;
  const refusal = refusals.get(vm);
  if (refusal === undefined || replication?.kind !== "replicate") return step;
  const alone = `To adopt it without replication, which quorate vm move and quorate vm replicate --directory need first: quorate vm adopt ${quotedForShell(vm)}`;
  return {
    vm,
    domain,
    ...stay(`it could not be replicated. ${refusal.message}`, `${refusal.hint}\n${alone}`),
  };
}

function* planDomain(
  facts: AdoptionFacts,
  loads: readonly Load[],
  domain: DiscoveredDomain,
): AsksMaster<Method> {
  const { name: vm, state, meaning, problem, leaving } = domain;
  const name = quotedForShell(vm);
  if (problem !== null || meaning === null)
    return stay(problem ?? "its definition cannot be read", `See: virsh dumpxml ${name}`);
  const ofName = objectionToName(facts.hosts, vm);
  if (ofName !== null) return stay(ofName.message, ofName.hint);
  if (state === "off") return { kind: "take" };
  if (state !== "running") return stay(`it is ${state}`, `virsh resume ${name}, then try again.`);
  if (leaving === undefined) return stay("it has just ended", `Try again: quorate vm adopt ${name}`);
  const earlier = newestRecordOf(facts.records.flatMap((record) => (record.vm === vm ? { record } : [])));
  const objection = earlier === undefined ? null : objectionToReuse(facts.hosts, earlier.record);
  if (objection !== null) return stay(objection.message, objection.hint);
  if (facts.master === null) throw noMaster();
  const ofOlderHosts = hasLocalDisk(domain) ? null : objectionBesideOlderHost(facts, domain);
  if (ofOlderHosts !== null) return stay(ofOlderHosts.message, ofOlderHosts.hint);
  const networks = networkDefault(facts.hosts).keepsNetworks === true ? meaning.hostNetworks : undefined;
  const reasons = [
    ...leaving.obstacles.flatMap(({ why, isInPlace }) => (isInPlace === true ? why : [])),
    ...(networks === undefined ? [] : [hostNetworksText(networks)]),
  ];
  if (reasons.length > 0) return { kind: "keep", why: reasons.join("; ") };
  const [first] = leaving.obstacles;
  if (first !== undefined) return stay(leaving.obstacles.map(({ why }) => why).join("; "), first.hint);
  return yield* planMigration(facts, loads, { vm, ...meaning, ...leaving });
}

/** A host with 1.1.0 would move a VM off its network, or migrate its process in a `shared_mount` to another user. */
function objectionBesideOlderHost(
  { hosts }: AdoptionFacts,
  { meaning, leaving }: DiscoveredDomain,
): QuorateError | null {
  const isInPlace = leaving?.obstacles.some((each) => each.isInPlace === true) === true;
  const isInSharedMount = isInPlace && meaning?.disks.some(({ kind }) => kind === "shared-mount") === true;
  const wouldLeaveNetwork =
    meaning?.hostNetworks !== undefined && networkDefault(hosts).keepsNetworks !== true;
  return isInSharedMount || wouldLeaveNetwork
    ? needOfAllHosts(hosts, "Adopting this VM where it runs")
    : null;
}

/** The host could not confirm the VM's placement either, and would pause it. */
function noMaster(): QuorateError {
  const message = "There is no master at present, so no running VM can be adopted.";
  return new QuorateError("NOT_MASTER", message, "See: quorate status");
}

/** Adds the VM to the load of the host that it gets. */
function* planMigration(facts: AdoptionFacts, loads: readonly Load[], needs: Needs): AsksMaster<Method> {
  const { source, targets, master } = facts;
  const { vm, memoryMib, vcpus, storages, sameProcessor } = needs;
  const name = quotedForShell(vm);
  const restart = facts.managed.includes(vm)
    ? `quorate vm restart ${name}`
    : `virsh shutdown ${name}, then: quorate vm define --domain ${name}`;
  const retry = `Try again later (quorate vm adopt ${name}), or restart it: ${restart}`;
  const fitting = targets
    .filter(({ processor }) => !sameProcessor || processorDifference(source.processor, processor) === null)
    .map(({ node }) => node);
  if (fitting.length === 0 && targets.length > 0)
    return stay(`it uses this host's CPU model (${source.processor.name}), which no other host has`, retry);
  const lacksOf = (node: NodeId) => facts.lacks.get(vm)?.filter(({ nodes }) => nodes.includes(node)) ?? [];
  const hosts = loads.filter(({ node }) => fitting.includes(node) && lacksOf(node).length === 0);
  const missing = [...new Set(fitting.flatMap(lacksOf))];
  if (hosts.length === 0 && missing[0] !== undefined)
    return stay(missing.map(lackText).join("; "), missing[0].remedy);
  if (master === null) throw noMaster();
  const arrival = {
    vm,
    from: source.node,
    memoryMib,
    vcpus,
    storages,
    hosts: hosts.map((load) => ({ ...load })),
  };
  const { to, why, silent } = yield { master, arrival };
  const load = hosts.find(({ node }) => node === to);
  if (load === undefined)
    return {
      ...stay(why ?? "no other host with this version of Quorate takes VMs", retry),
      awaitsReports: silent !== undefined,
    };
  load.memoryMib += memoryMib;
  load.vcpus += vcpus;
  return { kind: "move", to: load.node };
}

function stay(why: string, hint: string): Refusal {
  return { kind: "stay", why, hint };
}

/** Sums the memory and vCPUs of a host's active unmanaged domains, which use up capacity too. */
function loadOf({ node, domains }: AdoptionHost): Load {
  const running = domains.flatMap(({ state, meaning }) => (state === "off" ? [] : (meaning ?? [])));
  return {
    node,
    memoryMib: running.reduce((sum, { memoryMib }) => sum + memoryMib, 0),
    vcpus: running.reduce((sum, { vcpus }) => sum + vcpus, 0),
  };
}

function isAdopted(facts: AdoptionFacts, vm: string): boolean {
  const { managed, records } = facts;
  return (
    managed.includes(vm) && !records.some((record) => record.vm === vm && awaitsMigration(facts, record))
  );
}

/** The adoption was interrupted, or what kept the VM in place has gone since. */
function awaitsMigration({ rules, source }: AdoptionFacts, record: VmRecord): boolean {
  const isBlocked = source.migrationBlockers?.some(({ vm }) => vm === record.vm) === true;
  return record.wanted === "running" && !isBlocked && gainsByMigration(record, rules);
}

/** What the plan says about a VM of host `node`: its `line` in the command's list, and the sentence of a preview. */
export function adoptionSentences(step: AdoptionStep, node: NodeId): { line: string; preview: string } {
  const { line, preview } = methodSentences(step, node);
  const { replication } = step;
  if (replication === undefined) return { line, preview };
  if (replication.kind === "replicate")
    return { line: `${line}\n  ${replication.sentence}`, preview: `${preview} ${replication.sentence}` };
  const [why, { hint }] = [`It is not replicated, because ${replication.why}.`, replication];
  return { line: `${line}\n  ${why}\n  what to do: ${hint}`, preview: `${preview} ${why} ${hint}` };
}

function methodSentences(step: AdoptionStep, node: NodeId): { line: string; preview: string } {
  const { vm } = step;
  switch (step.kind) {
    case "done":
      return { line: `${vm}: is managed by Quorate already`, preview: `Quorate manages ${vm} already.` };
    case "take":
      return {
        line: `${vm}: off; is taken over as it is`,
        preview: `Quorate manages ${vm} from now on. It stays off until it is started.`,
      };
    case "keep":
      return {
        line: `${vm}: running; is taken over where it is, because ${step.why}`,
        preview: `Quorate manages ${vm} from now on. It keeps running on node ${node}, because ${step.why}.`,
      };
    case "move":
      return {
        line: `${vm}: running; live-migrates to node ${step.to}`,
        preview: `Quorate manages ${vm} from now on. It is live-migrated from node ${node} to node ${step.to}, into a process that Quorate can fence. Its guest keeps running.`,
      };
    case "stay":
      return {
        line: `${vm}: is left alone: ${step.why}\n  what to do: ${step.hint}`,
        preview: `${vm} cannot be adopted now: ${step.why.replace(/\.$/, "")}. What to do on node ${node}: ${step.hint}`,
      };
  }
}
