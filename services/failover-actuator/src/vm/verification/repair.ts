/** Handles `vm repair`, on the host whose copy is overwritten. */
import { posix } from "node:path";
import {
  issuedBy,
  type Issuer,
  QuorateError,
  quotedForShell,
  type ReceivedReason,
  type Replication,
  type VerificationResult,
} from "@quorate/contracts";
import {
  bytesOf,
  type DifferingBlock,
  isAbout,
  lackOfRoom,
  reportOfCopy,
  whyNotOverwritable,
} from "@quorate/core-vm";
import type { Bus } from "@quorate/runtime";
import { directoryOf } from "../replication/new-copy.ts";
import type { ReplicatedDisks } from "../replication/replicated-disks.ts";
import type { ComparisonRun } from "./comparison.ts";
import { overwriteBlocks } from "./overwrite.ts";
import { type PairDeps, VerifiedPair } from "./verified-pair.ts";

const CANCEL_TIMEOUT_MS = 60_000;

export type RepairDeps = PairDeps & {
  readonly replicated: Pick<ReplicatedDisks, "copies" | "drbd" | "jobs" | "results" | "settings">;
  logReason(reason: ReceivedReason): void;
};

interface Repair {
  readonly vm: string;
  readonly pair: VerifiedPair;
  readonly found: VerificationResult;
  readonly savedIn: string;
  readonly by: Issuer | undefined;
}

export async function repair(
  bus: Bus,
  deps: RepairDeps,
  record: Replication,
  { vm, isDryRun, by }: { vm: string; isDryRun: boolean; by?: Issuer | undefined },
) {
  const { replicated } = deps;
  const pair = new VerifiedPair(bus, deps, record);
  const { own, other } = pair;
  const name = quotedForShell(vm);
  const found = replicated.results.of({ replication: record.id, copy: own.id }).result;
  if (found === undefined || !isAbout(found, record.copies) || found.differingBytes === 0)
    throw new QuorateError(
      "USAGE",
      `No difference between the copies of ${vm} is known. Nothing was changed.`,
      `Compare them first: quorate vm verify ${name}`,
    );
  const seen = replicated.copies.state.copies[record.id]?.seen ?? undefined;
  const why = whyNotOverwritable(seen);
  if (why !== null)
    throw new QuorateError(
      "MACHINE_BUSY",
      `The copy of ${vm} on node ${own.node} cannot be overwritten, because ${why}. Nothing was changed.`,
      seen?.isPrimary === true
        ? `The guest may have read the blocks that would change. Stop it, and then repeat the command: quorate vm stop ${name}`
        : `See: quorate vm show ${name}`,
    );
  const time = new Date().toISOString().replaceAll(/[-:]|\.\d+/g, "");
  const savedIn = posix.join(directoryOf(own), `${vm}-overwritten-${time}`.replaceAll(/[^\w.+-]/g, "_"));
  const planned = { vm, pair, found, savedIn, by };
  await requireRoom(deps, planned, found.differingBytes);
  const answer = { replication: record.id, node: own.node, found, savedIn };
  if (isDryRun) return answer;
  // A comparison that is under way would report the blocks that are about to be repaired.
  const cancel = { replication: record.id, cancels: true };
  for (const { node } of [other, own])
    await bus.request("failover-actuator", "replication-verification", node, cancel, CANCEL_TIMEOUT_MS);
  replicated.jobs.begin({ id: record.id, isRepair: true, pair }, (run, signal) =>
    carryOut(deps, planned, run, signal),
  );
  return answer;
}

/** The blocks are compared anew before each is overwritten, and once more afterwards. */
async function carryOut(
  deps: RepairDeps,
  planned: Repair,
  run: ComparisonRun,
  signal: AbortSignal,
): Promise<VerificationResult> {
  const { replicated, logReason } = deps;
  const { vm, pair, found, savedIn, by } = planned;
  const { record, own, other } = pair;
  const facts = { vm, node: own.node, keep: other.node, savedIn };
  const message = `The blocks in which the copies of ${vm} differ are overwritten on node ${own.node} with those of node ${other.node}. Their old content is saved in ${savedIn}.`;
  logReason(issuedBy({ code: "COPY_REPAIRED", message, facts }, by));
  const overwrite = async (blocks: readonly DifferingBlock[]) => {
    await requireRoom(deps, planned, bytesOf(blocks));
    await overwriteBlocks(
      {
        id: record.id,
        drbd: replicated.drbd,
        pair,
        signal,
        directory: savedIn,
        targets: record.disks.map(({ target }) => target),
        untilReady: async () => {
          await run.untilComparable();
          return reportOfCopy(deps.vmLoop.cluster, other)?.stamp ?? "";
        },
        exclusively: (work) => replicated.copies.exclusively(record.id, work),
        mibPerS: () => replicated.settings.resyncMibPerS,
      },
      blocks,
    );
  };
  await run.compare(found.spans, overwrite);
  await run.untilConnected();
  const after = pair.resultOf(await run.compare(found.spans));
  const result = { ...after, atMs: found.atMs, comparedBytes: found.comparedBytes };
  await pair.store(run, result, false);
  return result;
}

async function requireRoom({ replicated }: RepairDeps, { pair, savedIn }: Repair, bytes: number) {
  // The holes of sparse copies count as free, or a host that is overcommitted could not repair a single block.
  const freeBytes = (await replicated.drbd.freeBytesIn(savedIn, [])) ?? 0;
  const lack = lackOfRoom(freeBytes, bytes);
  if (lack !== null)
    throw new QuorateError(
      "UNSAFE",
      `The blocks that would be overwritten cannot be saved: ${posix.dirname(savedIn)} on node ${pair.own.node} ${lack}.`,
      "Free some space there, and repeat the command.",
    );
}
