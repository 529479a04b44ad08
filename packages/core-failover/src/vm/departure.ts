import type { ClusterConfig, InstanceReport, NodeId, VmId } from "@quorate/contracts";
import { STOP_PATIENCE_US } from "./review.ts";
import { isLeftBehind, isStillHere, staysBehind } from "./host-leaving.ts";
import type { VmFacts, VmHostState } from "./host-state.ts";
import type { RelocatorState } from "./relocator-state.ts";
import { isLeaving } from "./survey.ts";
import { samePlacement } from "./words.ts";
import { hasFailed, sortedValues } from "../turn.ts";

export interface Departure {
  /** Machines that are still here, and what becomes of each. */
  left: { vm: VmId; now: string }[];
  /** What this host waits for when none is here; null: nothing. */
  waits: string | null;
  mayGo: boolean;
}

/**
 * Hosts are stopped one after the other, a moment apart, by whoever stops them all: so long those that would lose their
 * quorum are waited for, should they be next.
 */
const OTHERS_WAIT_US = 10_000_000;

/**
 * Whether a host that is being stopped may leave the view. Not with machines of its own; nor while others that are being
 * stopped too need its vote: without a quorum a guest cannot be shut down, for its disk is out of reach.
 */
export function departureOf(
  host: VmHostState,
  relocator: RelocatorState,
  { nodes, quorumVotes }: Pick<ClusterConfig, "nodes" | "quorumVotes">,
  nowUs: number,
): Departure {
  const { leaving, config } = host;
  const all = sortedValues(host.vms);
  const here = all.filter((facts) => isStillHere(facts) && !mayStay(host, facts, nowUs));
  const left = here.map((facts) => ({ vm: facts.vm, now: fateOf(host, facts) }));
  for (const facts of all) {
    const node = arrivingAt(relocator, facts);
    if (node !== undefined) left.push({ vm: facts.vm, now: `arrives at node ${node}` });
  }
  if (leaving === null) return { left, waits: null, mayGo: false };
  if (isLeftBehind({ state: host, nowUs })) return { left, waits: null, mayGo: true };
  if (left.length > 0) return { left, waits: null, mayGo: false };
  const members = (relocator.judgement?.members ?? []).filter((node) => node !== config.node);
  const busy = members.filter((node) => hasMachines(relocator, node));
  if (busy.length === 0) return { left, waits: null, mayGo: true };
  // Until then others that were told at the same moment have said so too.
  if (nowUs < leaving.sinceUs + config.tokenUs) return { left, waits: null, mayGo: false };
  const staying = members.filter((node) => !isLeaving({ state: relocator }, node));
  const votes = nodes.filter(({ id }) => staying.includes(id)).reduce((sum, each) => sum + each.votes, 0);
  if (votes >= quorumVotes) return { left, waits: null, mayGo: true };
  const isNext = nowUs < leaving.sinceUs + OTHERS_WAIT_US;
  const needy = busy.filter((node) => isNext || !staying.includes(node));
  if (needy.length === 0) return { left, waits: null, mayGo: true };
  const waits = `waits for the VMs of node ${needy.join(", node ")}, which needs this node's vote until they are stopped`;
  return { left, waits, mayGo: false };
}

/** Once the others know that this node comes back to it; a disk that refuses or hangs holds up nobody. */
function mayStay(host: VmHostState, facts: VmFacts, nowUs: number): boolean {
  const hangs = nowUs - (host.operations["records"]?.startedAtUs ?? nowUs) > STOP_PATIENCE_US;
  const isRefused = hangs || hasFailed(host, "records", "save-records");
  // That it was shut down cannot be written: it starts elsewhere only when this node has gone and is fenced.
  if (isRefused && facts.copy === null && facts.record?.released?.to === null) return true;
  if (!staysBehind(host, facts)) return false;
  const isNoted = facts.record?.returns !== true || facts.saved?.returns === true;
  return isNoted || isRefused;
}

/** Where a machine that was moved off this host still stands still: who moves it may be this host's own master. */
function arrivingAt({ reports }: RelocatorState, { vm, record }: VmFacts): NodeId | undefined {
  const target = record?.released?.to;
  const isThere = (copy: InstanceReport) =>
    copy.vm === vm && samePlacement(copy.placement, target) && copy.state.startsWith("incoming");
  return Object.values(reports).find(({ copies }) => copies.some(isThere))?.node;
}

function hasMachines({ reports }: RelocatorState, node: NodeId): boolean {
  return reports[node]?.copies.some(({ placement, stays }) => placement !== null && stays !== true) === true;
}

function fateOf({ orders, operations }: VmHostState, { vm, copy, movedTo }: VmFacts): string {
  const order = orders[vm]?.order;
  const step = operations[`copy:${vm}`]?.step;
  if (step?.kind === "shutdown-copy") return `is shut down, up to ${Math.round(step.graceUs / 1_000_000)} s`;
  if (copy?.state === "migrating" && order?.kind === "migrate") return `moves to node ${order.to}`;
  if (copy?.state === "incoming") return "was being moved here";
  if (copy?.state === "moved-out" || movedTo !== null) return "has moved";
  if (copy === null || copy.state === "ended") return "has ended";
  return copy.state === "running" ? "waits for its move" : `is ${copy.state}`;
}
