/** Waits until the new copies are current. */
import { nullIfExpected, QuorateError, quotedForShell, type ReplicationPlan } from "@quorate/contracts";
import { copyPredicate, currentCopies, duration, type VmLine } from "@quorate/queries";
import type { CopyLog } from "./copy-log.ts";
import { type Dialogue, fetchLines, lineIn } from "./dialogue.ts";
import { leastCopyMs } from "./plan-text.ts";

const POLL_MS = 1000;
const IDLE_LIMIT_MS = 300_000;

export interface Followed {
  readonly vm: string;
  readonly plan: ReplicationPlan;
  readonly log: CopyLog;
}

/** Throws QuorateError REQUEST_TIMEOUT once each VM is either complete or has stopped making progress. */
export async function followCopies(dialogue: Dialogue, vms: readonly Followed[]): Promise<void> {
  const open = new Set(vms);
  const names = vms.map(({ vm }) => vm);
  const beganMs = dialogue.nowMs();
  let lines: VmLine[] | null = null;
  for (; open.size > 0; await dialogue.sleep(open.size > 0 ? POLL_MS : 0)) {
    lines = await fetchLines(dialogue, names).catch(nullIfExpected);
    const nowMs = dialogue.nowMs();
    for (const each of open) {
      const line = lineIn(lines, each.vm);
      if (line === undefined) continue;
      if (isComplete(line, each.plan)) open.delete(each);
      else dialogue.print(each.log.lines(line, nowMs));
    }
    // One percent of a large disk takes long, so the limit allows for it at a tenth of the rate that the copies share.
    const isStalled = ({ log, plan }: Followed) =>
      Math.min(log.idleMs(nowMs), nowMs - beganMs) >= IDLE_LIMIT_MS + (open.size * leastCopyMs(plan)) / 10;
    if (open.size > 0 && [...open].every(isStalled)) throw stalled([...open], lines, nowMs);
  }
}

/** Just after the order for a move both old copies are still current, so the new one is recognised by its files. */
function isComplete({ replication }: VmLine, { to, disks }: ReplicationPlan): boolean {
  if (replication === undefined || replication.movingTo !== undefined) return false;
  const current = currentCopies(replication);
  return (
    current.length === 2 && current.some(({ node, paths }) => node === to && paths[0] === disks[0]?.copyPath)
  );
}

function stalled(open: readonly Followed[], lines: readonly VmLine[] | null, nowMs: number): QuorateError {
  const messages = open.map(({ vm, log }) => {
    const copies = lineIn(lines, vm)?.replication?.copies ?? [];
    const states = copies.map(
      (copy) =>
        `\n  the copy on node ${copy.node} ${copyPredicate(copy)}${copy.failure === undefined ? "" : `: ${copy.failure}`}`,
    );
    return `No progress was seen in the replication of ${vm} for ${duration(log.idleMs(nowMs))}.${states.join("")}`;
  });
  const ports = open.map(({ plan }) => plan.port).join(", ");
  const names = open.map(({ vm }) => quotedForShell(vm)).join(" ");
  return new QuorateError(
    "REQUEST_TIMEOUT",
    messages.join("\n"),
    `Check \`quorate status\`, and that the hosts reach each other on TCP port ${ports}. Quorate keeps trying. To wait again: quorate vm replicate ${names}`,
  );
}
