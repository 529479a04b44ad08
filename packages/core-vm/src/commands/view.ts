/** What a command is decided from (ADR 112). The failover-actuator and the simulator build it in the same way. */
import {
  type DesiredVm,
  hasSafeDefaults,
  isPreviousRelease,
  type NodeId,
  nodesText,
  QuorateError,
  type VmId,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import type { DesiredVms, StoredRecord } from "../cluster/cluster-vms.ts";
import { desiredOf, withDesired } from "../desired.ts";
import type { VmsLoop } from "../loop.ts";

export interface CommandView {
  /** The host on which the command was given. */
  readonly node: NodeId;
  readonly nodes: readonly NodeId[];
  /** Undefined until the first quorum status. */
  readonly members: readonly NodeId[] | undefined;
  readonly reports: readonly Pick<VmReport, "node" | "copies" | "features" | "diskArrivals">[];
  readonly desired: DesiredVms;
  readonly followsTools: boolean;
  /** The newest record of the VM on any host's disk. */
  storedOf(vm: VmId): StoredRecord | undefined;
}

/** `replica` supplies the records of hosts that have not reported to this process. */
export function commandView(
  { host, cluster, inventory }: Pick<VmsLoop, "host" | "cluster" | "inventory">,
  replica: readonly StoredRecord[],
): CommandView {
  return {
    node: cluster.node,
    nodes: cluster.nodes,
    members: cluster.members,
    reports: inventory.reports,
    desired: cluster.desired?.vms ?? {},
    followsTools: host.config.followsTools === true,
    storedOf: (vm) => inventory.ofVm(vm, "saved", replica),
  };
}

/** The replica is large, so it is fetched only if some host has not reported to this process or has lost its records. */
export function needsReplica({ nodes, reports }: Pick<VmsLoop["cluster"], "nodes" | "reports">): boolean {
  return nodes.some((node) => reports[node] === undefined || reports[node].recordsLost === true);
}

/** What is known about a VM name when a command is decided. */
export interface VmBasis {
  /** The newest record on a host's disk. */
  readonly stored: StoredRecord | undefined;
  readonly desired: DesiredVm | undefined;
  /** The host's record with the desired state applied. */
  readonly current: StoredRecord | undefined;
}

export function basisIn(view: Pick<CommandView, "desired" | "storedOf">, vm: VmId): VmBasis {
  const [stored, desired] = [view.storedOf(vm), desiredOf(view.desired, vm)];
  return { stored, desired, current: desired === undefined ? stored : withDesired(stored, desired) };
}

/** Returns undefined if no VM has the name, or if the VM is forgotten. */
export function findManaged(view: CommandView, vm: VmId): StoredRecord | undefined {
  const { current } = basisIn(view, vm);
  return current?.record.wanted === "undefined" ? undefined : current;
}

/** Throws QuorateError MACHINE_UNKNOWN. */
export function requireManaged(view: CommandView, vm: VmId): StoredRecord {
  const current = findManaged(view, vm);
  if (current === undefined) throw unknownVm(vm);
  return current;
}

/** The default of `leave_network` for a new VM. A master with 1.1.0 would move the VM whatever its record says. */
export function networkDefault({
  nodes,
  reports,
}: Pick<HostVersions, "nodes" | "reports">): Pick<VmRecord, "keepsNetworks"> {
  const hasOlderHost = reports.some((report) => nodes.includes(report.node) && isPreviousRelease(report));
  return { keepsNetworks: hasOlderHost ? undefined : true };
}

export interface HostVersions extends Pick<CommandView, "nodes" | "members"> {
  readonly reports: readonly Pick<VmReport, "node" | "features">[];
}

/** Returns the refusal of `what` while a host is away or runs 1.1.0, or null. */
export function needOfAllHosts({ nodes, members, reports }: HostVersions, what: string): QuorateError | null {
  const reportOf = (node: NodeId) => reports.find((each) => each.node === node);
  const away = nodes.filter((node) => members?.includes(node) !== true || reportOf(node) === undefined);
  const older = nodes.filter((node) => !hasSafeDefaults(reportOf(node)));
  if (away.length > 0)
    return new QuorateError(
      "MACHINE_BUSY",
      `${what} needs all hosts, and ${nodesText(away)} ${away.length === 1 ? "is" : "are"} away.`,
      "Bring all hosts back, and try again. See: quorate status",
    );
  if (older.length === 0) return null;
  const message = `${what} needs a newer version of Quorate on ${nodesText(older)}.`;
  return new QuorateError("UNSAFE", message, "Upgrade all hosts first. See: quorate upgrade --help");
}

export function unknownVm(vm: VmId): QuorateError {
  return new QuorateError("MACHINE_UNKNOWN", `Quorate manages no VM ${vm}.`, "See: quorate vm list");
}

export function isInView({ members }: Pick<CommandView, "members">, node: NodeId): boolean {
  return members?.includes(node) !== false;
}

/** Whether the VM's host is in the view and has not yet reported that the VM has ended. */
export function isShuttingDown(view: Pick<CommandView, "members">, { node, record }: StoredRecord): boolean {
  return record.released?.to !== null && isInView(view, node);
}

/** `vm start --all` asks for each of thousands of VMs, so each report is searched once. */
const UNMANAGED = new WeakMap<VmReport["copies"], ReadonlySet<VmId>>();

/** The hosts on which a domain of this name runs that Quorate has not started. */
export function unmanagedHosts({ reports }: Pick<CommandView, "reports">, vm: VmId): NodeId[] {
  const namesIn = (instances: VmReport["copies"]) =>
    new Set(instances.flatMap((each) => (each.placement === null ? each.vm : [])));
  return reports.flatMap(({ node, copies }) =>
    UNMANAGED.getOrInsertComputed(copies, namesIn).has(vm) ? node : [],
  );
}
