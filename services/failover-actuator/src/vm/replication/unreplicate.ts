/** Handles `vm unreplicate`. */
import { setTimeout as delay } from "node:timers/promises";
import { type Issuer, QuorateError, quotedForShell, type VmId } from "@quorate/contracts";
import { copyOn, nextEpoch, otherCopy, withEnd } from "@quorate/core-vm";
import { withoutReplication } from "@quorate/host";
import type { VmComponents } from "../components.ts";
import { reportOfCopy } from "./describe-replications.ts";
import { changeReplication, commitWithDefinition, subjectOf } from "./subject.ts";

const DROP_TIMEOUT_MS = 30_000;
const POLL_MS = 100;

/**
 * The definition names the kept copy's files only once that copy is the only one. Until then the VM could still fail
 * over, and those files would be out of date.
 */
export async function unreplicate(
  components: VmComponents,
  { vm, isDryRun, by }: { vm: VmId; isDryRun: boolean; by?: Issuer | undefined },
) {
  const subject = await subjectOf(components, vm);
  const { node, known, replication: before } = subject;
  if (before === undefined)
    return { node, paths: known.parsed.disks.map(({ source }) => source), dropped: null, isRepeated: true };
  const kept = copyOn(before, node);
  if (kept === undefined || reportOfCopy(components, kept)?.isUsable !== true)
    throw new QuorateError(
      "UNSAFE",
      `${vm} would stay on node ${node}, where it ran last, but that host has no copy that is known to be current. Nothing was changed.`,
      `Wait until it has, or let the VM run on its other host first. See: quorate vm show ${quotedForShell(vm)}`,
    );
  const { state, isPrimary } = reportOfCopy(components, kept) ?? {};
  if (state === "switching" && isPrimary === true)
    throw new QuorateError(
      "MACHINE_BUSY",
      `${vm} is being switched to its replicated disks. Nothing was changed.`,
      `Try again in a moment. If it lasts, see: quorate vm show ${quotedForShell(vm)}`,
    );
  const other = otherCopy(before, kept);
  const dropped =
    other === undefined ? null : { node: other.node, paths: other.paths, isDeleted: other.hasOwnFiles };
  const answer = { node, paths: kept.paths, dropped, isRepeated: false };
  if (isDryRun) return answer;
  const now = () => components.records.replications.get(before.id) ?? before;
  const isSingle = () => {
    const { copies, replacement } = now();
    const own = copies.find(({ id }) => id === kept.id);
    return own?.stage === "source" || (own !== undefined && copies.length === 1 && replacement === undefined);
  };
  if (!isSingle()) {
    const replacement = { keep: kept.id, copy: null };
    await changeReplication(components, vm, nextEpoch(before, { end: "ending", replacement }));
  }
  await waitUntil(isSingle);
  await commitWithDefinition(components, subject, by, () => {
    if (!isSingle())
      throw new QuorateError(
        "MACHINE_BUSY",
        `Node ${node} has not given up the second copy of ${vm} yet.`,
        `Repeat the command, or keep the VM replicated: quorate vm replicate ${quotedForShell(vm)}`,
      );
    const replication = withEnd({ ...now(), copies: now().copies.filter(({ id }) => id === kept.id) });
    return { replication, xml: withoutReplication(known.xml, replication, kept.paths) };
  });
  // The files stay locked until their host has removed the copy, and a start may follow at once.
  if (!subject.isRunning) await waitUntil(() => reportOfCopy(components, kept) === undefined);
  return answer;
}

/** It waits for what another host commits or reports, and gives up after the timeout. */
async function waitUntil(isDone: () => boolean): Promise<void> {
  const endMs = performance.now() + DROP_TIMEOUT_MS;
  while (!isDone() && performance.now() < endMs) await delay(POLL_MS);
}
