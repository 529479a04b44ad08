/** Decides what `vm adopt` does with each VM. It changes nothing. */
import {
  type NodeId,
  processorDifference,
  QuorateError,
  quotedForShell,
  UNGATED_PROCESS_NOTE,
} from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import {
  ASK_LIMIT_MS,
  fetchVmKnowledge,
  type KnownVms,
  lackText,
  linesOf,
  parseConfiguration,
  unlessVmsOff,
  type VmKnowledge,
} from "@quorate/queries";
import { type Answer, type Bus, RECONNECTING, retryTransient } from "@quorate/runtime";
import { unmetNeeds } from "./unmet-needs.ts";
import { DISCOVER_LIMIT_MS } from "./vms.ts";

type Discovery = Extract<Answer<"failover-actuator", "machine-discover">, { ok: true }>;
type Domain = Discovery["domains"][number];

/**
 * The plan for one VM. `take`: it is off and is adopted as it is. `move`: it is live-migrated to another host. `stay`:
 * it cannot be adopted, or with `awaitsReports` not before all hosts have reported to the master. `done`: it is
 * managed already.
 */
export type Step = { readonly vm: string; readonly domain: Domain | null } & (
  | { readonly kind: "take" }
  | { readonly kind: "done" }
  | { readonly kind: "move"; readonly to: NodeId }
  | { readonly kind: "stay"; readonly why: string; readonly hint: string; readonly awaitsReports?: boolean }
);

export const POLL_MS = 250;
/** The master learns of a new VM and confirms its placement within a token or two. */
export const SETTLE_LIMIT_MS = 20_000;

/**
 * Just after VM management was enabled or a master was elected, the hosts become ready one by one. This waits for them,
 * and then plans from the beginning, because a host that did not answer before may be a target now.
 */
export async function planAdoption(bus: Bus, nodeId: NodeId, names: readonly string[]): Promise<Step[]> {
  const attempt = () => unlessVmsOff(bus, bus.nodeId, () => planSteps(bus, nodeId, names));
  const plan = () => retryTransient(attempt, RECONNECTING);
  const first = await plan();
  if (isSettled(first)) return first;
  await poll(async () => isSettled(await plan()), { everyMs: POLL_MS, limitMs: SETTLE_LIMIT_MS });
  return plan();
}

function isSettled(steps: readonly Step[]): boolean {
  return !steps.some((step) => step.kind === "stay" && step.awaitsReports === true);
}

/** Plans the named VMs or, without names, all VMs of this host that are unmanaged or not yet covered by the gates. */
async function planSteps(bus: Bus, nodeId: NodeId, names: readonly string[]): Promise<Step[]> {
  const { text } = await bus.request("config-distributor", "status", nodeId, {}, ASK_LIMIT_MS);
  const nodes = parseConfiguration(text, "running.conf").config.nodes.map(({ id }) => id);
  const found = new Map<NodeId, Discovery>();
  await Promise.all(
    nodes.map(async (node) => {
      try {
        const discovery = bus.request("failover-actuator", "machine-discover", node, {}, DISCOVER_LIMIT_MS);
        found.set(node, await discovery);
      } catch (error) {
        // Another host that does not answer is just not used as a target. This host's own answer is required.
        if (node === nodeId || !(error instanceof QuorateError)) throw error;
      }
    }),
  );
  const here = found.get(nodeId);
  const begun = await halfAdopted(bus, nodeId);
  const domains = new Map<string, Domain | null>(here?.domains.map((domain) => [domain.name, domain]));
  for (const vm of begun.keys()) domains.set(vm, null);
  const wanted = names.length > 0 ? [...new Set(names)] : [...domains.keys()].sort();
  const steps: Step[] = [];
  const known = await fetchVmKnowledge(bus, nodeId);
  const { own } = known;
  const processorOf = (node: NodeId) =>
    own.reports.find((report) => report.node === node)?.processor ?? {
      name: found.get(node)?.processor ?? "",
    };
  const others = new Map(
    [...found].flatMap(([node, { domains: all }]) => (node === nodeId ? [] : [[node, loadOf(all)]])),
  );
  for (const vm of wanted) {
    const domain = domains.get(vm);
    if (domain === undefined) {
      requireAdopted(known, nodeId, vm);
      steps.push({ vm, domain: null, kind: "done" });
      continue;
    }
    const needs = domain === null ? begun.get(vm) : vmOf(domain);
    const stays = domain === null ? null : whyNotAdoptable(domain);
    if (stays !== null) steps.push({ vm, domain, kind: "stay", ...stays });
    else if (domain?.state === "off") steps.push({ vm, domain, kind: "take" });
    else if (needs !== undefined) {
      const needsSameCpu = domain?.leaving?.sameProcessor ?? own.report?.hostCpuVms?.includes(vm) === true;
      const isFit = (node: NodeId) =>
        !needsSameCpu || processorDifference(processorOf(nodeId), processorOf(node)) === null;
      const lacks = domain === null ? [] : await unmetNeeds(bus, nodeId, domain.xml);
      const lacksOf = (node: NodeId) => lacks.filter(({ nodes }) => nodes.includes(node));
      const fitting = [...others].filter(([node]) => isFit(node));
      const hosts = fitting.flatMap(([node, { memoryMib, vcpus }]) =>
        lacksOf(node).length === 0 ? { node, memoryMib, vcpus } : [],
      );
      const missing = [...new Set(fitting.flatMap(([node]) => lacksOf(node)))];
      if (hosts.length === 0 && missing[0] !== undefined) {
        steps.push({
          vm,
          domain,
          kind: "stay",
          why: missing.map(lackText).join("; "),
          hint: missing[0].remedy,
        });
        continue;
      }
      const why = `it uses this host's CPU model (${here?.processor}), which no other host has`;
      const plan =
        hosts.length === 0 && others.size > 0
          ? { to: null, why }
          : await planArrival(bus, nodeId, { vm, from: nodeId, ...needs, hosts });
      const load = plan.to === null ? undefined : others.get(plan.to);
      if (plan.to === null || load === undefined) {
        const hint = `Try again later (quorate vm adopt ${quotedForShell(vm)}), or restart it: ${restartCommands(vm)}`;
        steps.push({
          vm,
          domain,
          kind: "stay",
          why: plan.why ?? "no other host with this version of Quorate takes VMs",
          hint,
          awaitsReports: "silent" in plan,
        });
        continue;
      }
      load.memoryMib += needs.memoryMib;
      load.vcpus += needs.vcpus;
      steps.push({ vm, domain, kind: "move", to: plan.to });
    }
  }
  return steps;
}

