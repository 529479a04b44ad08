/** What is wrong with a VM's replicated disks, and what to do about it. `status`, `vm list` and `vm show` share this. */
import { NEEDS_RESTART, type NodeId, quotedForShell } from "@quorate/contracts";
import {
  BEGINS_LATER,
  type CopyLine,
  copyPredicate,
  currentCopies,
  type ReplicationLine,
} from "./copy-texts.ts";
import type { VmLine } from "./schema.ts";

export interface CopyProblem {
  /** A sentence that begins with the VM's name. */
  readonly message: string;
  readonly remedy: string;
  /** The host whose absence is the whole problem. */
  readonly node?: NodeId;
}

const WAIT = "Wait; it needs no action.";

/** Returns null if the VM is not replicated, or has two current copies. */
export function copyProblemOf(line: VmLine): CopyProblem | null {
  const { vm, replication } = line;
  if (replication === undefined) return null;
  const name = quotedForShell(vm);
  const { copies, isEnding } = replication;
  const [current, second] = currentCopies(replication);
  const direct = copies.find(({ state }) => state === "awaiting-restart" || state === "switching");
  const notYet = `${vm} is not replicated yet, so it cannot fail over`;
  const failure = direct?.failure === undefined ? "" : ` ${direct.failure}`;
  if (direct?.state === "switching")
    return {
      message: `${notYet}: it is about to be switched to its replicated disks.${failure}`,
      remedy: failure === "" ? WAIT : `Fix that error on node ${direct.node}.`,
    };
  if (direct !== undefined)
    return {
      message: `${notYet}: it could not be switched to its replicated disks. ${direct.failure ?? NEEDS_RESTART} Replication ${BEGINS_LATER}.`,
      remedy: `To restart it now: quorate vm replicate ${name} --restart`,
    };
  if (current === undefined) return withoutCurrentCopy(line, replication);
  if (isEnding === true)
    return {
      message: `${vm} is giving up its second copy: vm unreplicate has begun, and has not completed.`,
      remedy: `To keep it replicated, run \`quorate vm replicate ${name}\`. To complete it: quorate vm unreplicate ${name}`,
    };
  return second === undefined ? withOneCurrentCopy(line, replication, current) : null;
}

/** Whether its copies alone explain why no other host could start the VM. */
export function lacksCopyElsewhere({ replication, node, keeper }: VmLine): boolean {
  return (
    replication !== undefined && currentCopies(replication).every((copy) => copy.node === (node ?? keeper))
  );
}

function withOneCurrentCopy(line: VmLine, replication: ReplicationLine, current: CopyLine): CopyProblem {
  const { vm } = line;
  const other = replication.copies.find((copy) => copy !== current);
  const effect = lacksCopyElsewhere(line) ? ", so it cannot fail over" : "";
  const count = other?.state === null ? "only one copy that is known to be current" : "only one current copy";
  const has = `${vm} has ${count}, on node ${current.node}${effect}`;
  if (replication.movingTo !== undefined)
    return {
      message: `${has}: a new one is about to be built on node ${replication.movingTo}.`,
      remedy: WAIT,
    };
  if (other === undefined)
    return {
      message: `${has}: there is no second one.`,
      remedy: `Quorate builds one as soon as a host can take it. To do that now, or see why none can: quorate vm replicate ${quotedForShell(vm)}`,
    };
  // The other copy cannot catch up while a step on the current one fails.
  if (current.failure !== undefined && other.state !== null)
    return { message: `${has}: ${copyClause(current)}; ${copyClause(other)}.`, remedy: errorRemedy(current) };
  return {
    message: `${has}: ${copyClause(other)}.`,
    remedy: remedyFor(other, current, replication.port),
    ...(other.state === null ? { node: other.node } : {}),
  };
}

function remedyFor({ node, state, failure }: CopyLine, current: CopyLine, port: number): string {
  if (state === null)
    return `Bring node ${node} back, or run \`quorate status\` there. After machines.rebuild_after (30 minutes by default), a new copy is built on another one that can take it.`;
  if (state === "failed")
    return `Free space or repair the disk on node ${node} (df -h, dmesg). The copy is tried again every minute.`;
  if (state === "lost")
    return `A new copy is built automatically. If that does not begin, run on node ${current.node}: quorate log failover-actuator`;
  if (failure !== undefined) return errorRemedy({ node });
  return state === "resyncing" || state === "preparing" ? WAIT : connectionRemedy([current.node, node], port);
}

function withoutCurrentCopy({ vm, state }: VmLine, { copies, port }: ReplicationLine): CopyProblem {
  const message = `${vm} has no copy that is known to be current: ${copies.map(copyClause).join("; ")}.`;
  const nodesWith = (...states: (string | null)[]) =>
    copies.flatMap((copy) => (states.includes(copy.state) ? copy.node : []));
  const [away, failed] = [nodesWith(null), nodesWith("failed")];
  const erring = copies.flatMap(({ node, failure }) => (failure === undefined ? [] : node));
  const candidates = nodesWith("unverified", "outdated", "incomplete");
  const remedies = [
    ...(away.length === 0 ? [] : [`Bring back node ${away.join(" and node ")}.`]),
    ...failed.map((node) => `Free space or repair the disk on node ${node} (df -h, dmesg).`),
    ...erring.flatMap((node) => (failed.includes(node) ? [] : `Fix the error on node ${node}.`)),
    ...(candidates.length === 2 ? [connectionRemedy(candidates, port)] : []),
  ];
  const isTransient = away.length === 0 && nodesWith("preparing", "resyncing").length > 0;
  // A VM that may still run may have a current copy on a host that is merely silent.
  const isOff = state === "stopped" || state === "down";
  const commands = (isOff && !isTransient ? candidates : []).map(
    (node) => `\`quorate vm use-copy ${quotedForShell(vm)} ${node}\``,
  );
  if (commands.length > 0)
    remedies.push(`As a last resort, which may lose writes, run ${commands.join(" or ")}.`);
  const otherwise = isTransient ? WAIT : "Read `quorate log failover-actuator` on the hosts of the copies.";
  return { message, remedy: remedies.join(" ") || otherwise };
}

function errorRemedy({ node }: Pick<CopyLine, "node">): string {
  return `Fix that error on node ${node}. The step is tried again automatically.`;
}

function connectionRemedy(nodes: readonly NodeId[], port: number): string {
  return `If it lasts, check that node ${nodes.join(" and node ")} reach each other on TCP port ${port}.`;
}

function copyClause(copy: CopyLine): string {
  if (copy.state === null) return `node ${copy.node} does not report its copy`;
  const failure = copy.failure === undefined ? "" : ` (${copy.failure.replace(/\.$/, "")})`;
  return `the copy on node ${copy.node} ${copyPredicate(copy)}${failure}`;
}
