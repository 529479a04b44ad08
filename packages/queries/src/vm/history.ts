/** One VM's decisions from the journals of all hosts, for its page in the console. */
import { NodeIdSchema } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { z } from "zod";
import { isPeerState, isRemoval, isStart } from "../incidents/rows.ts";
import { queryJournal } from "../journal-source.ts";
import type { locateNode } from "../status/snapshot.ts";
import { otherNodes } from "../why/answer.ts";
import { asJournal, peerLogs } from "../why/peer-logs.ts";
import { vmsOf } from "../why/rows.ts";
import { RowSchema } from "../why/schema.ts";

const VM_ROWS_LIMIT = 500;
/** The loss of a host is recorded up to this long before or after the first decision about its VMs. */
const NEAR_MS = 60_000;

export const VmHistorySchema = z.object({
  rows: z
    .array(RowSchema)
    .describe(
      "The newest decisions about the VM, and those about hosts that were lost or started; oldest first.",
    ),
  silent: z.array(NodeIdSchema).describe("The hosts whose journal could not be read."),
});
export type VmHistory = z.infer<typeof VmHistorySchema>;

/** `limit` is the number of rows that are read from this host's journal. */
export async function fetchVmHistory(
  where: ReturnType<typeof locateNode>,
  vm: string,
  limit: number,
): Promise<VmHistory> {
  const own = await queryJournal(where, { limit, notableOnly: true });
  const logs = await peerLogs(where, otherNodes(where), { fromMs: 0, untilMs: Date.now() });
  return {
    rows: historyOf([...own.rows, ...logs.flatMap((log) => asJournal(log).rows)], vm),
    silent: logs.flatMap(({ node, problem }) => (problem === null ? [] : node)),
  };
}

function historyOf(all: readonly JournalRow[], vm: string): JournalRow[] {
  const byTime = (left: JournalRow, right: JournalRow) => left.wallMs - right.wallMs;
  const own = all
    .filter((row) => row.weight !== "detail" && vmsOf(row).includes(vm))
    .toSorted(byTime)
    .slice(-VM_ROWS_LIMIT);
  const starts = all.filter((row) => isStart(row) || row.event === "node.node_stopped");
  // Whether all hosts were down shows in their boots, and in whom they heard then.
  const times = [...own, ...starts.filter(({ code }) => code === "HOST_WENT_DOWN")].map(
    ({ wallMs }) => wallMs,
  );
  const losses = all.filter(
    (row) => isAboutLoss(row) && times.some((ms) => Math.abs(ms - row.wallMs) < NEAR_MS),
  );
  return [...own, ...starts, ...losses].toSorted(byTime);
}

function isAboutLoss(row: JournalRow): boolean {
  if (isPeerState(row)) return row.new === "failed" || row.new === "joined";
  return isRemoval(row) || row.event === "quorum.node_fenced" || row.event === "quorum.role_changed";
}
