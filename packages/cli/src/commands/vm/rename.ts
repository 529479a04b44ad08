import { fetchNamedVms, vmLines, matchName, type NodeDirs, groupLines } from "@quorate/queries";
import { QuorateError, quotedForShell, type Reason, VmIdSchema } from "@quorate/contracts";
import { renameVmInRules, vmsWithSection } from "@quorate/corosync-conf";
import { issuer } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { configurationInForce } from "../config/change.ts";
import { changeRules, editRules } from "../rules/change-rules.ts";
import { lineOf, withVms } from "./vms.ts";
import { COMMAND_LIMIT_MS, pendingJson, pendingText } from "./pending.ts";

/**
 * Renames a stopped VM, and then its entries in the configuration's rules and groups. Repeating the command finishes an
 * interrupted rename.
 */
export async function renameVm(paths: NodeDirs, name: string, to: string): Promise<CommandResult> {
  if (!VmIdSchema.safeParse(to).success) {
    const hint =
      "Use up to 63 letters, digits, blanks and the characters _ . + -, and begin with a letter or digit.";
    throw new QuorateError("USAGE", `"${to}" is not a valid name for a VM.`, hint);
  }
  const { vm, recorded, isRepeated, isInGroups, isInRules } = await withVms(
    paths,
    async (bus, { nodeId }) => {
      const { own, master } = await fetchNamedVms(bus, nodeId, [name], [to]);
      const lines = vmLines(own, master);
      const names = lines.map((line) => line.vm);
      // After an interrupted rename only the new name is left.
      const mayBeRepeated = names.includes(to) && name !== to && (matchName(names, name) ?? to) === to;
      const vm = mayBeRepeated ? name : lineOf(lines, name).vm;
      if (vm === to) throw new QuorateError("USAGE", `${vm} has that name already.`, "Give it another one.");
      if (!VmIdSchema.safeParse(vm).success) lineOf([], vm);
      const { text, document, config } = await configurationInForce(bus, nodeId);
      const declared = vmsWithSection(document);
      // A name that is taken is refused by the node, with a better reason than any about its rules.
      if (!names.includes(vm) || !names.includes(to)) {
        if (declared.includes(to) && declared.includes(vm))
          throw bothHaveRules(vm, to, names.includes(vm) ? to : vm);
        editRules(text, (now) => renameVmInRules(now, vm, to));
      }
      const answer = await bus.request(
        "failover-actuator",
        "machine-rename",
        nodeId,
        { vm, to, by: issuer() },
        COMMAND_LIMIT_MS,
      );
      return {
        ...answer,
        vm,
        isInGroups: groupLines(config.machines).some(({ members }) => members.includes(vm)),
        isInRules:
          declared.includes(vm) || config.machines?.rules?.some(({ after }) => after?.includes(vm)) === true,
      };
    },
  );
  if (isInGroups || isInRules) await renameInConfiguration(paths, vm, to);
  const updated = [...(isInGroups ? ["groups"] : []), ...(isInRules ? ["rules"] : [])].join(" and ");
  const renamed = isRepeated ? `${vm} was renamed to ${to} already.` : `${vm} is now ${to}.`;
  return {
    json: {
      vm: to,
      renamedFrom: vm,
      node: recorded?.node,
      groupsUpdated: isInGroups,
      rulesUpdated: isInRules,
      ...pendingJson(recorded),
    },
    text: `${renamed}${updated === "" ? "" : ` Its ${updated} have the new name.`}\n${pendingText(recorded)}`,
  };
}

/** `absent` is the name that no VM has, so forgetting it only removes its section. */
function bothHaveRules(vm: string, to: string, absent: string): QuorateError {
  return new QuorateError(
    "CONFIG_INVALID",
    `The configuration has rules for both ${vm} and ${to}. Nothing was changed.`,
    `Remove one of the two sections, for example: quorate vm forget ${quotedForShell(absent)}`,
  );
}

async function renameInConfiguration(paths: NodeDirs, vm: string, to: string): Promise<void> {
  const reason: Reason = {
    code: "operator_rename",
    message: `The operator renamed ${vm} to ${to} in the rules and groups.`,
  };
  try {
    await changeRules(paths, reason, (document) => renameVmInRules(document, vm, to), { keepsRules: true });
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    throw new QuorateError(
      error.code,
      `${vm} is now ${to}, but its rules and groups may still have the old name: ${error.message}`,
      `Repeat the command before you start the VM: quorate vm rename ${quotedForShell(vm)} ${quotedForShell(to)}`,
    );
  }
}
