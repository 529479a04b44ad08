import type { VmId } from "@quorate/contracts";
import type { RelocatorState } from "./relocator-state.ts";
import { caredFor, supposedTurn } from "./survey.ts";

/** The VMs that should run and do not: they wait for a host, or are crashed or paused on theirs. Only the master knows. */
export function vmsNotRunning(state: RelocatorState, nowUs: number): VmId[] {
  const { reign, judgement, blocked } = state;
  if (reign === null || judgement === null) return Object.keys(blocked);
  const turn = supposedTurn({ ...state, reign, judgement }, nowUs);
  const idle = caredFor(turn).flatMap(({ entry: { vm, owner }, newest }) => {
    const copy = owner === null ? undefined : turn.known.at.get(owner)?.copies.get(vm);
    const runs = copy?.state === "running" || copy?.state === "migrating";
    return newest.record.wanted === "running" && !runs ? vm : [];
  });
  return [...new Set([...Object.keys(blocked), ...idle])];
}
