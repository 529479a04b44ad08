/** Sorts the problems by cause, so that one fault reads as one problem, however many services report it. */
import type { ReceivedReason } from "@quorate/contracts";
import type { DocumentedCode } from "./remedies.ts";

export interface ProblemGroup {
  /** Problems with the same code and the same remedy, such as several hosts that are away. */
  readonly causes: ReceivedReason[];
  /** Problems that are expected while those last. */
  readonly related: ReceivedReason[];
}

type Rule = (cause: ReceivedReason, other: ReceivedReason) => boolean;

function anyOf(...codes: DocumentedCode[]): Rule {
  return (_cause, other) => codes.some((code) => code === other.code);
}

/** The master's own status lists both the fault and MASTER_UNABLE, which names the fault's code. */
const disablesMaster: Rule = (cause, other) =>
  other.code === "MASTER_UNABLE" && other.facts?.["why"] === cause.code;

/** Whether `other` is one host's own report of the lost storage that `cause` describes for all hosts. */
export const isSameStorageFault: Rule = (cause, other) =>
  cause.code === "storage_gone" &&
  other.code === "STORAGE_GONE" &&
  other.facts?.["subject"] === `storage:${cause.facts?.["storage"]}`;

const SILENT_SERVICE_EFFECTS: Partial<Record<string, DocumentedCode[]>> = {
  "failover-actuator": ["NO_ACTUATOR", "machines_unknown"],
  "quorum-evaluator": ["EVALUATOR_SILENT"],
};

const RULES: ReadonlyMap<string, Rule> = new Map<DocumentedCode, Rule>([
  [
    "suspended",
    anyOf(
      "peer_away",
      "witness_away",
      "machine_waits",
      "replication_degraded",
      "storage_gone",
      "STORAGE_GONE",
      "SILENT",
      "STARTING",
      "NOT_COMMITTED",
    ),
  ],
  ["no_master", anyOf("machine_waits", "NOT_COMMITTED")],
  [
    "peer_away",
    (cause, other) =>
      anyOf("machine_waits", "replication_degraded")(cause, other) &&
      other.facts?.["node"] === cause.facts?.["node"],
  ],
  [
    "storage_gone",
    (cause, other) =>
      isSameStorageFault(cause, other) ||
      (other.code === "machine_waits" && other.facts?.["why"] === "VM_STORAGE_GONE"),
  ],
  [
    "service_silent",
    (cause, other) =>
      anyOf(...(SILENT_SERVICE_EFFECTS[String(cause.facts?.["service"])] ?? []))(cause, other),
  ],
  ["DISK_FULL", anyOf("journal_not_written", "DISK_REFUSED")],
  ["DISK_REFUSED", anyOf("journal_not_written")],
  ["CONFIG_OLD", anyOf("REGISTER_BEHIND")],
]);

function explains(cause: ReceivedReason, other: ReceivedReason): boolean {
  return disablesMaster(cause, other) || RULES.get(cause.code)?.(cause, other) === true;
}

/** Every problem is in exactly one group. The groups keep the order of their first causes. */
export function groupByCause(problems: readonly ReceivedReason[]): ProblemGroup[] {
  // Only a few codes explain others, while thousands of VMs may wait.
  const candidates = problems.filter(
    ({ code }) => code !== "machine_waits" && code !== "replication_degraded",
  );
  const rootOf = (problem: ReceivedReason): ReceivedReason => {
    const cause = candidates.find((each) => each !== problem && explains(each, problem));
    return cause === undefined ? problem : rootOf(cause);
  };
  const keyOf = ({ code, facts }: ReceivedReason) => JSON.stringify([code, facts?.["remedy"]]);
  const roots = problems.map(rootOf);
  const groups = new Map<string, ProblemGroup>();
  for (const [index, problem] of problems.entries()) {
    if (roots[index] === problem && !groups.has(keyOf(problem)))
      groups.set(keyOf(problem), { causes: [], related: [] });
  }
  for (const [index, problem] of problems.entries()) {
    const root = roots[index] ?? problem;
    groups.get(keyOf(root))?.[root === problem ? "causes" : "related"].push(problem);
  }
  return [...groups.values()];
}
