/** `quorate vm replicate`. It continues from the state that it finds, so it can be interrupted and repeated. */
import { type NodeId, quotedForShell, type ReplicationPlan } from "@quorate/contracts";
import { issuer } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { nodeNamed } from "../vm/vms.ts";
import { CopyLog } from "./copy-log.ts";
import { type Dialogue, forEachVm, linesText, REPLICATION_LIMIT_MS } from "./dialogue.ts";
import { type Followed, followCopies } from "./follow.ts";
import { planLines } from "./plan-text.ts";
import { restartVm } from "./restart.ts";

export interface ReplicateOptions {
  readonly to?: string;
  readonly directory?: string;
  readonly restart: boolean;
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
  { to: host, directory, restart, wait }: ReplicateOptions,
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
    const { plan, mayRestart } = await order(dialogue, { vm, to, directory }, restart);
    const log = new CopyLog(dialogue.nowMs());
    const restarted = plan.needsRestart && mayRestart;
    const awaitsRestart = plan.needsRestart && !mayRestart;
    if (restarted || (wait && !awaitsRestart)) explainInterruption();
    if (restarted) await restartVm(dialogue, vm, log);
    return { vm, plan, log, restarted, awaitsRestart };
  });
  if (wait)
    await followCopies(
      dialogue,
      begun.filter(({ awaitsRestart }) => !awaitsRestart),
    );
  const machines = begun.map(
    ({ vm, plan: { needsRestart: _before, ...plan }, restarted, awaitsRestart }) => ({
      ...{ vm, ...plan, restarted, awaitsRestart },
      confirmedCurrent: wait && !awaitsRestart,
    }),
  );
  return { json: { machines }, text: linesText(begun.map((each) => resultText(each, wait))) };
}

/** Shows the plan, asks, and sends the request. A restart is allowed only if the administrator has been told of it. */
async function order(dialogue: Dialogue, wanted: WantedReplication, restart: boolean) {
  const shown = await request(dialogue, wanted, true);
  const lines = planLines(wanted.vm, shown, restart);
  const mayRestart = restart && shown.needsRestart;
  if (shown.action === "none" && !mayRestart) {
    dialogue.print(lines);
    return { plan: shown, mayRestart };
  }
  await dialogue.confirm(wanted.vm, lines);
  const plan = await request(dialogue, { ...wanted, to: shown.to }, false);
  if (plan.port !== shown.port) dialogue.print([`${wanted.vm}: it got TCP port ${plan.port} instead`]);
  return { plan, mayRestart };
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
    return `The replication of ${vm} begins at its next start, and it cannot fail over before that. To restart it now: quorate vm replicate ${name}`;
  return hasWaited
    ? `${vm} is replicated: its copies on node ${from} and node ${to} are current.`
    : `${vm} can fail over while its copies on node ${from} and node ${to} are both current. To check that: quorate vm show ${name}`;
}
