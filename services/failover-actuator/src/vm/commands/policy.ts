/** Carries out `vm policy`. */
import { isDeepStrictEqual } from "node:util";
import { QuorateError, rulesOf, type VmCommandOf, type VmRules } from "@quorate/contracts";
import {
  basisIn,
  type ClusterStatus,
  commandView,
  isDone,
  planPolicy,
  type RulesFacts,
} from "@quorate/core-vm";
import { setVmRules } from "@quorate/corosync-conf";
import { editRules, requireVmRules, type RulesEdit, warningLines } from "@quorate/queries";
import { commitPlan, type PlanDeps, prepareView, type RecordedVm } from "./commit-plan.ts";
import { answerOf, type CommandAnswer, type CommandContext } from "./context.ts";
import { commitPolicy } from "./policy-commit.ts";
import { keyChangesOf, namesOtherVms } from "./rule-flags.ts";

type Policy = VmCommandOf<"policy">;

interface EditOfRules {
  readonly facts: RulesFacts;
  readonly edit: RulesEdit;
  /** The VM's rules when `edit` was last applied, which include what others have changed since the plan. */
  latest(): VmRules | undefined;
}

/** Throws QuorateError. */
export async function setPolicy(
  deps: PlanDeps,
  context: CommandContext,
  command: Policy,
): Promise<CommandAnswer> {
  const { vm, prio, move, relocateAfterMs, rules: typed = {} } = command;
  const setsPolicies = [prio, move, relocateAfterMs].some((each) => each !== undefined);
  // Rules are in the configuration, so they can be set in a cluster that has no records.
  const view = setsPolicies ? await prepareView(deps) : () => commandView(deps.vmLoop, []);
  const status = await context.statusOf(namesOtherVms(typed) ? "all" : [vm]);
  const rules = await editOfRules(context, status, command);
  const planNow = () => planPolicy(view(), status, rules?.facts ?? null, { ...command, by: context.by });
  const plan = planNow();
  const answer = { ...answerOf(plan), policy: plan.change };
  if (context.isDryRun) {
    if (status.hasMaster) return answer;
    throw new QuorateError(
      "NOT_QUORATE",
      `This node has no master at present, so what it knows of ${vm} may be old.`,
      "See which nodes are missing: quorate status. Then try again.",
    );
  }
  let machines: RecordedVm[] = [];
  const commitRecord = async () => ({ machines } = await commitPlan(deps, planNow));
  const version = await commitPolicy(
    context,
    vm,
    rules?.edit ?? null,
    plan.writes.length > 0 ? commitRecord : null,
  );
  // The policies may come from an earlier command that the VM's host has not confirmed yet.
  const { stored, desired, current } = basisIn(view(), vm);
  if (setsPolicies && machines.length === 0 && current !== undefined)
    machines = [{ vm, node: current.node, isDone: desired === undefined || isDone(stored, desired) }];
  const { rules: ofRules } = plan.change;
  const policy = {
    ...plan.change,
    isChanged: plan.writes.length > 0 || version !== null,
    rules: ofRules && { ...ofRules, after: rules?.latest(), version: version ?? undefined },
  };
  return { ...answer, machines, policy };
}

/** Returns null if the command sets no rules. Throws QuorateError if they are invalid, or if a host would ignore them. */
async function editOfRules(
  context: CommandContext,
  status: ClusterStatus,
  { vm, rules: typed = {}, clearsRules: clears = false }: Policy,
): Promise<EditOfRules | null> {
  const configuration = clears || Object.keys(typed).length > 0 ? await context.configuration() : null;
  if (configuration === null) return null;
  const { text, config } = configuration;
  const changes = keyChangesOf({ vm, typed, clears, vms: [...status.vms.keys()] }, config);
  let latest: VmRules | undefined;
  const edit: RulesEdit = (document, { machines }) => {
    const edited = editRules(document.text, (now) => setVmRules(now, vm, changes));
    latest = rulesOf(edited.config.machines?.rules, vm);
    return isDeepStrictEqual(rulesOf(machines?.rules, vm), latest) ? document : edited.document;
  };
  const edited = editRules(text, edit);
  await requireVmRules(context.bus, context.bus.nodeId, { before: config, after: edited.config });
  const [before, after] = [config, edited.config].map(({ machines }) => rulesOf(machines?.rules, vm));
  const { hasSection } = configuration.about(vm);
  return {
    facts: { hasSection, changes, before, after, warnings: warningLines(edited) },
    edit,
    latest: () => latest,
  };
}
