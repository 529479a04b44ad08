/** Carries out `vm restart`: on the operator's host, and then on the master. */
import { type Issuer, QuorateError, type VmCommandOf } from "@quorate/contracts";
import { planRestart, type RestartOrder, restartInput, type VmsLoop } from "@quorate/core-vm";
import { ASK_LIMIT_MS, masterOf } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import { masterTerm } from "./confirm-off.ts";
import { answerOf, type CommandAnswer, type CommandContext } from "./context.ts";

export interface RestartDeps {
  readonly vmLoop: Pick<VmsLoop, "toMaster" | "master">;
}

type IssuedOrder = RestartOrder & { readonly by?: Issuer | undefined };

/** Resolves when the master has accepted the order. Throws QuorateError. */
export async function restart(
  { vmLoop: { master } }: RestartDeps,
  context: CommandContext,
  command: VmCommandOf<"restart">,
): Promise<CommandAnswer> {
  const { bus, isDryRun } = context;
  const status = await context.statusOf([command.vm, ...(command.later ?? [])]);
  const isMaster = master.term !== null;
  const plan = planRestart(status, isMaster ? master : null, command);
  if (isDryRun) {
    const node = await masterFor(bus, command.vm);
    // Only the master knows whether the VM could start again. One that runs 1.1.0 says so only when it gets the order.
    if (node === bus.nodeId || status.hasOlderMaster) return answerOf(plan);
    return answerOf(
      await bus.request("failover-actuator", "machine-command", node, { command, isDryRun }, ASK_LIMIT_MS),
    );
  }
  const order = { ...plan.order, by: context.by ?? undefined };
  if (!plan.isUnderWay) await send(bus, order);
  return { ...answerOf(plan), restarted: order.placement };
}

async function masterFor(bus: Bus, vm: string) {
  return (await masterOf(bus, `${vm} is not restarted: there is no master at present.`)).node;
}

async function send(bus: Bus, order: IssuedOrder): Promise<void> {
  const master = await masterFor(bus, order.vm);
  try {
    await bus.request("failover-actuator", "machine-restart-instance", master, order, ASK_LIMIT_MS);
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code !== "BUS_UNREACHABLE") throw error;
    const message = `${order.vm} is not restarted: the master, node ${master}, cannot be reached.`;
    throw new QuorateError("BUS_UNREACHABLE", message, "See: quorate status");
  }
}

/** Answers `machine-restart-instance`, on the master. Throws QuorateError. */
export function restartInstance(deps: RestartDeps, order: IssuedOrder) {
  masterTerm(deps);
  const input = restartInput(deps.vmLoop.master, order);
  if (input !== null) deps.vmLoop.toMaster(input);
  return {};
}