function restartCommands(vm: string): string {
  return `virsh shutdown ${quotedForShell(vm)}, then: quorate vm define --domain ${quotedForShell(vm)}`;
}

/** Throws QuorateError MACHINE_UNKNOWN unless the VM is managed, and no host has its adoption left to finish. */
function requireAdopted(known: VmKnowledge, node: NodeId, vm: string): void {
  const isUnfinished = (known.master ?? known.own).reports.some(({ records }) =>
    records.some((record) => record.vm === vm && isHalfAdopted(record)),
  );
  if (!isUnfinished && linesOf(known).some((line) => line.vm === vm)) return;
  throw new QuorateError(
    "MACHINE_UNKNOWN",
    `The libvirt of node ${node} has no VM ${vm} that Quorate does not manage yet.`,
    "Run this on the VM's host. To find it: quorate vm discover --node NODE",
  );
}

/** Sums the memory and vCPUs of a host's active unmanaged domains, which use up capacity too. */
function loadOf(domains: readonly Domain[]) {
  const running = domains.flatMap(({ state, meaning: parsed }) =>
    state === "off" || parsed === null ? [] : parsed,
  );
  return {
    memoryMib: running.reduce((sum, { memoryMib }) => sum + memoryMib, 0),
    vcpus: running.reduce((sum, { vcpus }) => sum + vcpus, 0),
  };
}

interface VmNeeds {
  readonly memoryMib: number;
  readonly vcpus: number;
  readonly storages: string[];
}

function vmOf({ meaning: parsed, leaving }: Domain): VmNeeds | undefined {
  if (parsed === null) return undefined;
  return { memoryMib: parsed.memoryMib, vcpus: parsed.vcpus, storages: leaving?.storages ?? [] };
}

function whyNotAdoptable({ name, state, problem, leaving }: Domain): { why: string; hint: string } | null {
  if (problem !== null) return { why: problem, hint: `See: virsh dumpxml ${quotedForShell(name)}` };
  if (state === "off") return null;
  if (state !== "running")
    return { why: `it is ${state}`, hint: `virsh resume ${quotedForShell(name)}, then try again.` };
  if (leaving === undefined)
    return {
      why: "this node's version of Quorate cannot move VMs that it did not start",
      hint: "Upgrade it: quorate upgrade FILE",
    };
  const [first] = leaving.obstacles;
  if (first === undefined) return null;
  return { why: leaving.obstacles.map(({ why }) => why).join("; "), hint: first.hint };
}

/**
 * Finds VMs that an interrupted adoption defined here but did not migrate. They still run in the process that libvirt
 * started.
 */
async function halfAdopted(bus: Bus, nodeId: NodeId): Promise<Map<string, VmNeeds>> {
  const { own } = await fetchVmKnowledge(bus, nodeId);
  const records = own.report?.records ?? [];
  return new Map(
    records.flatMap((record): [string, VmNeeds][] => {
      if (!isHalfAdopted(record)) return [];
      return [[record.vm, { memoryMib: record.memoryMib, vcpus: record.vcpus, storages: record.storages }]];
    }),
  );
}

function isHalfAdopted({
  started,
  released,
  wanted,
}: KnownVms["reports"][number]["records"][number]): boolean {
  return started?.given?.includes(UNGATED_PROCESS_NOTE) === true && released === null && wanted === "running";
}

async function planArrival(
  bus: Bus,
  nodeId: NodeId,
  arrival: VmNeeds & {
    vm: string;
    from: NodeId;
    hosts: { node: NodeId; memoryMib: number; vcpus: number }[];
  },
) {
  const { quorum } = await bus.request("quorum-evaluator", "status", nodeId, {}, ASK_LIMIT_MS);
  if (quorum.leader === null)
    throw new QuorateError(
      "NOT_MASTER",
      "There is no master at present, so no VM can be moved.",
      "See: quorate status",
    );
  return bus.request("failover-actuator", "machine-plan-arrival", quorum.leader, arrival, ASK_LIMIT_MS);
}
