/** Collects the views on which a rolling reboot is planned and driven. */
import { drainLeftMs, type NodeId, nullIfExpected, type RebootStep, type VmReport } from "@quorate/contracts";
import type { ClusterView, HostView, VmsView, VmView } from "@quorate/core-maintenance";
import {
  ASK_LIMIT_MS,
  copyProblemOf,
  lossesOf,
  NO_VMS,
  requestVms,
  type VmLine,
  vmLines,
} from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import { askHost, type ClusterState, readConfiguration } from "./cluster-state.ts";

const PLAN_LIMIT_MS = 10_000;
const SERVICE = "failover-actuator";

/** That host takes VMs and the master role again before another one is drained. */
function drainedByRun({ reboot }: ClusterState["runs"]): NodeId | undefined {
  return reboot?.drain == null ? undefined : reboot.step.node;
}

/** Throws QuorateError if the master does not answer. */
export async function observeHosts(
  bus: Bus,
  { master, quorum, boots, runs }: ClusterState,
): Promise<ClusterView> {
  const { config, stored } = await readConfiguration(bus, master);
  const wallMs = Date.now();
  const members = quorum.view.members.map(({ node }) => node);
  const nodes = config.nodes.map((host) =>
    host.id === drainedByRun(runs) ? { ...host, maintenanceUntil: undefined } : host,
  );
  const losses = lossesOf({ ...config, nodes }, members, master, wallMs);
  const reports = config.machines === undefined ? [] : (await requestVms(bus, master, NO_VMS)).reports;
  const faultOf = async (node: NodeId, mayLead: boolean) => {
    if (quorum.unwell?.some((host) => host.node === node && !host.writes) === true)
      return `Node ${node} cannot write to its disk.`;
    const answer = await bus.request(SERVICE, "status", node, {}, ASK_LIMIT_MS).catch(nullIfExpected);
    if (answer === null) return `The failover-actuator of node ${node} does not answer.`;
    const { able, service } = answer.report;
    if (mayLead && !able.ok) return `Node ${node}: ${able.message}`;
    if (service === "starting" || service === "failing")
      return `The managed service is ${service} on node ${node}.`;
    return vmFault(reports.find((report) => report.node === node));
  };
  const hosts = config.nodes.map(async (host): Promise<HostView> => {
    const node = host.id;
    const [own, fault] =
      node in boots ? await Promise.all([askHost(bus, node), faultOf(node, host.prio > 0)]) : [null, null];
    const drainedUntilMs = drainLeftMs(host, wallMs) > 0 ? Date.parse(host.maintenanceUntil ?? "") : null;
    return {
      node,
      own,
      fault,
      drainedUntilMs,
      masterWithout: losses.find((loss) => loss.node === node)?.nextMaster ?? null,
    };
  });
  return {
    wallMs,
    master,
    boots,
    hosts: await Promise.all(hosts),
    lacksWitness: config.witness !== undefined && !members.includes(config.witness.id),
    isDisarmed: quorum.disarmedUntil !== null,
    isConfigCommitted: stored.digest === quorum.committed?.digest,
  };
}

function vmFault(report: VmReport | undefined): string | null {
  return report?.hypervisorSilent === true ? `libvirt does not answer on node ${report.node}.` : null;
}

/** Throws QuorateError while the master does not know the host's VMs. */
export async function observeVms(
  bus: Bus,
  { master, runs }: ClusterState,
  { node, phase, vms }: RebootStep,
): Promise<VmsView> {
  const { config } = await readConfiguration(bus, master);
  if (config.machines === undefined) return { leaving: [], vms: [], copyProblems: [], returning: null };
  const { leaving, replicated } = await bus.request(
    SERVICE,
    "machine-plan-drain",
    master,
    { node, undrained: drainedByRun(runs) },
    PLAN_LIMIT_MS,
  );
  const goal = { cause: "undrain", node } as const;
  const isReturning = phase === "return" && vms.length > 0;
  const returning = isReturning
    ? (await bus.request(SERVICE, "machine-plan-moves", master, { goal }, PLAN_LIMIT_MS)).plan
    : null;
  // The states are read after the plans, so that a move that has begun in between is seen.
  const names = new Set([...vms, ...leaving.map(({ vm }) => vm)]);
  const known = await requestVms(bus, master, { vms: [...names, ...replicated] });
  const lines = vmLines(known, known);
  const instances = known.reports.flatMap(({ copies }) => copies);
  const backedUp = new Set(instances.flatMap(({ vm, backup }) => (backup === undefined ? [] : vm)));
  const failures = new Map(known.table.map(({ vm, moveFailure }) => [vm, moveFailure]));
  return {
    leaving,
    returning,
    vms: lines
      .filter(({ vm }) => names.has(vm))
      .map((line) => ({
        vm: line.vm,
        node: line.node,
        state: stateOf(line),
        memoryMib: line.memoryMib,
        blocked: line.blocked,
        stopping: line.stopping,
        isBackedUp: backedUp.has(line.vm),
        mayStayAway: line.rules?.failback === true || line.rules?.hosts?.includes(node) === false,
        moveFailure: failures.get(line.vm) ?? null,
      })),
    copyProblems: lines.flatMap((line) => {
      const problem = copyProblemOf(line);
      const isResyncing =
        line.replication?.copies.some(
          ({ state, failure }) => state === "resyncing" && failure === undefined,
        ) === true;
      return problem === null ? [] : { message: problem.message, isResyncing };
    }),
  };
}

function stateOf({ wanted, state, movingTo, health }: VmLine): VmView["state"] {
  if (wanted !== "running") return "stopped";
  if (movingTo !== null) return "moving";
  if (!["running", "paused", "suspended", "crashed"].includes(state)) return "down";
  return health?.state === "booting" ? "booting" : "up";
}
