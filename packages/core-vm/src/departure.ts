import {
  bindingOf,
  type ClusterConfig,
  type InstanceReport,
  type NodeId,
  type VmId,
} from "@quorate/contracts";
import { STOP_RETRY_US } from "./master/states/migrating.ts";
import { goesDownTakingQuorum, isLeftBehind, isStillHere, staysBehind } from "./agent/host-stop.ts";
import type { VmFacts } from "./agent/facts.ts";
import type { VmHostState } from "./agent/state.ts";
import { indexOf } from "./cluster/vm-index.ts";
import type { RelocatorState } from "./master/state.ts";
import { isLeaving, mayNeedProofs } from "./master/queries.ts";
import { reliesOnWatchdog, samePlacement } from "./placement.ts";
import { hasFailed, sortedValues } from "@quorate/core-step";

export interface Departure {
  /** The VMs that the host still waits for, and what is happening to each. */
  left: { vm: VmId; now: string }[];
  /** What the host waits for once its own VMs are gone. Null if there is nothing to name. */
  waits: string | null;
  mayGo: boolean;
}

/**
 * An operator who stops all hosts stops them a moment apart. A stopping host therefore waits this long for hosts that
 * would lose their quorum without it, in case they are stopped next.
 */
const OTHERS_WAIT_US = 10_000_000;
/** The notifier needs up to 3 s to see a forced stop, and sends its message 5 s later. */
const NOTIFY_WAIT_US = 10_000_000;

/** A commit takes milliseconds. One that has not succeeded by then, as on a full disk, must not hold up a poweroff. */
const MARKS_WAIT_US = 20_000_000;

type Votes = Pick<ClusterConfig, "nodes" | "quorumVotes"> & { hasWitness?: boolean };

/** Returns the other members that are not being stopped. */
function stayingHosts(relocator: RelocatorState): NodeId[] {
  const members = relocator.quorumStatus?.members ?? [];
  return members.filter((node) => node !== relocator.config.node && !isLeaving({ state: relocator }, node));
}

/** Whether the hosts that stay have no quorum without this one. */
export function takesQuorum(relocator: RelocatorState, { nodes, quorumVotes, hasWitness }: Votes): boolean {
  const staying = stayingHosts(relocator);
  const votes = nodes.filter(({ id }) => staying.includes(id)).reduce((sum, each) => sum + each.votes, 0);
  return votes + (hasWitness === true ? 1 : 0) < quorumVotes;
}

/**
 * Decides whether a stopping host may leave the view. It may not while it has VMs to move or shut down, nor while other
 * stopping hosts need its vote: without a quorum a guest cannot reach its disk, and so cannot shut down. If it takes the
 * quorum away, it also waits until the VMs of the hosts that stay run on without one (ADR 114).
 */
export function departureOf(host: VmHostState, relocator: RelocatorState, nowUs: number): Departure {
  const { leaving, config } = host;
  const all = sortedValues(host.vms);
  const here = all.filter((facts) => isStillHere(facts) && !mayStay(host, facts, nowUs));
  const left = here.map((facts) => ({ vm: facts.vm, now: progressOf(host, facts) }));
  for (const facts of all) {
    const node = arrivingAt(relocator, facts);
    if (node !== undefined) left.push({ vm: facts.vm, now: `arrives at node ${node}` });
  }
  if (leaving === null) return { left, waits: null, mayGo: false };
  if (isLeftBehind({ state: host, nowUs })) return { left, waits: null, mayGo: true };
  if (left.length > 0) return { left, waits: null, mayGo: false };
  if (host.forcedOff.some(({ atUs }) => nowUs < atUs + NOTIFY_WAIT_US))
    return { left, waits: "waits a moment, so that the forced stop can be notified", mayGo: false };
  const members = (relocator.quorumStatus?.members ?? []).filter((node) => node !== config.node);
  const staying = stayingHosts(relocator);
  const mayWait =
    leaving.takesQuorum === true && nowUs < (leaving.awaitsMarksSinceUs ?? nowUs) + MARKS_WAIT_US;
  const isNeeded = () => lacksMarks(host, relocator, staying) || hasCopiesInUse(host, relocator, staying);
  if (mayWait && staying.length > 0 && isNeeded()) {
    const waits = `waits until the VMs of node ${staying.join(", node ")} can run on without a quorum`;
    return { left, waits, mayGo: false };
  }
  const busy = members.filter((node) => hasVms(relocator, node));
  // Only a master that this host has answered can store its departure, and a master that stops hands over first.
  const needsStoredDeparture = staying.length > 0 && mayNeedProofs(indexOf(relocator.cluster));
  if (busy.length === 0)
    return { left, waits: null, mayGo: !needsStoredDeparture || nowUs >= leaving.sinceUs + config.tokenUs };
  if (leaving.stopsCluster === true)
    return { left, waits: `waits for the VMs of node ${busy.join(", node ")}`, mayGo: false };
  // Within a token, hosts that were stopped at the same moment have reported that too.
  if (nowUs < leaving.sinceUs + config.tokenUs) return { left, waits: null, mayGo: false };
  if (leaving.takesQuorum !== true) return { left, waits: null, mayGo: true };
  const isNext = nowUs < leaving.sinceUs + OTHERS_WAIT_US;
  const dependent = busy.filter((node) => isNext || !staying.includes(node));
  if (dependent.length === 0) return { left, waits: null, mayGo: true };
  const waits = `waits for the VMs of node ${dependent.join(", node ")}, which may need this node's vote until they are stopped`;
  return { left, waits, mayGo: false };
}

