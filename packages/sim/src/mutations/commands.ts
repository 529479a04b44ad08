import { defaultSeed, edit, guards, seedsOf } from "./mutation.ts";

const LEADING = "packages/core-config/src/records/leading.ts";
const STEP = "packages/core-config/src/records/step.ts";
const DESIRED = "packages/core-vm/src/desired.ts";
const RECORD_BLOCKERS = "packages/core-vm/src/master/start-blockers/records.ts";
const RECORDS = "packages/core-vm/src/records";

const DEAD_OWNER = [seedsOf("commands-dead-owner", 5)];
const SUCCESSOR = [seedsOf("commands-successor", 5)];

/** The guards of the cluster's records, and of the commands that they carry (ADR 51). */
export const COMMAND_GUARDS = guards({
  "records-commit-by-quorum": {
    rule: "A write to the records is committed only when a quorum has it on disk.",
    edits: edit(LEADING, "cluster.isSettled && stored >= cluster.quorumVotes", "cluster.isSettled"),
    attempts: [seedsOf("records-stored-alone", 10)],
  },
  "records-read-by-quorum": {
    rule: "A new master reads the records of hosts until the unread hosts cannot form a quorum.",
    edits: edit(
      LEADING,
      "status?.isComplete !== true) >= cluster.quorumVotes",
      "status?.isComplete !== true) < 0",
    ),
    attempts: [seedsOf("records-missed", 10)],
  },
  "records-lost-file-is-unread": {
    rule: "A host that has lost its records does not count as read.",
    edits: edit(LEADING, "status?.isComplete !== true)", "status === null)"),
    attempts: [seedsOf("records-lost-file", 10)],
  },
  "records-newest-is-fetched": {
    rule: "A new master fetches the newest records that it has heard of.",
    edits: edit(LEADING, "newest !== undefined && compareRecordsRefs(newest.ref, own) > 0", "false"),
    attempts: [seedsOf("records-missed", 10)],
  },
  "records-own-term-only": {
    rule: "A host acknowledges records only to the master of its own term.",
    edits: edit(
      STEP,
      "if (state.cluster?.term !== term) return null;",
      "if (state.cluster === null) return null;",
    ),
    attempts: [seedsOf("records-stale-master", 10)],
  },
  "records-barrier": {
    rule: "A write that needs the witness's vote is committed through a config revision.",
    edits: edit(STEP, 'input.term === leading.term ? "done" : "none"', '"done"'),
    attempts: [seedsOf("records-failed-barrier", 10)],
  },
  "records-compare-and-swap": {
    rule: "A write fails if its entry has changed since it was read.",
    edits: edit(LEADING, "?.version ?? 0) !== expected", "?.version ?? 0) < expected"),
    attempts: [seedsOf("commands-race", 5)],
  },
  "records-read-before-new-votes": {
    rule: "A master changes no nodes or votes before it has read the records.",
    edits: edit(
      "packages/core-config/src/change-rules.ts",
      "if (unread === null) return false;",
      "return false;",
    ),
    attempts: [seedsOf("commands-new-votes", 10)],
  },
  "master-reads-records-first": {
    rule: "A master starts no VM before it has read the records in its term.",
    edits: edit(RECORD_BLOCKERS, "state.cluster.desired.term >= masterState.term", "true"),
    attempts: DEAD_OWNER,
    settled: "No seed is known to reach it. `core-vm/test/desired.test.ts` fails without the guard.",
  },
  "unread-records-are-not-none": {
    rule: "A master that cannot read the records does not assume that there are none.",
    edits: edit(
      `${RECORDS}/cache.ts`,
      "return leader === node ?",
      `if (hasFailed && leader === node) this.#loop.toMaster({ kind: "desired", changed: [], isComplete: false, term });
      return leader === node ?`,
    ),
    attempts: DEAD_OWNER,
  },
  "members-may-have-records": {
    rule: "A master without records waits for the members that may have them.",
    edits: [
      ...edit(LEADING, "(!hasFailed || hasRefused)", "!hasFailed"),
      ...edit(`${RECORDS}/cache.ts`, "answer.isUnsure === true", "false"),
    ],
    attempts: [defaultSeed(780_308)],
    settled: "No seed is known to reach it. `core-vm/test/reconcile.test.ts` fails without the guard.",
    note: "The failover-actuator also waits, so both checks are removed.",
  },
  "commands-hold-without-the-owner": {
    rule: "The master applies the commands that the owner's record lacks.",
    edits: edit(DESIRED, "if (!lacksCommands(record, desired)) return stored;", "return stored;"),
    attempts: DEAD_OWNER,
  },
  "confirmation-needs-the-commands": {
    rule: "An entry follows the owner's record only if that has all commands.",
    edits: edit(DESIRED, "lacksCommands(record, before) || ", ""),
    attempts: DEAD_OWNER,
  },
  "successor-waits": {
    rule: "A VM with the disk of a forgotten one starts only when that is fenced or gone.",
    edits: edit(RECORD_BLOCKERS, "if (node === undefined) continue;", "continue;"),
    attempts: SUCCESSOR,
  },
  "replaced-vm-is-destroyed": {
    rule: "A forgotten VM whose disk another has is destroyed, and not resumed for a shutdown.",
    edits: edit(RECORD_BLOCKERS, "if (entry !== undefined) dropOwner(context, entry);", ""),
    attempts: SUCCESSOR,
  },
  "replaced-vm-is-remembered": {
    rule: "An entry names the VM that it replaces for as long as that may run.",
    edits: edit(`${RECORDS}/upkeep.ts`, "return isForgotten && (", "return false && ("),
    attempts: SUCCESSOR,
  },
  "changed-entry-is-applied": {
    rule: "A host looks at a VM again when its entry has changed.",
    edits: edit(`${RECORDS}/changed-vms.ts`, ", ...this.#takeDesired()]", "]"),
    breaks: "liveness",
    attempts: [seedsOf("commands-race", 5)],
  },
});
