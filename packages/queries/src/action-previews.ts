/** What an operator reads before confirming an action in the console. */
import type { NodeId } from "@quorate/contracts";
import { z } from "zod";
import { type Action, commandLineOf, isForced } from "./actions.ts";
import { groupPreview } from "./group-actions.ts";
import type { VmLine, VmList, VmPlan } from "./vm/schema.ts";
import { currentCopies, keptCopiesNotes } from "./vm/copy-texts.ts";
import { usesLocalDisk } from "./vm/lines.ts";
import { localTime } from "./local-time.ts";
import { parseDuration } from "./parse-time.ts";
import { policyText } from "./policy-action.ts";
import type { NodeLine, Status } from "./status/schema.ts";

export const ActionPreviewSchema = z.object({
  command: z.string().describe("As it would be typed on a host."),
  effects: z.array(z.string()).describe("What it does, a sentence each."),
  obstacles: z
    .array(z.string())
    .describe("What stands in its way, or will not be as requested. The command itself decides."),
  typed: z.string().nullable().describe("To be typed by who wants it in earnest; null: a click is enough."),
  limits: z
    .record(z.string(), z.string())
    .optional()
    .describe("Fields to send with the action, so that it does no more than this preview shows."),
});
export type ActionPreview = z.infer<typeof ActionPreviewSchema>;

/** The inputs of a preview. `plan` is the placement without the node to be drained, or null if none is available. */
export interface PreviewInputs {
  status: Status;
  machines: VmList | null;
  plan: VmPlan | null;
}

export function previewOf(action: Action, inputs: PreviewInputs): ActionPreview {
  const preview = { command: commandLineOf(action), typed: null, ...previewDetails(action, inputs) };
  if (!isForced(action) || !("vm" in action)) return preview;
  const warning =
    "Its guest is forced off instead of asked to shut down, as if its power were cut. It loses what it has not written yet.";
  return { ...preview, effects: [...preview.effects, warning], typed: action.vm ?? null };
}

const PLAN_NEEDS_LOGIN = "Log in as an operator to see the plan.";

type PartialPreview = Pick<ActionPreview, "effects" | "obstacles"> & Partial<ActionPreview>;

function previewDetails(action: Action, inputs: PreviewInputs): PartialPreview {
  const { status } = inputs;
  const vm = "vm" in action ? inputs.machines?.machines.find((line) => line.vm === action.vm) : undefined;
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
    case "vm.start":
      return {
        effects: [`${action.vm} starts on a host that has room for it.`],
        obstacles: reasonsOf(vm?.blocked),
      };
    case "vm.stop":
      return {
        effects: [`${action.vm} is shut down, and stays off until it is started here.`],
        obstacles: [],
      };
    case "vm.restart":
      return {
        effects: [`${action.vm} is shut down, and starts again with its current definition.`],
        obstacles: vm?.wanted === "stopped" ? [`${action.vm} is stopped.`] : [],
      };
    case "vm.forget":
      return {
        effects: [
          `${action.vm} is shut down, and Quorate no longer manages it. Its disks stay.`,
          ...(vm === undefined ? [] : keptCopiesNotes(vm)),
        ],
        obstacles: [],
        typed: action.vm,
      };
    case "vm.move":
      return vmMovePreview(action, vm, status);
    case "vm.policy":
      return { effects: [policyText(action.vm, action)], obstacles: [] };
    case "vm.define":
      return {
        effects: [
          `${action.vm === undefined ? "The VM" : `${action.vm}, as this host's libvirt has it,`} is managed by Quorate and runs here. If it cannot fail over, the result says why.`,
        ],
        obstacles: [],
      };
    case "vm.adopt":
      return {
        effects: [
          `Quorate manages ${action.vm} from now on. If it runs, it is live-migrated to another host.`,
        ],
        obstacles: [],
      };
    case "group.add":
    case "group.change":
    case "group.remove":
      return groupPreview(action, inputs.machines?.machines ?? []);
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

function vmMovePreview(
  { vm, node }: { vm: string; node: NodeId },
  line: VmLine | undefined,
  status: Status,
): PartialPreview {
  const target = nodeOf(status, node);
  const stays = line !== undefined && usesLocalDisk(line) ? [`The disk of ${vm} is on its host only.`] : [];
  return {
    effects: [`${vm} moves to node ${node}: live if its policy allows it, otherwise by a restart there.`],
    obstacles: [
      ...(line?.node === node ? [`${vm} is on node ${node} already.`] : stays),
      ...(line?.offers?.lacking ?? []).flatMap(({ nodes, what }) =>
        nodes.includes(node) ? `Node ${node} lacks ${what}.` : [],
      ),
      ...(line?.replication === undefined ||
      line.node === node ||
      currentCopies(line.replication).some((copy) => copy.node === node)
        ? []
        : [`Node ${node} has no current copy of the disks of ${vm}.`]),
      ...(line?.unprotected === true ? [`${vm} is unprotected.`] : []),
      ...(target?.isMember === true ? [] : [`Node ${node} is ${target?.state ?? "not in the node list"}.`]),
    ],
  };
}

/** The warning shown before an operator confirms that a host is off. The console and the command share it. */
export function offWarning(id: NodeId, address: string): string[] {
  return [
    `You confirm that node ${id} (${address}) is switched off: it has no power, not merely no network.`,
    "Its VMs that still wait are then started on other hosts. If the host runs on, each of them runs twice, both copies write to the same disks, and their data is lost. Quorate cannot detect that from here.",
    "Your confirmation is valid until that host is heard again or another node becomes master.",
  ];
}

function nodeOf(status: Status, node: NodeId): NodeLine | undefined {
  return status.nodes.find(({ id }) => id === node);
}

function reasonsOf(reason: string | null | undefined): string[] {
  return reason == null ? [] : [reason];
}

/** Formats the time at which the duration ends. Throws QuorateError USAGE if the duration is invalid. */
function clockAfter(duration: string): string {
  return localTime(Date.now() + parseDuration(duration));
}
