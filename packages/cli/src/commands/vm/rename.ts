import { QuorateError, VmIdSchema } from "@quorate/contracts";
import { fetchNamedVms, linesOf, matchName, type NodeDirs, vmNamed } from "@quorate/queries";
import type { CommandResult } from "../../output.ts";
import { pendingJson, pendingText } from "./pending.ts";
import { outcomeText, sendCommand } from "./send-command.ts";
import { withVms } from "./vms.ts";

/** `quorate vm rename`. Repeating the command completes one that has failed between the records and the configuration. */
export async function renameVm(paths: NodeDirs, name: string, to: string): Promise<CommandResult> {
  if (!VmIdSchema.safeParse(to).success) {
    const hint =
      "Use up to 63 letters, digits, blanks and the characters _ . + -, and begin with a letter or digit.";
    throw new QuorateError("USAGE", `"${to}" is not a valid name for a VM.`, hint);
  }
  return withVms(paths, async (bus, { nodeId }) => {
    const names = linesOf(await fetchNamedVms(bus, nodeId, [name], [to])).map((line) => line.vm);
    // After an earlier rename only the new name is left.
    const mayBeRepeated = names.includes(to) && name !== to && (matchName(names, name) ?? to) === to;
    const vm = mayBeRepeated && VmIdSchema.safeParse(name).success ? name : vmNamed(names, name);
    const answer = await sendCommand(bus, { kind: "rename", vm, to });
    const [recorded] = answer.machines;
    return {
      json: {
        vm: to,
        renamedFrom: vm,
        node: recorded?.node,
        groupsUpdated: answer.updated.includes("groups"),
        rulesUpdated: answer.updated.includes("rules"),
        ...pendingJson(recorded),
      },
      text: outcomeText(answer, pendingText(recorded)),
    };
  });
}
