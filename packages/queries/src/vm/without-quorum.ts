/** What becomes of a VM when its host loses the quorum (ADR 114). */
import { bindingOf, isLeftUnprotected, type NodeId, type VmRecord, type VmRules } from "@quorate/contracts";
import type { VmLine } from "./schema.ts";

/** Returns the hosts that their watchdog would reset, because a VM there relies on it. */
export function watchedHosts(newest: Iterable<{ node: NodeId; record: VmRecord }>): Set<NodeId> {
  return new Set(
    [...newest].flatMap(({ node, record: { released, watchdogUs, gated, started } }) =>
      released === null && watchdogUs !== undefined && (!gated || started?.gated === false) ? node : [],
    ),
  );
}

/** A VM that is stopped or left unprotected is described as it will be once it has a mark of Quorate's own. */
export function runsWithoutQuorumOf(
  record: VmRecord,
  rules: readonly VmRules[] | undefined,
): Pick<VmLine, "runsWithoutQuorum"> {
  const { released, unprotected, fencedByStorage, watchdogUs } = record;
  const hasOwn = released === null && !isLeftUnprotected(record);
  const next = fencedByStorage === true || watchdogUs !== undefined ? null : bindingOf(record, rules);
  const cause = hasOwn ? (unprotected?.stage === "open" ? unprotected.cause : null) : next;
  return cause == null ? {} : { runsWithoutQuorum: cause };
}

/** Returns the column WITHOUT QUORUM. */
export function withoutQuorum({ unprotected, runsWithoutQuorum, resetsWithHost }: VmLine): string {
  if (resetsWithHost === true) return "host resets";
  return unprotected || runsWithoutQuorum !== undefined ? "runs on" : "pauses";
}
