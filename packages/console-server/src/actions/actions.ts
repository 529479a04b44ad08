/** The actions that an operator can take in the console. Each one is carried out by the `quorate` command. */
import {
  DEFINITION_LIMIT_BYTES,
  PRIO_MAXIMUM,
  quotedForShell,
  REBALANCE_MOVES_MAXIMUM,
} from "@quorate/contracts";
import { z } from "zod";
import { FlagField, isSet, NodeField, positional } from "./fields.ts";
import { GROUP_ACTIONS, groupArguments, removalAfter } from "./groups.ts";
import { POLICY_FIELDS, policyOptions } from "./policy.ts";

const Vm = z.string().min(1).max(255);
const Duration = z.string().max(20);

const Force = FlagField.optional().describe("Whether the guest is forced off instead of asked to shut down.");

export const ActionSchema = z.discriminatedUnion("action", [
  z.strictObject({ action: z.literal("master.move"), node: NodeField }),
  z.strictObject({ action: z.literal("node.drain"), node: NodeField, for: Duration }),
  z.strictObject({ action: z.literal("node.undrain"), node: NodeField }),
  z.strictObject({ action: z.literal("node.confirm-off"), node: NodeField }),
  z.strictObject({
    action: z.literal("node.prio"),
    node: NodeField,
    prio: z.coerce.number().int().min(0).max(PRIO_MAXIMUM),
  }),
  z.strictObject({ action: z.literal("vm.start"), vm: Vm }),
  z.strictObject({ action: z.literal("vm.stop"), vm: Vm, force: Force }),
  z.strictObject({ action: z.literal("vm.restart"), vm: Vm, force: Force }),
  z.strictObject({ action: z.literal("vm.forget"), vm: Vm, force: Force }),
  z.strictObject({ action: z.literal("vm.move"), vm: Vm, node: NodeField, force: Force }),
  z
    .strictObject({ action: z.literal("vm.policy"), vm: Vm, ...POLICY_FIELDS })
    .refine((fields) => policyOptions(fields).length > 0, "a policy or rule to set is needed"),
  z
    .strictObject({
      action: z.literal("vm.define"),
      vm: Vm.optional().describe("One that this host's libvirt knows."),
      xml: z.string().max(DEFINITION_LIMIT_BYTES).optional().describe("A domain's XML."),
    })
    .refine(({ vm, xml }) => (vm === undefined) !== (xml === undefined), "either vm or xml is needed"),
  z.strictObject({ action: z.literal("disarm"), for: Duration }),
  z.strictObject({ action: z.literal("arm") }),
  z.strictObject({
    action: z.literal("config.restore"),
    digest: z.string().regex(/^[0-9a-f]{12,64}$/),
    force: FlagField.optional().describe(
      "Whether it also undoes what commands have changed after the next change.",
    ),
  }),
  z.strictObject({
    action: z.literal("vm.adopt"),
    vm: Vm,
    node: NodeField.describe("The host whose libvirt has it."),
    replicate: FlagField.optional().describe("Whether its local disks get a copy on a second host."),
  }),
  z.strictObject({
    action: z.literal("vm.replicate"),
    vm: Vm,
    node: NodeField.describe("The host for the second copy."),
  }),
  ...GROUP_ACTIONS,
  z.strictObject({
    action: z.literal("rebalance"),
    limit: z.coerce
      .number()
      .int()
      .min(1)
      .max(REBALANCE_MOVES_MAXIMUM)
      .optional()
      .describe("The most live migrations."),
  }),
  z.strictObject({
    action: z.literal("node.reboot"),
    node: z.union([z.literal("all"), NodeField]),
    update: FlagField.optional().describe("Whether each host first runs its own update script."),
    if_needed: FlagField.optional().describe("Whether a host that needs no reboot is skipped."),
    interrupt_only: z
      .string()
      .max(100_000)
      .optional()
      .describe("The VMs that may be interrupted, separated by commas. Without it, any may be."),
  }),
  z.strictObject({ action: z.literal("node.reboot-cancel") }),
]);
export type Action = z.infer<typeof ActionSchema>;

/** The file in the command's working directory that holds an uploaded definition. */
export const DEFINITION_FILE = "definition.xml";

export function definitionOf(action: Action): string | null {
  return action.action === "vm.define" ? (action.xml ?? null) : null;
}

const PLANNED = [
  "vm.adopt",
  "vm.replicate",
  "vm.define",
  "rebalance",
  "node.reboot",
  "config.restore",
] as const;

