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

/** `names` are those of the managed VMs. `dryRun` throws QuorateError if the command would be refused. */
export async function vmPreview(
  action: VmAction,
  names: readonly string[],
  dryRun: (command: VmCommand) => Promise<PlanSentences>,
): Promise<ActionPreview> {
  const needsName = isForced(action) || action.action === "vm.forget";
  const preview = { command: commandLineOf(action), typed: needsName ? action.vm : null, effects: [] };
  if (!VmIdSchema.safeParse(action.vm).success)
    return { ...preview, obstacles: ["No VM can have that name."] };
  try {
    const { effects, obstacles, notes } = await dryRun(
      commandOf(action, matchName(names, action.vm) ?? action.vm),
    );
    return { ...preview, effects: [...effects, ...notes], obstacles };
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return { ...preview, obstacles: [`${error.message} ${error.hint}`] };
  }
}

function commandOf(action: VmAction, vm: string): VmCommand {
  const force = isForced(action);
  switch (action.action) {
    case "vm.start":
      return { kind: "start", vms: [vm] };
    case "vm.stop":
      return { kind: "stop", vms: [vm], force };
    case "vm.restart":
      return { kind: "restart", vm, force };
    case "vm.forget":
      return { kind: "forget", vm, force };
    case "vm.move":
      return { kind: "move", vm, to: action.node, force };
    case "vm.policy":
      return policyCommand(vm, action);
  }
}
