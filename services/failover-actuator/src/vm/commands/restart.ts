/** Carries out `vm restart`: on the operator's host, and then on the master. */
import { type Issuer, nullIfExpected, QuorateError, type VmCommandOf } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { planRestart, type RestartOrder, restartInput, type VmsLoop } from "@quorate/core-vm";
import { ASK_LIMIT_MS, fetchVmKnowledge, linesOf, placementOf, restartProgress } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import { masterTerm } from "./confirm-off.ts";
import { answerOf, type CommandAnswer, type CommandContext } from "./context.ts";
import { currentMaster } from "./current-master.ts";

const POLL_MS = 250;

export interface RestartDeps {
  readonly vmLoop: Pick<VmsLoop, "toMaster" | "master">;
}

type IssuedOrder = RestartOrder & { readonly by?: Issuer | undefined };

/** Resolves when the master has accepted the order. Throws QuorateError. */
export async function restart(
  { vmLoop: { master } }: RestartDeps,
  context: CommandContext,
  orders: RestartOrders,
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
  if (command.repeatForMs !== undefined) void orders.repeatIfLost(order, command.repeatForMs);
  return { ...answerOf(plan), restarted: order.placement };
}

/** An order is only in the master's memory. This repeats it for a new master, whether or not the operator still waits. */
export class RestartOrders {
  readonly #bus: Bus;
  readonly #logFailure: (error: unknown, what: string) => void;
  /** The newest order for each VM. An order that is no longer here is not repeated. */
  readonly #orders = new Map<string, IssuedOrder>();

  constructor(bus: Bus, logFailure: (error: unknown, what: string) => void) {
    this.#bus = bus;
    this.#logFailure = logFailure;
  }

  /** Resolves when the order is no longer followed, and never rejects. */
  async repeatIfLost(order: IssuedOrder, limitMs: number): Promise<void> {
    const { vm } = order;
    this.#orders.set(vm, order);
    const isCurrent = () => this.#orders.get(vm) === order;
    const isOver = () => !isCurrent() || this.#review(order, isCurrent).catch(nullIfExpected);
    await poll(isOver, { everyMs: POLL_MS, limitMs }).catch((error: unknown) =>
      this.#logFailure(error, `the restart of ${vm} is not ordered again`),
    );
    if (isCurrent()) this.#orders.delete(vm);
  }

  /** A master cannot withdraw an order that it has lost, so a start also ends the repetition. */
  withdraw(vms: readonly string[]): void {
    for (const vm of vms) this.#orders.delete(vm);
  }

  close(): void {
    this.#orders.clear();
  }

  /** Returns whether the order has been carried out, or has lost its purpose. */
  async #review(order: IssuedOrder, isCurrent: () => boolean): Promise<boolean> {
    const known = await fetchVmKnowledge(this.#bus, this.#bus.nodeId, { vms: [order.vm] });
    const line = linesOf(known).find(({ vm }) => vm === order.vm);
    if (line === undefined) return false;
    if (line.wanted !== "running") return true;
    // A new master knows of an instance only once its host has reported, so a missing one may not have ended.
    if (placementOf(known, line) === null) return false;
    const progress = restartProgress(known, line, order.placement);
    if (progress === "lost" && isCurrent()) await send(this.#bus, order);
    return progress === "ended" || progress === "withdrawn" || progress === "moving";
  }
}

function masterFor(bus: Bus, vm: string) {
  return currentMaster(bus, `${vm} is not restarted: there is no master at present.`);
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
