/**
 * For each reason code, these tables hold the protocol rule that was applied and what would have led to another
 * decision. `quorate why` prints them, and docs/reference/decisions.md is generated from them. `ReasonCode` is derived
 * from them, so the compiler rejects a code that is not registered. A test rejects one that is not used.
 */
import { CONFIG_DECISIONS } from "./config.ts";
import { FAILOVER_DECISIONS } from "./failover.ts";
import { VM_DECISIONS } from "./vm.ts";
import { MARK_DECISIONS } from "./marks.ts";
import { MEMBERSHIP_DECISIONS } from "./membership.ts";
import { JOURNAL_DECISIONS, SHARED_DECISIONS, SUPERVISOR_DECISIONS } from "./node.ts";
import { QUORUM_DECISIONS } from "./quorum.ts";
import { GUEST_DECISIONS } from "./guests.ts";
import { DISK_MOVE_DECISIONS } from "./disk-moves.ts";
import { LIBVIRT_TOOL_DECISIONS } from "./libvirt-tools.ts";
import { REPLICATION_DECISIONS } from "./replication.ts";
import { STATUS_FINDINGS } from "./status.ts";
import type { ErrorCode } from "../errors/errors.ts";
import type { DecisionRule, DecisionTable, DecisionWeight } from "./table.ts";

export { SHARED_DECISIONS, STATUS_FINDINGS };
export type { DecisionRule, DecisionTable, DecisionWeight };

/** These codes appear only in replies and reports. They are never recorded as a decision, so they have no rule. */
export const REPLY_CODES = ["ALREADY_MASTER", "VM_SHUT_DOWN", "WITNESS"] as const;

/** Every reason code of this version, including error codes. Nodes of other versions may send others. */
export type ReasonCode =
  | ErrorCode
  | (typeof REPLY_CODES)[number]
  | keyof typeof MEMBERSHIP_DECISIONS
  | keyof typeof QUORUM_DECISIONS
  | keyof typeof FAILOVER_DECISIONS
  | keyof typeof VM_DECISIONS
  | keyof typeof MARK_DECISIONS
  | keyof typeof REPLICATION_DECISIONS
  | keyof typeof GUEST_DECISIONS
  | keyof typeof LIBVIRT_TOOL_DECISIONS
  | keyof typeof DISK_MOVE_DECISIONS
  | keyof typeof CONFIG_DECISIONS
  | keyof typeof SUPERVISOR_DECISIONS
  | keyof typeof JOURNAL_DECISIONS
  | keyof typeof SHARED_DECISIONS
  | keyof typeof STATUS_FINDINGS;

/** Indexed by service, then by reason code. */
export const DECISION_RULES: Readonly<Record<string, DecisionTable>> = {
  membership: MEMBERSHIP_DECISIONS,
  "quorum-evaluator": QUORUM_DECISIONS,
  "failover-actuator": {
    ...FAILOVER_DECISIONS,
    ...VM_DECISIONS,
    ...MARK_DECISIONS,
    ...GUEST_DECISIONS,
    ...LIBVIRT_TOOL_DECISIONS,
    ...DISK_MOVE_DECISIONS,
    ...REPLICATION_DECISIONS,
  },
  "config-distributor": CONFIG_DECISIONS,
  supervisor: SUPERVISOR_DECISIONS,
  journal: JOURNAL_DECISIONS,
};

/** Returns the rule behind a code, or null if this version does not know the code. */
export function decisionRule(service: string, code: string): DecisionRule | null {
  const shared: DecisionTable = SHARED_DECISIONS;
  const table = Object.hasOwn(DECISION_RULES, service) ? DECISION_RULES[service] : undefined;
  if (table !== undefined && Object.hasOwn(table, code)) return table[code] ?? null;
  return Object.hasOwn(shared, code) ? (shared[code] ?? null) : null;
}

/** These events are important whatever their reason, because they change which node is master or may serve. */
const IMPORTANT_EVENTS: readonly string[] = [
  "quorum.role_changed",
  "quorum.master_changed",
  "quorum.quorum_changed",
  "quorum.handover_started",
  "quorum.handover_finished",
  "quorum.node_removed",
  "quorum.node_fenced",
  "quorum.amnesia_found",
  "quorum.kernel_paused",
  "failover.foreign_claim_seen",
  "failover.repaired",
  "failover.service_failed",
  "failover.ability_changed",
  "node.node_started",
  "node.node_stopped",
  "node.process_restarted",
];

const NOTABLE_EVENTS: readonly string[] = [
  "node.process_renewed",
  "membership.peer_state_changed",
  "membership.link_state_changed",
  "quorum.node_admitted",
  "failover.gate_opened",
  "failover.gate_shut",
  "failover.problem_found",
  "failover.problem_gone",
  "config.config_committed",
];

const ORDER: readonly DecisionWeight[] = ["detail", "notable", "important"];

/** Returns how much a decision matters: the higher of its code's weight and its event's weight. */
export function decisionWeight(service: string, code: string, event: string | null): DecisionWeight {
  const ofCode = decisionRule(service, code)?.weight ?? "notable";
  const ofEvent =
    event === null
      ? "detail"
      : IMPORTANT_EVENTS.includes(event)
        ? "important"
        : NOTABLE_EVENTS.includes(event)
          ? "notable"
          : "detail";
  return ORDER.indexOf(ofEvent) > ORDER.indexOf(ofCode) ? ofEvent : ofCode;
}