/**
 * A VM may stay behind once its record says on disk that the node will return. A disk that fails or hangs does not
 * block the stop.
 */
function mayStay(host: VmHostState, facts: VmFacts, nowUs: number): boolean {
  const hangs = nowUs - (host.operations["records"]?.startedAtUs ?? nowUs) > STOP_RETRY_US;
  const isRefused = hangs || hasFailed(host, "records", "save-records");
  // The VM is shut down, but that cannot be stored. It can start elsewhere only after this node has left and is fenced.
  if (isRefused && facts.instance === null && facts.record?.released?.to === null) return true;
  if (!staysBehind(host, facts)) return false;
  const { record, saved } = facts;
  const isNoted =
    (record?.returns !== true || saved?.returns === true) &&
    (record?.unprotected?.stays !== true || saved?.unprotected?.stays === true);
  return isNoted || isRefused;
}

/**
 * Returns the node on which a VM that migrated from here is still paused. The master that must resume it may be this
 * very node.
 */
function arrivingAt({ cluster: { reports } }: RelocatorState, { vm, record }: VmFacts): NodeId | undefined {
  const target = record?.released?.to;
  const isThere = (instance: InstanceReport) =>
    instance.vm === vm && samePlacement(instance.placement, target) && instance.state.startsWith("incoming");
  return Object.values(reports).find(({ copies }) => copies.some(isThere))?.node;
}

function hasVms({ cluster: { reports } }: RelocatorState, node: NodeId): boolean {
  return reports[node]?.copies.some(({ placement, stays }) => placement !== null && stays !== true) === true;
}

/**
 * Whether a VM that runs on one of these hosts, or may be started there in a moment, still needs its lease. A VM that
 * relies on the watchdog is never marked.
 */
function lacksMarks(
  { config }: VmHostState,
  { cluster }: RelocatorState,
  staying: readonly NodeId[],
): boolean {
  const { newest, at } = indexOf(cluster);
  return newest.values().some(({ node, record }) => {
    if (record.wanted !== "running" || reliesOnWatchdog(record)) return false;
    if (!staying.includes(node) && bindingOf(record, config.rules) !== null) return false;
    return !staying.some((each) => at.get(each)?.instances.get(record.vm)?.unprotected === true);
  });
}

/** Whether a VM on one of these hosts would wait for a copy here. Only a commit lets it write without that copy. */
function hasCopiesInUse(
  host: VmHostState,
  { cluster: { reports } }: RelocatorState,
  staying: readonly NodeId[],
): boolean {
  if (!goesDownTakingQuorum(host)) return false;
  const own = new Map(reports[host.config.node]?.diskCopies?.map((copy) => [copy.replication, copy]));
  return staying
    .flatMap((node) => reports[node]?.diskCopies ?? [])
    .some(({ replication, isPrimary, connection }) => {
      const copy = own.get(replication);
      return isPrimary && copy !== undefined && (copy.isUsable || connection !== "standalone");
    });
}

function progressOf({ orders, forcedOff }: VmHostState, { vm, instance, movedTo, stop }: VmFacts): string {
  const order = orders[vm]?.order;
  if (stop !== undefined) return "has been asked to shut down";
  if (instance?.state === "ended" && forcedOff.some((each) => each.stop.vm === vm)) return "was forced off";
  if (instance?.state === "migrating" && order?.kind === "migrate") return `moves to node ${order.to}`;
  if (instance?.state === "incoming") return "was being moved here";
  if (instance?.state === "moved-out" || movedTo !== null) return "has moved";
  if (instance === null || instance.state === "ended") return "has ended";
  return instance.state === "running" ? "waits for its move" : `is ${instance.state}`;
}
