/** A host's part in remembering why a VM was moved. The mark is in the VM's record, so it outlasts every master. */
import type { VmOrder, VmRecord } from "@quorate/contracts";
import { waitsUntil } from "@quorate/core-step";
import { samePlacement } from "../placement.ts";
import type { VmFacts } from "./facts.ts";
import type { VmContext } from "./state.ts";

const MARK_AGES_US = 86_400_000_000;

/** The mark is kept until the release, because a new master's first assignment has no orders. */
export function noteMark(facts: VmFacts, order: VmOrder): void {
  if (order.kind === "migrate") facts.mark = order.mark ?? facts.mark;
  else if (order.kind === "stop") facts.mark = order.mark;
  else if (facts.movedTo === null) facts.mark = undefined;
}

/** Returns what the released record says about the move. */
export function releasedMark({ mark }: VmFacts): Pick<VmRecord, "moved"> {
  return mark === undefined ? {} : { moved: mark };
}

/** The hosts share no clock, so the owner measures the day for which a move restrains the next one. */
export function ageMark(context: VmContext, facts: VmFacts): void {
  const { record, instance } = facts;
  if (record?.moved === undefined || record.moved.isOld === true || record.released !== null) return;
  if (instance?.state !== "running" || !samePlacement(instance.placement, record.placement)) return;
  if (waitsUntil(context, instance.sinceUs + MARK_AGES_US)) return;
  const { failbacks: _expired, ...moved } = record.moved;
  facts.record = { ...record, moved: { ...moved, isOld: true }, revision: record.revision + 1 };
}
