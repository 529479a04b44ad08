import { type NodeId, QuorateError, quotedForShell, type VmCommandOf } from "@quorate/contracts";
import {
  basisIn,
  commandView,
  domainStateOf,
  NOT_CONFIGURED,
  planRename,
  type StoredRecord,
  vmToRename,
} from "@quorate/core-vm";
import { renameVmInRules } from "@quorate/corosync-conf";
import { renameDefinition } from "@quorate/host";
import { definitionDigest } from "@quorate/host/resources";
import { editRules } from "@quorate/queries";
import { canMoveVariables } from "../firmware/commands.ts";
import type { FirmwareSync } from "../firmware/firmware-sync.ts";
import { type Definitions, settingsOfDefinition } from "../inventory/definitions.ts";
import { compareWith } from "./clashes.ts";
import type { PlanDeps } from "./commit-plan.ts";
import { commitRules, type Configuration } from "./configured-rules.ts";
import { answerOf, type CommandAnswer, type CommandContext } from "./context.ts";
import { type OtherVms, type OtherVmsDeps, readOtherVms } from "./other-vms.ts";
import { confirmation, recordWrites, replicaIfNeeded } from "./record-command.ts";

export type RenameDeps = PlanDeps &
  OtherVmsDeps & {
    readonly definitions: Pick<Definitions, "read">;
    readonly firmware: FirmwareSync;
    readonly otherNodes: () => NodeId[];
  };

type Rename = VmCommandOf<"rename">;

/** Renames a stopped VM, and then its rules and groups. Repeating the command completes it. Throws QuorateError. */
export async function rename(
  deps: RenameDeps,
  context: CommandContext,
  command: Rename,
): Promise<CommandAnswer & { isRepeated: boolean }> {
  await deps.records.prepare();
  const [replica, configuration] = await Promise.all([replicaIfNeeded(deps), context.configuration()]);
  const decideNow = () => decide(deps, replica, configuration, { ...command, by: context.by });
  let decided!: Awaited<ReturnType<typeof decide>>;
  if (context.isDryRun) decided = await decideNow();
  else await recordWrites(deps, "definition", async () => (decided = await decideNow()).writes);
  const { plan, entry } = decided;
  const answer = { ...answerOf(plan), updated: plan.updated, isRepeated: plan.writes.length === 0 };
  if (context.isDryRun) return answer;
  if (plan.updated.length > 0) await renameInConfiguration(context, command);
  return {
    ...answer,
    machines: entry === undefined ? [] : [{ vm: command.to, ...(await confirmation(deps, entry)) }],
  };
}

async function decide(
  deps: RenameDeps,
  replica: readonly StoredRecord[],
  configuration: Configuration | null,
  request: Rename & Pick<CommandContext, "by">,
) {
  const { vm, to } = request;
  const others = await readOtherVms(deps, replica);
  const view = commandView(deps.vmLoop, replica);
  const old = vmToRename(view, request);
  const renamed = old === null ? null : await renamedDefinition(deps, old, to, others);
  const facts = {
    configured: configuration?.about(vm) ?? NOT_CONFIGURED,
    hasSectionForNewName: configuration?.about(to).hasSection === true,
    isNewNameInUseHere: domainStateOf(deps.vmLoop.host, to) !== null,
    renamed,
  };
  const plan = planRename(view, facts, request);
  // Rules that would be invalid under the new name refuse the command before anything is committed.
  if (configuration !== null) editRules(configuration.text, (document) => renameVmInRules(document, vm, to));
  return {
    plan,
    entry: plan.writes[0] ?? basisIn(view, to).desired,
    writes: plan.writes.map((desired) => ({
      desired,
      xml: desired.record.vm === to ? (renamed?.xml ?? null) : null,
    })),
  };
}

async function renamedDefinition(
  deps: RenameDeps,
  { node, record }: StoredRecord,
  to: string,
  others: OtherVms,
) {
  const before = await deps.definitions.get(record.definition, [node, ...deps.otherNodes()]);
  const movesVariables = await canMoveVariables(deps.firmware, before.xml);
  const xml = renameDefinition(before.xml, to, { movesVariables });
  const parsed = deps.definitions.read(xml, `the definition of ${to}`);
  return {
    xml,
    derived: settingsOfDefinition({ digest: definitionDigest(xml), xml, parsed }),
    others: compareWith(deps, { node, parsed }, others, record.vm),
  };
}

async function renameInConfiguration({ bus, by }: CommandContext, { vm, to }: Rename): Promise<void> {
  const message = `The operator renamed ${vm} to ${to} in the rules and groups.`;
  try {
    await commitRules(bus, { code: "operator_rename", message }, by, (document) =>
      renameVmInRules(document, vm, to),
    );
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    throw new QuorateError(
      error.code,
      `${vm} is now ${to}, but its rules and groups may still have the old name: ${error.message}`,
      `Repeat the command before you start the VM: quorate vm rename ${quotedForShell(vm)} ${quotedForShell(to)}`,
    );
  }
}
