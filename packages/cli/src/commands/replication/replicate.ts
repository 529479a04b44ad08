/** `quorate vm replicate`. It continues from the state that it finds, so it can be interrupted and repeated. */
import { posix } from "node:path";
import {
  codeAfterChanges,
  FILE_SURVEY_LIMIT_MS,
  type NodeId,
  QuorateError,
  quotedForShell,
  REPLICATION_LIMIT_MS,
  type ReplicationPlan,
} from "@quorate/contracts";
import { BEGINS_LATER } from "@quorate/queries";
import { issuer } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { moveTo } from "../vm/move.ts";
import { nodeNamed } from "../vm/vms.ts";
import { asFailure } from "../vm/outcomes.ts";
import { CopyLog } from "./copy-log.ts";
import { type Dialogue, forEachVm, linesText } from "./dialogue.ts";
import { type Followed, followCopies } from "./follow.ts";
import { planLines } from "./plan-text.ts";
import { restartVm } from "./restart.ts";
import { whenSettled } from "./settled.ts";
import { awaitSwitch } from "./switch.ts";

export interface ReplicateOptions {
  readonly to?: string;
  readonly directory?: string;
  readonly restart?: boolean;
  readonly dryRun?: boolean;
  readonly wait: boolean;
}

interface WantedReplication {
  readonly vm: string;
  readonly to: NodeId | undefined;
  readonly directory: string | undefined;
}

/** What happens to a running VM whose disks cannot be switched. */
type Fallback = "restart" | "next start" | "refuse";

export interface Begun extends Followed {
  readonly moved: boolean;
  readonly restarted: boolean;
  readonly awaitsRestart: boolean;
}

/** Returns a function that says, at its first call only, that the command may be interrupted. */
export function interruptionNotice(dialogue: Dialogue): () => void {
  let isPrinted = false;
  return () => {
    if (isPrinted) return;
    isPrinted = true;
    dialogue.print([
      "Ctrl-C is harmless: what has begun goes on, and the same command continues from there.",
    ]);
  };
}

/**
 * Each VM is planned only when the one before it has begun, because that one takes a port and space. The data of all of
 * them is then copied at the same time.
 */
export async function replicateVms(
  dialogue: Dialogue,
  names: readonly string[],
  { to: host, directory, restart = false, dryRun = false, wait }: ReplicateOptions,
): Promise<CommandResult> {
  const to = host === undefined ? undefined : await nodeNamed(dialogue.bus, dialogue.nodeId, host);
  if (dryRun) {
    const plans = await forEachVm(dialogue, names, async (vm) =>
      planLines(vm, await request(dialogue, { vm, to, directory }, true), restart),
    );
    const preview = { effects: plans.flat().map((line) => line.trim()), obstacles: [] };
    return { json: { preview }, text: linesText([...plans.flat(), "Nothing was done (--dry-run)."]) };
  }
  const beforeWaiting = interruptionNotice(dialogue);
  const begun = await forEachVm(dialogue, names, (vm) =>
    beginReplication(dialogue, { vm, to, directory }, restart ? "restart" : "next start", beforeWaiting),
  );
  if (wait)
    await followCopies(
      dialogue,
      begun.filter(({ awaitsRestart }) => !awaitsRestart),
    );
  const machines = begun.map(({ plan: { needsSwitch: _before, ...plan }, log: _log, ...outcome }) => ({
    ...plan,
    ...outcome,
    confirmedCurrent: wait && !outcome.awaitsRestart,
  }));
  return { json: { machines }, text: linesText(begun.map((each) => resultText(each, wait))) };
}

/** Shows the plan, asks, and returns when the VM uses its replicated disks or waits for a restart. Throws QuorateError. */
export async function beginReplication(
  dialogue: Dialogue,
  wanted: WantedReplication,
  fallback: Fallback,
  beforeWaiting: () => void,
): Promise<Begun> {
  const { vm } = wanted;
  const restart = fallback === "restart";
  const shown = await whenSettled(dialogue, vm, () => request(dialogue, wanted, true));
  if (fallback === "refuse" && shown.switchObstacle !== undefined) throw notSwitchable(vm, shown);
  const lines = planLines(vm, shown, restart);
  const isDone = shown.action === "none" && !(restart && shown.needsSwitch);
  if (isDone) dialogue.print(lines);
  else await dialogue.confirm(vm, lines);
  const moved = shown.move !== undefined;
  if (moved) beforeWaiting();
  const plan = isDone ? shown : await order(dialogue, wanted, shown);
  if (plan.port !== shown.port) dialogue.print([`${vm}: it got TCP port ${plan.port} instead`]);
  const log = new CopyLog(dialogue.nowMs());
  if (restart || plan.switchObstacle === undefined) beforeWaiting();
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
  return { vm, plan, log, moved, restarted, awaitsRestart };
}

/** Carries out the plan that was shown, with its hosts. */
async function order(dialogue: Dialogue, wanted: WantedReplication, shown: ReplicationPlan) {
  const { vm, directory } = wanted;
  if (shown.move === undefined) return await request(dialogue, { ...wanted, to: shown.to }, false);
  const progress = (text: string) => dialogue.print(text.split("\n").filter((line) => line !== ""));
  const withDisks = { directory, bypassesCache: true } as const;
  progress((await moveTo(dialogue.bus, vm, shown.from, progress, { withDisks, isPlanShown: true })).text);
  const back = { vm, to: shown.to, directory: posix.dirname(shown.disks[0]?.copyPath ?? "") };
  // The host that the VM has left first deletes its images.
  return await whenSettled(dialogue, vm, () => request(dialogue, back, false), { hasMoved: true }).catch(
    (thrown: unknown) => {
      const error = asFailure(thrown);
      throw new QuorateError(
        codeAfterChanges(error),
        `${vm} was moved to node ${shown.from} with its disks, but is not replicated yet. ${error.message}`,
        `${error.hint} To continue: quorate vm replicate ${quotedForShell(vm)} --to ${shown.to} --directory ${quotedForShell(back.directory)}`,
      );
    },
  );
}

function notSwitchable(vm: string, { moveRefusal, switchObstacle }: ReplicationPlan): QuorateError {
  const restart = `To restart it instead: quorate vm replicate ${quotedForShell(vm)} --restart`;
  return new QuorateError(
    "UNSAFE",
    `${vm} cannot be replicated while it runs. ${moveRefusal?.message ?? switchObstacle}`,
    moveRefusal === undefined ? restart : `${moveRefusal.hint}\n${restart}`,
  );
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
  // A dry run may plan a move with disks.
  const limitMs = REPLICATION_LIMIT_MS + (isDryRun ? 2 * FILE_SURVEY_LIMIT_MS : 0);
  return (await bus.request("failover-actuator", "machine-replicate", nodeId, body, limitMs)).plan;
}

export function resultText(
  { vm, plan: { from, to }, moved, awaitsRestart }: Begun,
  hasWaited: boolean,
): string {
  const name = quotedForShell(vm);
  if (awaitsRestart)
    return `The replication of ${vm} ${BEGINS_LATER}. It cannot fail over before that. To restart it now: quorate vm replicate ${name} --restart`;
  const back = moved ? ` It was moved to node ${from}. To move it back: quorate vm move ${name} ${to}` : "";
  return hasWaited
    ? `${vm} is replicated: its copies on node ${from} and node ${to} are current.${back}`
    : `${vm} can fail over while its copies on node ${from} and node ${to} are both current. To check that: quorate vm show ${name}`;
}
