/** The preview of an action on a VM is the plan of its command, which the failover-actuator decides (ADR 112). */
import {
  type ActionPreview,
  type PlanSentences,
  QuorateError,
  type VmCommand,
  VmIdSchema,
} from "@quorate/contracts";
import { matchName } from "@quorate/queries";
import { commandLineOf, isForced, type VmAction } from "./actions.ts";
import { policyCommand } from "./policy.ts";

type Sentences = Pick<ActionPreview, "effects" | "obstacles">;

/** `names` are those of the managed VMs. `dryRun` throws QuorateError if the command would be refused. */
export async function vmPreview(
  action: VmAction,
  names: readonly string[],
  dryRun: (command: VmCommand) => Promise<PlanSentences>,
): Promise<ActionPreview> {
  const force = isForced(action);
  const planned = async (commandFor: (vm: string) => VmCommand, name: string): Promise<Sentences> => {
    if (!VmIdSchema.safeParse(name).success) return { effects: [], obstacles: ["No VM can have that name."] };
    try {
      const { effects, obstacles, notes } = await dryRun(commandFor(matchName(names, name) ?? name));
      return { effects: [...effects, ...notes], obstacles };
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      return { effects: [], obstacles: [`${error.message} ${error.hint}`] };
    }
  };
  const needsName = force || action.action === "vm.forget";
  return {
    command: commandLineOf(action),
    typed: needsName ? (action.vm ?? null) : null,
    ...(await sentencesOf(action, force, planned)),
  };
}

function sentencesOf(
  action: VmAction,
  force: boolean,
  planned: (commandFor: (vm: string) => VmCommand, name: string) => Promise<Sentences>,
): Sentences | Promise<Sentences> {
  const described = (effect: string) => ({ effects: [effect], obstacles: [] });
  switch (action.action) {
    case "vm.start":
      return planned((vm) => ({ kind: "start", vms: [vm] }), action.vm);
    case "vm.stop":
      return planned((vm) => ({ kind: "stop", vms: [vm], force }), action.vm);
    case "vm.restart":
      return planned((vm) => ({ kind: "restart", vm, force }), action.vm);
    case "vm.forget":
      return planned((vm) => ({ kind: "forget", vm, force }), action.vm);
    case "vm.move":
      return planned((vm) => ({ kind: "move", vm, to: action.node, force }), action.vm);
    case "vm.policy":
      return planned((vm) => policyCommand(vm, action), action.vm);
    // The XML is too long for a query string, so there is nothing to plan from.
    case "vm.define":
      return described(
        `${action.vm === undefined ? "The VM" : `${action.vm}, as this host's libvirt has it,`} is managed by Quorate and runs here. If it cannot fail over, the result says why.`,
      );
    // An operator gets the output of `vm adopt --dry-run` instead.
    case "vm.adopt":
      return described(
        `Quorate manages ${action.vm} from now on. If it runs, it is live-migrated to another host.`,
      );
  }
}
