/** Carries out `vm release` and its `--undo` for one VM. Repeating either completes one that has failed halfway. */
import { isOutcomeUnknown, QuorateError, REPLICATION_LIMIT_MS, type VmCommandOf } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { copyLines, planRelease, type ReleasePlan, releaseSentences, undoSentences } from "@quorate/core-vm";
import { fetchVmKnowledge, linesOf, releasedOf } from "@quorate/queries";
import { awayHosts } from "./away-hosts.ts";
import { answerOf, type CommandAnswer, type CommandContext } from "./context.ts";
import { protect } from "./protect.ts";

const SERVICE = "failover-actuator";
const MASTER_WAIT = { everyMs: 100, limitMs: 5000 };

export async function release(
  context: CommandContext,
  command: VmCommandOf<"release">,
): Promise<CommandAnswer> {
  const { bus, isDryRun } = context;
  const known = await fetchVmKnowledge(bus, bus.nodeId, { vms: [command.vm] });
  const listed = linesOf(known);
  const released = releasedOf(known.master ?? known.own);
  const plan = planRelease({ listed, released, away: await awayHosts(bus) }, command);
  const { vm, node, isManaged, changesProtection } = plan;
  const machines = [{ vm, node, isDone: true }];
  if (command.undo) {
    if (!isDryRun) await undo(context, plan);
    return { ...answerOf(undoSentences(plan)), machines, released: { isChanged: changesProtection } };
  }
  if (isDryRun && !isManaged) return answerOf({ effects: [], obstacles: [], outcome: [], notes: [] });
  const found = await (isDryRun ? askHost(context, plan, "check") : handBack(context, plan));
  const isReplicated = listed.some((line) => line.vm === vm && line.replication !== undefined);
  const copies =
    isDryRun && isReplicated
      ? copyLines(
          await bus.request(
            SERVICE,
            "machine-unreplicate",
            bus.nodeId,
            { vm, isDryRun },
            REPLICATION_LIMIT_MS,
          ),
        )
      : [];
  return {
    ...answerOf(releaseSentences(plan, found, copies)),
    machines,
    released: { isChanged: isManaged, found },
  };
}

async function handBack(context: CommandContext, plan: ReleasePlan) {
  if (!plan.changesProtection) return await askHost(context, plan, "release");
  await setProtection(context, plan, false);
  try {
    return await askHost(context, plan, "release");
  } catch (error) {
    // The operator needs the reason for the refusal, and `quorate status` shows a VM that stays unprotected.
    if (!isOutcomeUnknown(error))
      await setProtection(context, plan, true).catch((failure: unknown) => {
        if (!(failure instanceof QuorateError)) throw failure;
      });
    throw error;
  }
}

async function undo(context: CommandContext, plan: ReleasePlan): Promise<void> {
  const { bus } = context;
  if (!plan.isManaged) await askHost(context, plan, "undo");
  // The master may learn of the change a moment after the VM's host.
  const isListed = async () =>
    linesOf(await fetchVmKnowledge(bus, bus.nodeId, { vms: [plan.vm] })).some(({ vm }) => vm === plan.vm);
  await poll(isListed, MASTER_WAIT);
  if (plan.changesProtection) await setProtection(context, plan, true);
}

function setProtection(context: CommandContext, { vm }: ReleasePlan, isWanted: boolean) {
  return protect(context, { kind: "protect", names: [vm], isWanted });
}

function askHost(
  { bus, by }: CommandContext,
  { vm, node }: ReleasePlan,
  action: "check" | "release" | "undo",
) {
  return bus.request(
    SERVICE,
    "machine-release",
    node,
    { vm, action, by: by ?? undefined },
    REPLICATION_LIMIT_MS,
  );
}
