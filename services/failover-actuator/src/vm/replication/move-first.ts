/** Plans the move with disks that gives a running VM a process whose disks can be replicated (ADR 118). */
import { posix } from "node:path";
import {
  type DiskCopy,
  FILE_SURVEY_LIMIT_MS,
  type NodeId,
  QuorateError,
  type Replication,
  type ReplicationPlan,
} from "@quorate/contracts";
import { refuseHostsWithoutDiskMoves, sourceCopy, type VmsLoop } from "@quorate/core-vm";
import type { Bus } from "@quorate/runtime";
import { whyNotMovedWithDisks } from "../commands/move.ts";
import { askAboutSwitch, measureDisks, replicableDisks } from "./local-disks.ts";
import { newCopy } from "./new-copy.ts";
import type { Subject } from "./subject.ts";

type MoveFirst =
  | { disks: Replication["disks"]; copies: [DiskCopy, DiskCopy]; move: NonNullable<ReplicationPlan["move"]> }
  | { why: string; refusal: QuorateError };

/** Any other error says nothing about the move, such as that of a move which is under way. */
const REFUSALS: readonly string[] = ["MIGRATION_REFUSED", "UNSAFE"];

/** Returns null if the VM needs no move. It changes nothing. Throws QuorateError. */
export async function planMoveFirst(
  bus: Bus,
  cluster: VmsLoop["cluster"],
  subject: Subject,
  { to, directory }: { to?: NodeId | undefined; directory?: string | undefined },
): Promise<MoveFirst | null> {
  if (!subject.isRunning) return null;
  const { vm, node } = subject;
  const local = replicableDisks(subject, { isFlattened: true });
  const { needsNewProcess: why } = await askAboutSwitch(bus, subject, local);
  if (why === undefined) return null;
  const disks = await measureDisks(bus, subject, local, { areMoved: true });
  const paths = disks.map(({ path }) => path);
  const objectionTo = async (host: NodeId) => {
    const clause = await whyNotMovedWithDisks(bus, vm, host);
    return clause === null ? null : `${vm} cannot be moved there: ${clause}.`;
  };
  try {
    refuseHostsWithoutDiskMoves(cluster, vm);
    const there = await newCopy(bus, cluster, {
      vm,
      disks,
      from: { node, paths },
      to,
      directory,
      objectionTo,
    });
    const sentences = await planMove(bus, vm, there.node, directory);
    const back = await newCopy(bus, cluster, {
      vm,
      disks,
      from: { ...there, paths },
      to: node,
      moved: local,
    });
    const moved = paths.map((path) => posix.join(directory ?? posix.dirname(path), posix.basename(path)));
    return { disks, copies: [sourceCopy(there.id, there.node, moved), back], move: { why, sentences } };
  } catch (error) {
    if (error instanceof QuorateError && REFUSALS.includes(error.code)) return { why, refusal: error };
    throw error;
  }
}

async function planMove(bus: Bus, vm: string, to: NodeId, directory: string | undefined): Promise<string[]> {
  const command = { kind: "move" as const, vm, to, withDisks: { directory } };
  const { effects, obstacles, notes } = await bus.request(
    "failover-actuator",
    "machine-command",
    bus.nodeId,
    { command, isDryRun: true },
    2 * FILE_SURVEY_LIMIT_MS,
  );
  if (obstacles.length > 0)
    throw new QuorateError("MIGRATION_REFUSED", obstacles.join(" "), "Correct that first.");
  return [...effects, ...notes];
}
