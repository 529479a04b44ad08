import {
  ASK_LIMIT_MS,
  lackText,
  fetchVmKnowledge,
  vmLines,
  parseConfiguration,
  type NodeDirs,
} from "@quorate/queries";
import {
  EXIT_CODES,
  type NodeId,
  UNGATED_PROCESS_NOTE,
  printable,
  processorDifference,
  QuorateError,
  quotedForShell,
} from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { type Answer, type Bus, issuer } from "@quorate/runtime";
import type { NamingOutput } from "../../naming-output.ts";
import type { Output, CommandResult } from "../../output.ts";
import { terminalPrompt } from "../../prompt.ts";
import { DEFINE_LIMIT_MS } from "./define.ts";
import { failedEntry, type LeftVm, summaryOf } from "./adopt-outcome.ts";
import { notesText } from "./definition-notes.ts";
import { unmetNeeds } from "./unmet-needs.ts";
import { retryTransient } from "../../retry.ts";
import { DISCOVER_LIMIT_MS, nodeNamed, withVms } from "./vms.ts";
import { moveVm } from "./move.ts";
import { pendingText } from "./pending.ts";

type Discovery = Extract<Answer<"failover-actuator", "machine-discover">, { ok: true }>;
type Domain = Discovery["domains"][number];

export interface AdoptOptions {
  readonly all?: boolean;
  readonly node?: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

/**
 * The plan for one VM. `take`: it is off and is adopted as it is. `move`: it is live-migrated to another host. `stay`:
 * it cannot be adopted.
 */
type Step = { readonly vm: string; readonly domain: Domain | null } & (
  | { readonly kind: "take" }
  | { readonly kind: "move"; readonly to: NodeId }
  | { readonly kind: "stay"; readonly why: string; readonly hint: string }
);

const POLL_MS = 250;
/** The master learns of a new VM and confirms its placement within a token or two. */
const SETTLE_LIMIT_MS = 20_000;
/** How long to wait for a migration that an earlier, interrupted command started. */
const MOVE_LIMIT_MS = 600_000;

/**
 * Adopts unmanaged VMs of one host's libvirt, one at a time. A running VM is live-migrated to another host, because
 * its new QEMU process then runs as a dedicated user, which the gates match on. After an interruption the command can
 * be repeated: it continues from the state that it finds.
 */
export async function adoptVms(
  paths: NodeDirs & { json?: boolean },
  names: readonly string[],
  options: AdoptOptions,
  output: NamingOutput,
): Promise<CommandResult> {
  if ((names.length === 0) === (options.all !== true)) {
    const hint = "Write: quorate vm adopt NAME..., or: quorate vm adopt --all";
    throw new QuorateError("USAGE", "Name the VMs, or add --all.", hint);
  }
  const print = (text: string) => {
    if (paths.json !== true) output.write(printable(text));
  };
  return withVms(paths, async (bus, here) => {
    const nodeId = options.node === undefined ? here.nodeId : await nodeNamed(bus, here.nodeId, options.node);
    const steps = await planSteps(bus, nodeId, names);
    output.keep(steps.map(({ vm }) => vm));
    if (steps.length === 0) {
      const text = `There is no unmanaged VM on node ${nodeId}. To adopt another host's VMs, run this there.\n`;
      return { json: { node: nodeId, adopted: [], left: [] }, text };
    }
    print(steps.map(lineOf).join(""));
    const left = steps.flatMap((step) => (step.kind === "stay" ? [skippedEntry(step)] : []));
    const open = steps.filter(({ kind }) => kind !== "stay");
    if (options.dryRun === true) {
      const planned = open.map((step) => ({ vm: step.vm, to: step.kind === "move" ? step.to : nodeId }));
      return { json: { node: nodeId, planned, left }, text: "Nothing was done (--dry-run).\n" };
    }
    if (open.length > 0 && options.yes !== true) await confirm(output);
    const adopted: { vm: string; node: NodeId; tookMs: number }[] = [];
    for (const step of open) {
      const began = performance.now();
      let isDefined = false;
      try {
        const notes = await defineDomain(bus, nodeId, step);
        isDefined = true;
        // The notes are printed now, because the migration may fail and a second attempt does not define the VM again.
        if (notes !== "") print(`${step.vm}:\n${notes}`);
        const node = await migrateAway(bus, nodeId, step, { paths, print });
        adopted.push({ vm: step.vm, node, tookMs: Math.round(performance.now() - began) });
        print(
          `${step.vm} is managed by Quorate, on node ${node}${step.kind === "move" ? "; it was not interrupted" : ""}.\n`,
        );
      } catch (error) {
        // One VM's failure does not stop the adoption of the others.
        if (!(error instanceof QuorateError)) throw error;
        const entry = failedEntry(step.vm, error, isDefined);
        left.push(entry);
        print(`${entry.why}\n  what to do: ${entry.hint}\n`);
      }
    }
    if (left.length > 0 && nodeId !== here.nodeId) print(`The commands above are for node ${nodeId}.\n`);
    const text = summaryOf(adopted.length, left);
    return {
      json: { node: nodeId, adopted, left },
      text,
      exit: left.length === 0 ? EXIT_CODES.ok : EXIT_CODES.error,
    };
  });
}

async function confirm(output: Output): Promise<void> {
  const answer = await terminalPrompt(output)("Continue? [y/N] ");
  if (!/^y(es)?$/i.test(answer.trim()))
    throw new QuorateError("USAGE", "Nothing was done.", "Answer y, or add --yes.");
}

function skippedEntry({ vm, why, hint, domain }: Step & { kind: "stay" }): LeftVm {
  return { vm, why, hint, managed: domain === null };
}

function lineOf(step: Step): string {
  if (step.kind === "move") return `${step.vm}: running; live-migrates to node ${step.to}\n`;
  if (step.kind === "take") return `${step.vm}: off; is taken over as it is\n`;
  return `${step.vm}: is left alone: ${step.why}\n  what to do: ${step.hint}\n`;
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
  const { own } = await fetchVmKnowledge(bus, nodeId);
  const processorOf = (node: NodeId) =>
    own.reports.find((report) => report.node === node)?.processor ?? {
      name: found.get(node)?.processor ?? "",
    };
  const others = new Map(
    [...found].flatMap(([node, { domains: all, processor }]) =>
      // A host with an older version is no target: with its first managed VM it would cut off its unmanaged ones.
      node === nodeId || processor === undefined ? [] : [[node, loadOf(all)]],
    ),
  );
  for (const vm of wanted) {
    const domain = domains.get(vm);
    if (domain === undefined) throw unknownVmError(nodeId, vm);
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

function unknownVmError(node: NodeId, vm: string): QuorateError {
  return new QuorateError(
    "MACHINE_UNKNOWN",
    `The libvirt of node ${node} has no VM ${vm} that Quorate does not manage yet.`,
    "Run this on the VM's host, unless `quorate vm list` shows it as managed. To find it: quorate vm discover --node NODE",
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
      const isOutside = record.started?.given?.includes(UNGATED_PROCESS_NOTE) === true;
      if (!isOutside || record.released !== null || record.wanted !== "running") return [];
      return [[record.vm, { memoryMib: record.memoryMib, vcpus: record.vcpus, storages: record.storages }]];
    }),
  );
}

async function planArrival(
  bus: Bus,
  nodeId: NodeId,
  arrival: VmNeeds & {
    vm: string;
    from: NodeId;
    hosts: { node: NodeId; memoryMib: number; vcpus: number }[];
  },
): Promise<{ to: NodeId | null; why: string | null }> {
  const { quorum } = await bus.request("quorum-evaluator", "status", nodeId, {}, ASK_LIMIT_MS);
  if (quorum.leader === null)
    throw new QuorateError(
      "NOT_MASTER",
      "There is no master at present, so no VM can be moved.",
      "See: quorate status",
    );
  const { leader } = quorum;
  // The request is retried for a while, so that the command also works just after VM management was enabled or a master
  // was elected.
  const ask = () => bus.request("failover-actuator", "machine-plan-arrival", leader, arrival, ASK_LIMIT_MS);
  const settled = async () => {
    const plan = await ask();
    return plan.silent === undefined && plan;
  };
  return (await poll(settled, { everyMs: POLL_MS, limitMs: SETTLE_LIMIT_MS })) ?? (await ask());
}

/**
 * Defines the VM and returns the notes on its definition. Does nothing if an interrupted adoption has defined it
 * already.
 */
async function defineDomain(bus: Bus, nodeId: NodeId, { domain, kind }: Step): Promise<string> {
  if (domain === null) return "";
  const isRunning = kind === "move";
  const wanted = isRunning ? null : ("stopped" as const);
  // The migration removes the definition of a running VM, which keeps it if that fails.
  const running = isRunning ? { running: true } : { undefine: true };
  const body = { xml: domain.xml, prio: null, wanted, ...running, by: issuer() };
  const answer = await bus.request("failover-actuator", "machine-define", nodeId, body, DEFINE_LIMIT_MS);
  // A running VM needs no "pending" note, because its migration waits for the confirmation.
  return (isRunning ? "" : pendingText(answer.recorded)) + notesText(answer);
}

/** Live-migrates a running VM to another host. Returns the VM's host. */
async function migrateAway(
  bus: Bus,
  nodeId: NodeId,
  step: Step,
  { paths, print }: { paths: NodeDirs; print: (text: string) => void },
): Promise<NodeId> {
  const { vm, domain } = step;
  if (step.kind !== "move") return nodeId;
  let owner = nodeId;
  await until(
    `the master does not manage ${vm} yet`,
    async () => {
      const { master } = await fetchVmKnowledge(bus, nodeId, { vms: [vm] });
      const entry = master?.table.find((each) => each.vm === vm);
      owner = entry?.owner ?? nodeId;
      const report = master?.reports.find(({ node }) => node === owner);
      const instance = report?.copies.find((each) => each.vm === vm);
      return entry !== undefined && entry.movingTo === null && instance?.confirmed === true;
    },
    domain === null ? MOVE_LIMIT_MS : SETTLE_LIMIT_MS,
  );
  if (owner !== nodeId) return owner;
  await retryTransient(() => moveVm(paths, vm, String(step.to), print), ["MACHINE_UNKNOWN", "NOT_MASTER"]);
  await until(`${vm} runs on node ${step.to}, but Quorate cannot cut it off there yet`, async () => {
    const { own, master } = await fetchVmKnowledge(bus, nodeId, { vms: [vm] });
    const line = vmLines(own, master).find((each) => each.vm === vm);
    const records = (master ?? own).reports.flatMap((report) =>
      report.node === step.to ? report.records : [],
    );
    const started = records.find((record) => record.vm === vm)?.started;
    return line?.node === step.to && started?.given?.includes(UNGATED_PROCESS_NOTE) !== true;
  });
  return step.to;
}

async function until(what: string, isDone: () => Promise<boolean>, limitMs = SETTLE_LIMIT_MS): Promise<void> {
  if (await poll(isDone, { everyMs: POLL_MS, limitMs })) return;
  throw new QuorateError(
    "REQUEST_TIMEOUT",
    `${what}.`,
    "Look at `quorate vm list`, then run this command again.",
  );
}
