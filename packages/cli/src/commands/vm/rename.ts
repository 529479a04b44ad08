import {
  ASK_LIMIT_MS,
  fetchVmKnowledge,
  vmLines,
  matchName,
  parseConfiguration,
  type NodeDirs,
} from "@quorate/queries";
import { QuorateError, quotedForShell, type Reason, VmIdSchema } from "@quorate/contracts";
import { renameGroupMember } from "@quorate/corosync-conf";
import { issuer } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { propose } from "../config/change.ts";
import { lineOf, withVms } from "./vms.ts";
import { COMMAND_LIMIT_MS, pendingJson, pendingText } from "./pending.ts";

/**
 * Renames a stopped VM, and then its entries in the configuration's groups. Repeating the command finishes an
 * interrupted rename.
 */
export async function renameVm(paths: NodeDirs, name: string, to: string): Promise<CommandResult> {
  if (!VmIdSchema.safeParse(to).success) {
    const hint =
      "Use up to 63 letters, digits, blanks and the characters _ . + -, and begin with a letter or digit.";
    throw new QuorateError("USAGE", `"${to}" is not a valid name for a VM.`, hint);
  }
  const { vm, recorded, isRepeated, isInGroups } = await withVms(paths, async (bus, { nodeId }) => {
    const { own, master } = await fetchVmKnowledge(bus, nodeId);
    const lines = vmLines(own, master);
    const names = lines.map((line) => line.vm);
    // After an interrupted rename only the new name is left.
    const mayBeRepeated = names.includes(to) && name !== to && (matchName(names, name) ?? to) === to;
    const vm = mayBeRepeated ? name : lineOf(lines, name).vm;
    if (vm === to) throw new QuorateError("USAGE", `${vm} has that name already.`, "Give it another one.");
    if (!VmIdSchema.safeParse(vm).success) lineOf([], vm);
    const answer = await bus.request(
      "failover-actuator",
      "machine-rename",
      nodeId,
      { vm, to, by: issuer() },
      COMMAND_LIMIT_MS,
    );
    const { text } = await bus.request("config-distributor", "status", nodeId, {}, ASK_LIMIT_MS);
    const { together = [], apart = [] } = parseConfiguration(text, "running.conf").config.machines ?? {};
    return { ...answer, vm, isInGroups: [...together, ...apart].some((group) => group.includes(vm)) };
  });
  if (isInGroups) await renameInGroups(paths, vm, to);
  const renamed = isRepeated ? `${vm} was renamed to ${to} already.` : `${vm} is now ${to}.`;
  return {
    json: {
      vm: to,
      renamedFrom: vm,
      node: recorded?.node,
      groupsUpdated: isInGroups,
      ...pendingJson(recorded),
    },
    text: `${renamed}${isInGroups ? " Its groups have the new name." : ""}\n${pendingText(recorded)}`,
  };
}

async function renameInGroups(paths: NodeDirs, vm: string, to: string): Promise<void> {
  const reason: Reason = {
    code: "operator_rename",
    message: `The operator renamed ${vm} to ${to} in its groups.`,
  };
  try {
    await propose(paths, reason, ({ document }) => renameGroupMember(document, vm, to));
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    throw new QuorateError(
      error.code,
      `${vm} is now ${to}, but its groups may still have the old name: ${error.message}`,
      `Repeat the command before you start the VM: quorate vm rename ${quotedForShell(vm)} ${quotedForShell(to)}`,
    );
  }
}