/** An action that only its command can plan. */
export type PlannedAction = Extract<Action, { action: (typeof PLANNED)[number] }>;

/** An action on a managed VM, which the failover-actuator plans. */
export type VmAction = Exclude<Extract<Action, { action: `vm.${string}` }>, PlannedAction>;

export function isVmAction(action: Action): action is VmAction {
  return action.action.startsWith("vm.") && !isPlanned(action);
}

export function isForced(action: Action): boolean {
  return "force" in action && isSet(action.force);
}

export function isPlanned(action: Action): action is PlannedAction {
  return PLANNED.some((each) => each === action.action);
}

function plannedArguments(action: PlannedAction, mode: "--yes" | "--dry-run"): string[] {
  const dryRun = mode === "--dry-run" ? [mode] : [];
  switch (action.action) {
    case "vm.define":
      return ["vm", "define", action.vm === undefined ? DEFINITION_FILE : `--domain=${action.vm}`, ...dryRun];
    case "vm.adopt":
      return [
        ...["vm", "adopt", "--node", String(action.node)],
        ...(isSet(action.replicate) ? ["--replicate"] : []),
        ...[mode, ...positional(action.vm)],
      ];
    case "vm.replicate":
      // The VM's page shows the progress of the copy, which may take hours.
      return ["vm", "replicate", "--to", String(action.node), "--no-wait", mode, ...positional(action.vm)];
    case "rebalance":
      return ["rebalance", ...(action.limit === undefined ? [] : ["--limit", String(action.limit)]), mode];
    case "node.reboot":
      return [
        "node",
        "reboot",
        action.node === "all" ? "--all" : String(action.node),
        ...(isSet(action.update) ? ["--update"] : []),
        ...(isSet(action.if_needed) ? ["--if-needed"] : []),
        ...(action.interrupt_only === undefined ? [] : [`--interrupt-only=${action.interrupt_only}`]),
        mode,
      ];
    case "config.restore":
      return [
        ...["config", "restore", action.digest.slice(0, 12)],
        ...(isSet(action.force) ? ["--force"] : []),
        ...dryRun,
      ];
  }
}

export function dryRunArguments(action: PlannedAction): string[] {
  return plannedArguments(action, "--dry-run");
}

function argumentsOf(action: Action): string[] {
  switch (action.action) {
    case "master.move":
      return ["master", "move", String(action.node)];
    case "node.drain":
      // Its preview shows no copy of disks, which could also take hours.
      return ["node", "drain", String(action.node), "--for", action.for, "--leave-local"];
    case "node.undrain":
      return ["node", "undrain", String(action.node)];
    case "node.confirm-off":
      return ["node", "confirm-off", String(action.node), "--yes"];
    case "node.prio":
      return ["node", "prio", String(action.node), String(action.prio)];
    case "vm.start":
      return ["vm", "start", ...positional(action.vm)];
    case "vm.stop":
    case "vm.restart":
    case "vm.forget":
      return [
        "vm",
        action.action.slice("vm.".length),
        ...(isForced(action) ? ["--force"] : []),
        ...positional(action.vm),
      ];
    case "vm.move":
      return [
        "vm",
        "move",
        ...(isForced(action) ? ["--force"] : []),
        ...positional(action.vm, String(action.node)),
      ];
    case "vm.policy":
      return ["vm", "policy", ...policyOptions(action), ...positional(action.vm)];
    case "vm.define":
    case "vm.adopt":
    case "vm.replicate":
    case "rebalance":
    case "config.restore":
      return plannedArguments(action, "--yes");
    case "node.reboot":
      // The run may reboot this very host. The status shows its progress.
      return [...plannedArguments(action, "--yes"), "--no-wait"];
    case "node.reboot-cancel":
      return ["node", "reboot", "--cancel"];
    case "group.add":
    case "group.change":
    case "group.remove":
      return groupArguments(action);
    case "disarm":
      return ["disarm", "--for", action.for];
    case "arm":
      return ["arm"];
  }
}

/** Returns the arguments of each command of the action. A command runs only if those before it have succeeded. */
export function commandsOf(action: Action): string[][] {
  // The old group goes last, so that it stays if the new one is refused.
  const removal = action.action === "group.change" ? removalAfter(action) : null;
  return [argumentsOf(action), ...(removal === null ? [] : [argumentsOf(removal)])];
}

/** Returns the action as it would be typed on a host. */
export function commandLineOf(action: Action): string {
  return commandsOf(action)
    .map((args) => ["quorate", ...args.map(quotedForShell)].join(" "))
    .join(" && ");
}
