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
import type { LocalDisk } from "@quorate/host";
import type { Bus } from "@quorate/runtime";
import { whyNotMovedWithDisks } from "../commands/move.ts";
import { askAboutSwitch, measureDisks, replicableDisks } from "./local-disks.ts";
import { newCopy, type WantedCopy } from "./new-copy.ts";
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
  const objectionTo = async (host: NodeId) => {
    const clause = await whyNotMovedWithDisks(bus, vm, host);
    return clause === null ? null : `${vm} cannot be moved there: ${clause}.`;
  };
  try {
    const wanted = { vm, node, local, disks, to, directory, objectionTo };
    const { copies, sentences } = await copiesAfterMove(bus, cluster, wanted, (host) =>
      planMove(bus, vm, host, directory),
    );
    return { disks, copies, move: { why, sentences } };
  } catch (error) {
    if (error instanceof QuorateError && REFUSALS.includes(error.code)) return { why, refusal: error };
    throw error;
  }
}

/** Chooses the VM's new host, has the move to it planned, and checks the old host for the second copy. Throws QuorateError. */
export async function copiesAfterMove(
  bus: Bus,
  cluster: VmsLoop["cluster"],
  { node, local, ...wanted }: Omit<WantedCopy, "from"> & { node: NodeId; local: readonly LocalDisk[] },
  planMoveTo: (host: NodeId) => Promise<string[]>,
): Promise<{ copies: [DiskCopy, DiskCopy]; sentences: string[] }> {
  const { vm, disks, directory } = wanted;
  const paths = disks.map(({ path }) => path);
  refuseHostsWithoutDiskMoves(cluster, vm);
  const there = await newCopy(bus, cluster, { ...wanted, from: { node, paths } });
  const sentences = await planMoveTo(there.node);
  const back = await newCopy(bus, cluster, { vm, disks, from: { ...there, paths }, to: node, moved: local });
  const moved = paths.map((path) => posix.join(directory ?? posix.dirname(path), posix.basename(path)));
  return { copies: [sourceCopy(there.id, there.node, moved), back], sentences };
}

async function planMove(bus: Bus, vm: string, to: NodeId, directory: string | undefined): Promise<string[]> {
  const command = { kind: "move" as const, vm, to, withDisks: { directory, bypassesCache: true as const } };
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
