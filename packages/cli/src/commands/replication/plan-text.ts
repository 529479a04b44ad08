import { posix } from "node:path";
import { ENCRYPTION_PROBE_PORT, type ReplicationPlan } from "@quorate/contracts";
import { BEGINS_LATER, duration, sizeText } from "@quorate/queries";

export function leastCopyMs(plan: ReplicationPlan): number {
  return (bytesOf(plan) / 1024 ** 2 / plan.resyncMibPerS) * 1000;
}

function bytesOf({ disks }: ReplicationPlan): number {
  return disks.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}

/** Says what `vm replicate` will do to one VM, and what that costs. */
export function planLines(vm: string, plan: ReplicationPlan, mayRestart: boolean): string[] {
  const { action, from, to, disks, port, resyncMibPerS, move } = plan;
  const restart = restartText(vm, plan, mayRestart);
  if (action === "none")
    return [
      `${vm} is set up for replication between node ${from} and node ${to} already.`,
      ...(plan.needsSwitch && mayRestart ? [`  ${restart}`] : []),
    ];
  const details = [
    // The real request chooses other file names than the dry run, so only the directory is shown.
    ...disks.map(
      ({ target, path, copyPath, sizeBytes }) =>
        `${target} (${sizeText(sizeBytes)}): ${path} is copied to a new file in ${posix.dirname(copyPath)}`,
    ),
    `The copy needs ${sizeText(bytesOf(plan))} on node ${to}.`,
    `Copying is limited to ${resyncMibPerS} MiB/s for each host, so it takes at least ${duration(leastCopyMs(plan))}.`,
    `The two hosts must reach each other on TCP port ${port}. Encryption also needs TCP port ${ENCRYPTION_PROBE_PORT} and ESP (IP protocol 50).`,
    ...(action === "move"
      ? [
          `The old copy is given up first. Until the new one is complete, ${vm} has only one current copy and cannot fail over.`,
        ]
      : []),
    restart,
  ];
  const indented = (lines: readonly string[]) => lines.map((line) => `  ${line}`);
  const first =
    move === undefined
      ? []
      : [`${vm} first needs a new process, because ${move.why}:`, ...indented(move.sentences)];
  return [...first, headline(vm, plan), ...indented([...details, ...unmovedLines(plan)])];
}

function unmovedLines({ moveRefusal, switchObstacle }: ReplicationPlan): string[] {
  if (moveRefusal === undefined) return [];
  const { why, message, hint } = moveRefusal;
  return [
    ...(switchObstacle === undefined ? [`Until its next start, ${why}.`] : []),
    "A move with its disks would solve that without a restart, but is not possible:",
    ...`${message}\n${hint}`.split("\n").map((line) => `  ${line}`),
  ];
}

function headline(vm: string, { action, from, to, replaces }: ReplicationPlan): string {
  if (action === "replicate") return `The disks of ${vm} will be replicated from node ${from} to node ${to}:`;
  const old = replaces === undefined ? "" : ` on node ${replaces}`;
  return `The second copy of ${vm}${old} will be replaced by a new one on node ${to}, copied from node ${from}:`;
}

function restartText(
  vm: string,
  { needsSwitch, switchObstacle }: ReplicationPlan,
  mayRestart: boolean,
): string {
  if (!needsSwitch) return `${vm} needs no restart.`;
  if (switchObstacle === undefined)
    return `${vm} keeps running, and is paused once, briefly.${mayRestart ? " If that fails, it is shut down and started again." : ""}`;
  const when = mayRestart
    ? "It will be shut down and started again now."
    : `It is not restarted, so replication ${BEGINS_LATER}.`;
  return `${vm} cannot be switched to its replicated disks while it runs. ${switchObstacle} ${when}`;
}
