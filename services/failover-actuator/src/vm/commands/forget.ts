import { QuorateError, quotedForShell, type VmCommandOf } from "@quorate/contracts";
import { NOT_CONFIGURED, planForget } from "@quorate/core-vm";
import { removeVmRules } from "@quorate/corosync-conf";
import { commitPlan, type PlanDeps, prepareView } from "./commit-plan.ts";
import { commitRules } from "./configured-rules.ts";
import { answerOf, type CommandAnswer, type CommandContext } from "./context.ts";

/** Forgets a VM, and then removes its rules. If it may still run, its shutdown is not awaited. Throws QuorateError. */
export async function forget(
  deps: PlanDeps,
  context: CommandContext,
  command: VmCommandOf<"forget">,
): Promise<CommandAnswer> {
  const { vm } = command;
  const { bus, by } = context;
  const view = await prepareView(deps);
  const [status, configuration] = await Promise.all([context.statusOf([vm]), context.configuration()]);
  const planNow = () =>
    planForget(view(), status, configuration?.about(vm) ?? NOT_CONFIGURED, { ...command, by });
  if (context.isDryRun) return answerOf(planNow());
  const { plan, machines } = await commitPlan(deps, planNow);
  if (!plan.removesRules) return { ...answerOf(plan), machines };
  const reason = {
    code: "operator_rules",
    message: `The operator forgot ${vm}, and with it its rules.`,
  } as const;
  await commitRules(bus, reason, by, (document) => removeVmRules(document, vm)).catch((error: unknown) => {
    if (!(error instanceof QuorateError)) throw error;
    throw new QuorateError(
      error.code,
      `${vm} is forgotten, but its rules may still be in the configuration: ${error.message}`,
      `Repeat the command: quorate vm forget ${quotedForShell(vm)}`,
    );
  });
  return { ...answerOf(plan), machines, updated: ["rules"] };
}
