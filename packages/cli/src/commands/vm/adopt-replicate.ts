/** The second half of `vm adopt --replicate`. */
import { type NodeId, QuorateError, quotedForShell } from "@quorate/contracts";
import type { AdoptionStep } from "@quorate/core-vm";
import type { Dialogue } from "../replication/dialogue.ts";
import { followCopies } from "../replication/follow.ts";
import { type Begun, beginReplication, interruptionNotice, resultText } from "../replication/replicate.ts";
import type { LeftVm } from "./adopt-outcome.ts";
import { asFailure } from "./outcomes.ts";

/** One VM's failure does not stop the others. */
export async function replicateAdopted(
  dialogue: Dialogue,
  steps: readonly AdoptionStep[],
  to: NodeId | undefined,
): Promise<{ replicated: { vm: string; node: NodeId; to: NodeId }[]; left: LeftVm[] }> {
  const left: LeftVm[] = [];
  const leave = (vm: string, error: QuorateError) => {
    const again = `quorate vm replicate ${quotedForShell(vm)}${to === undefined ? "" : ` --to ${to}`}`;
    // The error's hint may end in a command, so nothing follows it on its line.
    const [why, hint] = [error.message, `${error.hint}\nTo try again: ${again}`];
    left.push({ vm, why, hint, managed: true });
    dialogue.print([why, `  what to do: ${hint}`]);
  };
  const beforeWaiting = interruptionNotice(dialogue);
  const begun: Begun[] = [];
  for (const { vm, replication } of steps) {
    if (replication?.kind === "stay")
      left.push({ vm, why: replication.why, hint: replication.hint, managed: true });
    if (replication?.kind !== "replicate") continue;
    const wanted = { vm, to, directory: undefined };
    const result = await beginReplication(dialogue, wanted, "refuse", beforeWaiting).catch(asFailure);
    if (result instanceof QuorateError) leave(vm, result);
    else begun.push(result);
  }
  const replicated = [];
  for (const each of begun) {
    const failure = await followCopies(dialogue, [each]).catch(asFailure);
    if (failure !== undefined) leave(each.vm, failure);
    else {
      replicated.push({ vm: each.vm, node: each.plan.from, to: each.plan.to });
      dialogue.print([resultText(each, true)]);
    }
  }
  return { replicated, left };
}
