import { type Issuer, type NodeId, nullIfExpected, QuorateError } from "@quorate/contracts";
import type { MasterReader, VmsLoop } from "@quorate/core-vm";
import type { Bus } from "@quorate/runtime";

/** How long to wait for each other host to say whether it still receives the node's heartbeats. */
const REQUEST_TIMEOUT_MS = 800;

interface MasterDeps {
  readonly vmLoop: { readonly master: Pick<MasterReader, "term"> };
}

interface ConfirmOffDeps {
  readonly vmLoop: Pick<VmsLoop, "master" | "toMaster">;
  otherNodes(): NodeId[];
}

/** Throws QuorateError NOT_MASTER. */
export function masterTerm(deps: MasterDeps): number {
  const { term } = deps.vmLoop.master;
  if (term !== null) return term;
  throw new QuorateError("NOT_MASTER", "This node is not the master.", "Ask the master: quorate nodes");
}

/**
 * Accepts an operator's confirmation that a host is off, unless there is evidence that it is on. Returns which of its
 * VMs were placed elsewhere and which are still blocked.
 */
export async function confirmOff(
  bus: Bus,
  deps: ConfirmOffDeps,
  { node, by }: { node: NodeId; by?: Issuer | undefined },
) {
  const term = masterTerm(deps);
  refuseUnlessOff(deps, node);
  await refuseIfHeard(bus, deps, node);
  // During those requests this node may have lost the mastership, or received a heartbeat from the host.
  if (masterTerm(deps) !== term) throw mayBeOn(node, "Another node became master meanwhile.");
  refuseUnlessOff(deps, node);
  // A VM that waits for its move runs already.
  const waited = Object.entries(deps.vmLoop.master.blocked).filter(
    ([, reason]) => isAbout(reason, node) && reason.code !== "VM_MOVE_WAITS",
  );
  deps.vmLoop.toMaster({ kind: "confirm-off", node, by });
  const { master } = deps.vmLoop;
  const { blocked } = master;
  const placed: { vm: string; to: NodeId }[] = [];
  const left: { vm: string; reason: NonNullable<(typeof blocked)[string]> }[] = [];
  for (const [vm] of waited) {
    const reason = blocked[vm];
    const to = master.stateOf(vm)?.owner ?? null;
    if (reason !== undefined) left.push({ vm, reason });
    else if (to !== null && to !== node) placed.push({ vm, to });
  }
  return { term, placed, left };
}

function isAbout({ facts }: { facts?: Record<string, unknown> | undefined }, node: NodeId): boolean {
  return facts?.["node"] === node;
}

function refuseUnlessOff(deps: ConfirmOffDeps, node: NodeId): void {
  const why = deps.vmLoop.master.whyNotOff(node);
  if (why !== null) throw mayBeOn(node, why);
}

/**
 * Refuses if the node answers, or if any other host receives its heartbeats: it may be cut off from the master only.
 * Silence proves nothing, so in that case the operator's confirmation decides.
 */
async function refuseIfHeard(bus: Bus, deps: ConfirmOffDeps, node: NodeId): Promise<void> {
  await Promise.all(
    deps.otherNodes().map(async (other) => {
      const peers = await bus
        .request("membership", "status", other, {}, REQUEST_TIMEOUT_MS)
        .then((answer) => answer.peers.peers)
        .catch(nullIfExpected);
      if (peers === null) return;
      if (other === node) throw mayBeOn(node, `Node ${node} still answers, so it is on.`);
      const state = peers.find((peer) => peer.node === node)?.state;
      if (state === "joined" || state === "suspect" || state === "one-way")
        throw mayBeOn(node, `Node ${other} still hears node ${node}, so it is on.`);
    }),
  );
}

function mayBeOn(node: NodeId, why: string): QuorateError {
  return new QuorateError(
    "NODE_MAY_BE_ON",
    why,
    `Switch off the power of the host, not its network, and try again when \`quorate status\` shows it as fenced. If the host runs, it comes back automatically, and so do the VMs of node ${node}.`,
  );
}
