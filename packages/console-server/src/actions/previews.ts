/** The previews of actions on hosts, groups and the cluster. Those of actions on a managed VM are in `vm-previews.ts`. */
import type { ActionPreview, NodeId } from "@quorate/contracts";
import {
  hostNetworkNotes,
  localTime,
  type NodeLine,
  offWarning,
  parseDuration,
  type Status,
  usesLocalDisk,
  type VmList,
  type VmPlan,
} from "@quorate/queries";
import { type Action, commandLineOf, type VmAction } from "./actions.ts";
import { groupPreview } from "./groups.ts";

type ClusterAction = Exclude<Action, VmAction>;

/** The inputs of a preview. `plan` is the placement without the node to be drained, or null if none is available. */
export interface PreviewInputs {
  status: Status;
  machines: VmList | null;
  plan: VmPlan | null;
}

export function previewOf(action: ClusterAction, inputs: PreviewInputs): ActionPreview {
  return { command: commandLineOf(action), typed: null, ...previewDetails(action, inputs) };
}

const PLAN_NEEDS_LOGIN = "Log in as an operator to see the plan.";

type PartialPreview = Pick<ActionPreview, "effects" | "obstacles"> & Partial<ActionPreview>;

function previewDetails(action: ClusterAction, inputs: PreviewInputs): PartialPreview {
  const { status } = inputs;
  switch (action.action) {
    case "master.move":
      return handoverPreview(action.node, status);
    case "node.drain":
      return drainPreview(action.node, action.for, inputs);
    case "node.undrain":
      return {
        effects: [`Node ${action.node} may become master and gets VMs again. None is moved back.`],
        obstacles: [],
      };
    case "node.confirm-off": {
      const address = status.nodes.find(({ id }) => id === action.node)?.address ?? "?";
      const isHeard = nodeOf(status, action.node)?.isMember === true;
      const obstacles = isHeard ? [`Node ${action.node} still sends heartbeats, so it is not off.`] : [];
      return { effects: offWarning(action.node, address), obstacles, typed: String(action.node) };
    }
    case "node.prio": {
      const leads =
        action.prio === 0
          ? "It then votes but never becomes master."
          : "The node with the highest priority becomes master.";
      return { effects: [`Node ${action.node} gets the priority ${action.prio}. ${leads}`], obstacles: [] };
    }
    case "group.add":
    case "group.change":
    case "group.remove":
      return groupPreview(action, inputs.machines?.machines ?? []);
    case "vm.adopt":
    case "vm.replicate":
    case "vm.define":
      return { effects: [PLAN_NEEDS_LOGIN], obstacles: [] };
    case "rebalance":
      return {
        effects: ["VMs are live-migrated to satisfy rules and even out the hosts.", PLAN_NEEDS_LOGIN],
        obstacles: [],
      };
    case "node.reboot": {
      const who = action.node === "all" ? "One host at a time" : `Node ${action.node}`;
      return {
        effects: [`${who} is drained and rebooted, and gets its VMs back.`, PLAN_NEEDS_LOGIN],
        obstacles: [],
        typed: "reboot",
        limits: { interrupt_only: "" },
      };
    }
    case "node.reboot-cancel":
      return cancellationPreview(status);
    case "disarm":
      return {
        effects: [
          `Until ${clockAfter(action.for)} no other node takes over. What runs now runs on, but whatever fails meanwhile stays down: the address, the service and the VMs.`,
        ],
        obstacles: [],
      };
    case "arm":
      return { effects: ["After a failure, other hosts take over automatically again."], obstacles: [] };
    case "config.restore":
      return {
        effects: [
          `The content of version ${action.digest.slice(0, 12)} becomes the next version, on all nodes.`,
          "Drains, disarm, swapped priorities, the console's tokens and the hosts' keys stay as they are, and no node or witness is added or removed.",
          PLAN_NEEDS_LOGIN,
        ],
        obstacles: [],
      };
  }
}

function cancellationPreview({ maintenance }: Status): PartialPreview {
  if (maintenance?.kind !== "reboot" || maintenance.state !== "running")
    return { effects: [], obstacles: ["No rolling reboot is in progress."] };
  return {
    effects: ["No further host is rebooted. A migration, an update or a reboot that has begun goes on."],
    obstacles: [],
  };
}

function handoverPreview(node: NodeId, status: Status): PartialPreview {
  const addresses = status.clusterIp.addresses.map(({ address }) => address).join(" and ");
  const what = addresses === "" ? "the service" : addresses;
  const effects = [
    `Node ${node} becomes master and takes ${what} from node ${status.leader ?? "?"}. The address does not answer for about a tenth of a second; a managed service is restarted there.`,
  ];
  if (status.leader === node) return { effects: [], obstacles: [`Node ${node} is master already.`] };
  const line = nodeOf(status, node);
  const obstacles = [
    ...(line?.isMember === true ? [] : [`Node ${node} is ${line?.state ?? "not in the node list"}.`]),
    ...(line?.prio === 0 ? [`Node ${node} has priority 0, so it never becomes master.`] : []),
    ...(status.quorate === "yes" ? [] : ["The cluster has no quorum."]),
  ];
  return { effects, obstacles };
}

function drainPreview(node: NodeId, time: string, { status, machines, plan }: PreviewInputs): PartialPreview {
  const loss = status.losses.find((each) => each.node === node);
  const here = (machines?.machines ?? []).filter((line) => line.node === node && line.state !== "stopped");
  const stuck = new Map((plan?.left ?? []).map(({ vm, reason }) => [vm, reason.message]));
  for (const line of here) {
    const { vm, unprotected } = line;
    if (unprotected) stuck.set(vm, "it is unprotected");
    if (usesLocalDisk(line) && !stuck.has(vm)) stuck.set(vm, "its disk is on that host only");
    for (const note of hostNetworkNotes(line)) if (!stuck.has(vm)) stuck.set(vm, note);
  }
  const targets = new Map((plan?.placed ?? []).map(({ vm, to }) => [vm, to]));
  const leaving = here.filter(({ vm }) => !stuck.has(vm));
  const moves = leaving.map(({ vm }) => {
    const to = targets.get(vm);
    return to === undefined ? vm : `${vm} to node ${to}`;
  });
  return {
    effects: [
      ...(status.leader === node ? [`Node ${loss?.nextMaster ?? "?"} becomes master first.`] : []),
      ...(moves.length === 0
        ? []
        : [`Its VMs are moved away, live where their policy allows it: ${moves.join(", ")}.`]),
      `Until ${clockAfter(time)} node ${node} gets no VMs. After that it gets them again.`,
    ],
    obstacles: [
      ...[...stuck].map(([vm, why]) => `${vm} stays: ${why}`),
      ...(loss === undefined || loss.quorate
        ? []
        : [
            `Do not switch node ${node} off after that: without it ${loss.votesLeft} of ${status.votes?.total ?? "?"} votes are left, and everything stops.`,
          ]),
    ],
  };
}

function nodeOf(status: Status, node: NodeId): NodeLine | undefined {
  return status.nodes.find(({ id }) => id === node);
}

/** Formats the time at which the duration ends. Throws QuorateError USAGE if the duration is invalid. */
function clockAfter(duration: string): string {
  return localTime(Date.now() + parseDuration(duration));
}
