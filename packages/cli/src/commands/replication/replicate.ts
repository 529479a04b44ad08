/** `quorate vm replicate`. It continues from the state that it finds, so it can be interrupted and repeated. */
import {
  codeAfterChanges,
  type NodeId,
  QuorateError,
  quotedForShell,
  REPLICATION_LIMIT_MS,
  type ReplicationPlan,
} from "@quorate/contracts";
import { BEGINS_LATER } from "@quorate/queries";
import { issuer } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { nodeNamed } from "../vm/vms.ts";
import { asFailure } from "../vm/outcomes.ts";
import { CopyLog } from "./copy-log.ts";
import { type Dialogue, forEachVm, linesText } from "./dialogue.ts";
import { type Followed, followCopies } from "./follow.ts";
import { planLines } from "./plan-text.ts";
import { restartVm } from "./restart.ts";
import { awaitSwitch } from "./switch.ts";

export interface ReplicateOptions {
  readonly to?: string;
  readonly directory?: string;
  readonly restart?: boolean;
  readonly wait: boolean;
}

interface WantedReplication {
  readonly vm: string;
  readonly to: NodeId | undefined;
  readonly directory: string | undefined;
}

interface Begun extends Followed {
  readonly restarted: boolean;
  readonly awaitsRestart: boolean;
}

/**
 * Each VM is planned only when the one before it has begun, because that one takes a port and space. The data of all of
 * them is then copied at the same time.
 */
export async function replicateVms(
  dialogue: Dialogue,
  names: readonly string[],
  { to: host, directory, restart = false, wait }: ReplicateOptions,
): Promise<CommandResult> {
  const to = host === undefined ? undefined : await nodeNamed(dialogue.bus, dialogue.nodeId, host);
  let hasExplained = false;
  const explainInterruption = () => {
    if (!hasExplained)
      dialogue.print([
        "Ctrl-C is harmless: what has begun goes on, and the same command continues from there.",
      ]);
    hasExplained = true;
  };
  const begun = await forEachVm(dialogue, names, async (vm): Promise<Begun> => {
    const { plan, shown } = await order(dialogue, { vm, to, directory }, restart);
    const log = new CopyLog(dialogue.nowMs());
    if (restart || plan.switchObstacle === undefined) explainInterruption();
    const obstacle = plan.switchObstacle ?? (plan.needsSwitch ? await awaitSwitch(dialogue, vm, log) : null);
    // A VM that has started since the question is not restarted, because the administrator was not told of that.
    const restarted = obstacle !== null && restart && shown.needsSwitch;
    const awaitsRestart = obstacle !== null && !restarted;
    if (awaitsRestart && (shown.switchObstacle === undefined || plan.action === "none"))
      throw notSwitched(vm, obstacle);
    if (restarted)
      await restartVm(dialogue, vm, log).catch((thrown: unknown) => {
        const error = asFailure(thrown);
        throw plan.action === "none"
          ? error
          : new QuorateError(codeAfterChanges(error), error.message, error.hint);
      });
    return { vm, plan, log, restarted, awaitsRestart };
  });
  if (wait)
    await followCopies(
      dialogue,
      begun.filter(({ awaitsRestart }) => !awaitsRestart),
    );
  const machines = begun.map(({ vm, plan: { needsSwitch: _before, ...plan }, restarted, awaitsRestart }) => ({
    vm,
    ...plan,
    restarted,
    awaitsRestart,
    confirmedCurrent: wait && !awaitsRestart,
  }));
  return { json: { machines }, text: linesText(begun.map((each) => resultText(each, wait))) };
}

/** Shows the plan, asks, and sends the request. */
async function order(dialogue: Dialogue, wanted: WantedReplication, restart: boolean) {
  const shown = await request(dialogue, wanted, true);
  const lines = planLines(wanted.vm, shown, restart);
  if (shown.action === "none" && !(restart && shown.needsSwitch)) {
    dialogue.print(lines);
    return { plan: shown, shown };
  }
  await dialogue.confirm(wanted.vm, lines);
  const plan = await request(dialogue, { ...wanted, to: shown.to }, false);
  if (plan.port !== shown.port) dialogue.print([`${wanted.vm}: it got TCP port ${plan.port} instead`]);
  return { plan, shown };
}

function notSwitched(vm: string, obstacle: string): QuorateError {
  return new QuorateError(
    "MACHINE_BUSY",
    `${vm} runs on, but could not be switched to its replicated disks, so it cannot fail over yet. ${obstacle}`,
    `Replication ${BEGINS_LATER}. To restart it now: quorate vm replicate ${quotedForShell(vm)} --restart`,
  );
}

async function request(
  { bus, nodeId }: Dialogue,
  wanted: WantedReplication,
  isDryRun: boolean,
): Promise<ReplicationPlan> {
  const body = { ...wanted, isDryRun, by: issuer() };
  return (await bus.request("failover-actuator", "machine-replicate", nodeId, body, REPLICATION_LIMIT_MS))
    .plan;
}

function resultText({ vm, plan: { from, to }, awaitsRestart }: Begun, hasWaited: boolean): string {
  const name = quotedForShell(vm);
  if (awaitsRestart)
    return `The replication of ${vm} ${BEGINS_LATER}. It cannot fail over before that. To restart it now: quorate vm replicate ${name} --restart`;
  return hasWaited
    ? `${vm} is replicated: its copies on node ${from} and node ${to} are current.`
    : `${vm} can fail over while its copies on node ${from} and node ${to} are both current. To check that: quorate vm show ${name}`;
}
