/** Restarts a VM that cannot be switched to its replicated disks while it runs. */
import { nullIfExpected, QuorateError, quotedForShell } from "@quorate/contracts";
import { ASK_LIMIT_MS, fetchVmKnowledge, stateText, stopNotes, type VmLine, vmLines } from "@quorate/queries";
import { issuer, retryTransient } from "@quorate/runtime";
import { ForcedStops } from "../vm/forced-stops.ts";
import type { CopyLog } from "./copy-log.ts";
import { type Dialogue, lineIn } from "./dialogue.ts";

const RESTART_LIMIT_MS = 600_000;
const POLL_MS = 250;

/** Returns when the VM runs on its replicated disks, or has been stopped by someone else. Throws QuorateError. */
export async function restartVm(dialogue: Dialogue, vm: string, log: CopyLog): Promise<void> {
  const { bus, nodeId } = dialogue;
  const name = quotedForShell(vm);
  let term = await retryTransient(() => orderRestart(dialogue, vm), ["NOT_MASTER", "MACHINE_BUSY"]);
  dialogue.print([`${vm}: restarting`]);
  let waits: string | null = null;
  let forced: ForcedStops | undefined;
  for (const endMs = dialogue.nowMs() + RESTART_LIMIT_MS; dialogue.nowMs() < endMs;) {
    await dialogue.sleep(POLL_MS);
    const known = await fetchVmKnowledge(bus, nodeId, { vms: [vm] }).catch(nullIfExpected);
    if (known === null) continue;
    const line = lineIn(vmLines(known.own, known.master), vm);
    if (line === undefined) continue;
    forced ??= new ForcedStops(known);
    const news = forced.news(known, vm).trimEnd();
    if (news !== "") dialogue.print([news]);
    dialogue.print(log.lines(line, dialogue.nowMs()));
    if (hasBegun(line) && (line.state === "running" || line.wanted !== "running")) {
      const where = line.node === null ? "" : ` on node ${line.node}`;
      return dialogue.print([`${vm}: ${stateText(line.state)}${where}`]);
    }
    const refused = known.master?.refusedMoves?.find((each) => each.vm === vm);
    if (refused !== undefined)
      throw new QuorateError(
        "MACHINE_BUSY",
        `${vm} was not restarted: ${refused.why}. Replication begins at its next start.`,
        `See \`quorate vm show ${name}\`. To try again: quorate vm replicate ${name} --restart`,
      );
    const why = line.blocked ?? stopNotes(line, line.stopping).map((note) => `${vm}: ${note}`)[0] ?? null;
    if (why !== null && why !== waits) dialogue.print([why]);
    waits = why;
    // An order that has not begun is known only to the master that accepted it.
    if (line.replication?.copies.some(({ state }) => state === "awaiting-restart"))
      term = (await orderRestart(dialogue, vm, term).catch(nullIfExpected)) ?? term;
  }
  throw new QuorateError(
    "REQUEST_TIMEOUT",
    `${vm} does not run on its replicated disks after ${RESTART_LIMIT_MS / 60_000} minutes.${waits === null ? "" : ` ${waits}`}`,
    `See: quorate why vm:${name}`,
  );
}

/** No copy gets beyond its set-up while an instance uses the disks directly. */
function hasBegun({ replication }: VmLine): boolean {
  return replication?.copies.some(({ state }) => state === "current") === true;
}

/** Returns the term of the master that has the order. The master of `orderedTerm` is not asked again. */
async function orderRestart({ bus, nodeId }: Dialogue, vm: string, orderedTerm?: number): Promise<number> {
  const { quorum } = await bus.request("quorum-evaluator", "status", nodeId, {}, ASK_LIMIT_MS);
  if (quorum.term === orderedTerm) return orderedTerm;
  const again = `quorate vm replicate ${quotedForShell(vm)} --restart`;
  const notRestarted = (why: string) =>
    `${vm} was not restarted: ${why}. Replication begins at its next start.`;
  const master = quorum.leader;
  if (master === null)
    throw new QuorateError(
      "NOT_MASTER",
      notRestarted("there is no master at present"),
      `See \`quorate status\`. To try again: ${again}`,
    );
  // The master would keep the order, and restart the VM whenever the cluster is armed again.
  if (Date.parse(quorum.disarmedUntil ?? "") > Date.now())
    throw new QuorateError(
      "UNSAFE",
      notRestarted("the cluster is disarmed"),
      `Run \`quorate arm\`, and then: ${again}`,
    );
  await bus.request("failover-actuator", "machine-restart", master, { vm, by: issuer() }, ASK_LIMIT_MS);
  return quorum.term;
}
