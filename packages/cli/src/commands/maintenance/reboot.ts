/** `quorate node reboot` only plans and commits the run, and then reports on it. The master carries it out. */
import { randomUUID } from "node:crypto";
import { type ClusterConfig, type NodeId, QuorateError, type RebootRun, someNames } from "@quorate/contracts";
import {
  isOver,
  isShutdownOver,
  planReboot,
  type RebootRequest,
  type VmsView,
} from "@quorate/core-maintenance";
import {
  type ClusterState,
  commitRuns,
  observeHosts,
  observeVms,
  readCluster,
  withDiskMoves,
} from "@quorate/maintenance";
import { findNode, type NodeDirs, rebootText } from "@quorate/queries";
import { type Bus, issuer, retryTransient } from "@quorate/runtime";
import type { CommandResult, Output } from "../../output.ts";
import { confirm } from "../../prompt.ts";
import { configurationInForce, withBus } from "../config/change.ts";
import { linesText } from "../replication/dialogue.ts";
import { planLines } from "./reboot-plan-text.ts";
import { cancel, follow } from "./reboot-progress.ts";

type Flag =
  "all" | "update" | "ifNeeded" | "leaveLocal" | "dryRun" | "yes" | "wait" | "cancel" | "follow" | "json";
export type RebootOptions = NodeDirs & Partial<Record<Flag, boolean>> & { readonly interruptOnly?: string };

export function reboot(
  names: readonly string[],
  options: RebootOptions,
  output: Output,
): Promise<CommandResult> {
  if ([names.length > 0, options.all, options.cancel, options.follow].filter(Boolean).length !== 1)
    throw new QuorateError(
      "USAGE",
      "Name the hosts, or give one of --all, --follow and --cancel.",
      "To see the plan for all hosts: quorate node reboot --all --dry-run",
    );
  const print = (line: string) => {
    if (options.json !== true) output.write(linesText([line]));
  };
  return withBus(options, async (bus) => {
    if (options.cancel === true) return retryTransient(() => cancel(bus));
    if (options.follow === true) return follow(bus, (await readCluster(bus)).runs.reboot, print);
    const { config } = await configurationInForce(bus, bus.nodeId);
    const request = requestOf(config, names, options);
    const { plan } = await retryTransient(() => planNow(bus, request, false), TRANSIENT);
    const interrupts = plan.run?.interrupts ?? [];
    refuseInterruptions(interrupts, request, options);
    const json = {
      hosts: plan.hosts,
      interrupts,
      ...planLines(plan, config.machines?.migrationBandwidthMibPerS),
    };
    const interruptions =
      json.obstacles.length === 0
        ? ["No VM has to be interrupted."]
        : ["These VMs are interrupted:", ...json.obstacles.map((line) => `  ${line}`)];
    const lines = [...json.effects, ...(plan.run === null ? ["There is nothing to do."] : interruptions)];
    const shown = plan.run;
    if (shown === null || options.dryRun === true) return { json, text: linesText(lines) };
    await confirm(output, options, linesText(lines), "No host was rebooted.");
    const run = await retryTransient(() => begin(bus, request, shown), TRANSIENT);
    const begun =
      "The rolling reboot has begun, and goes on without this terminal. On any host: quorate node reboot --follow";
    if (options.wait === false) return { json: { ...json, run }, text: linesText([begun]) };
    print(begun);
    return follow(bus, run, print);
  });
}

const TRANSIENT = ["NOT_MASTER", "CONFIG_STALE", "MACHINE_BUSY"] as const;

function requestOf(
  config: ClusterConfig,
  names: readonly string[],
  { update = false, ifNeeded = false, leaveLocal = false }: RebootOptions,
): RebootRequest {
  const nodes = names.length === 0 ? "all" : names.map((name) => findNode(config, name).id);
  return { id: randomUUID().slice(0, 8), by: issuer(), nodes, update, ifNeeded, leavesLocal: leaveLocal };
}

function refuseInterruptions(
  vms: readonly string[],
  { nodes }: RebootRequest,
  { interruptOnly }: RebootOptions,
): void {
  if (interruptOnly === undefined) return;
  // A VM's own name may contain a comma, so it is split like the list.
  const partsOf = (text: string) => new Set(text.split(",").map((part) => part.trim()));
  const allowed = partsOf(interruptOnly);
  const others = vms.filter((vm) => !partsOf(vm).isSubsetOf(allowed));
  if (others.length === 0) return;
  throw new QuorateError(
    "UNSAFE",
    `No host is rebooted, because that would interrupt ${someNames(others)}.`,
    `To see why: quorate node reboot ${nodes === "all" ? "--all" : nodes.join(" ")} --dry-run`,
  );
}

function refuseSecondRun({ runs: { reboot: last, shutdown }, boots }: ClusterState): void {
  if (shutdown !== null && !isShutdownOver(shutdown, boots))
    throw new QuorateError("ALREADY_RUNNING", "The cluster is being shut down.", "See: quorate status");
  if (last === null || isOver(last)) return;
  if (last.end !== null)
    throw new QuorateError(
      "MACHINE_BUSY",
      "The last rolling reboot is still ending its drain.",
      "Try again.",
    );
  throw new QuorateError(
    "ALREADY_RUNNING",
    `Another run is in progress. ${rebootText(last)}`,
    "Wait for its end, or cancel it: quorate node reboot --cancel",
  );
}

async function planNow(bus: Bus, request: RebootRequest, createsRecords: boolean) {
  const cluster = await readCluster(bus, createsRecords);
  refuseSecondRun(cluster);
  const view = await observeHosts(bus, cluster);
  const vms = new Map<NodeId, VmsView>();
  for (const { node, own } of view.hosts)
    if (own !== null && (request.nodes === "all" || request.nodes.includes(node))) {
      const seen = await observeVms(bus, cluster, { node, phase: "check", vms: [] });
      const leaving = request.leavesLocal === true ? seen.leaving : await withDiskMoves(bus, seen.leaving);
      vms.set(node, { ...seen, leaving });
    }
  const plan = planReboot(request, cluster.runs.reboot, view, vms);
  if (!("refusal" in plan)) return { cluster, plan };
  throw new QuorateError(
    "UNSAFE",
    `No host is rebooted. ${plan.refusal}`,
    "Fix that, and repeat the command.",
  );
}

/** The question may have been open for hours, so the plan is made again. */
async function begin(bus: Bus, request: RebootRequest, shown: RebootRun): Promise<RebootRun> {
  const {
    cluster,
    plan: { run },
  } = await planNow(bus, request, true);
  const harmOf = ({ hosts, interrupts, withDisks = [] }: RebootRun) =>
    new Set([
      ...interrupts,
      ...withDisks.map((vm) => `/disks of ${vm}`),
      ...hosts.flatMap(({ node, state }) => (state === "pending" ? node : [])),
    ]);
  if (run === null || !harmOf(run).isSubsetOf(harmOf(shown)))
    throw new QuorateError(
      "UNSAFE",
      "No host was rebooted, because the cluster has changed since the plan was shown.",
      "Repeat the command.",
    );
  await commitRuns(bus, cluster, { reboot: run });
  return run;
}
