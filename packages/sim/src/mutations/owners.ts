import { edit, guards, seedsOf } from "./mutation.ts";

const DESIRED = "packages/core-vm/src/desired.ts";
const RECORD_BLOCKERS = "packages/core-vm/src/master/start-blockers/records.ts";
const OWNER = "packages/core-vm/src/records/owner.ts";

const CASES = [seedsOf("record-cases", 22)];

/** The guards on a command's way into a host's record: applied by that host, or sent with an order (ADR 51). */
export const OWNER_GUARDS = guards({
  "unstarted-release-awaits-the-gate": {
    rule: "A placement that was never started is released only when the gate that was opened for it is closed.",
    edits: edit("packages/core-vm/src/agent/retire.ts", 'if (facts.storage === "in-use") return false;', ""),
    attempts: [seedsOf("machines-queued-start", 10)],
  },
  "command-applied-once": {
    rule: "A host does not write a record that has all commands.",
    edits: edit(DESIRED, "if (!isBehind && !lacksCommands(stored.record, desired)) return null;", ""),
    attempts: CASES,
  },
  "done-commands-are-remembered": {
    rule: "A record gets every command that it lacks, including those that another host has confirmed.",
    edits: edit(DESIRED, "{ ...setEarlierBy, ...setBy }", "setBy"),
    attempts: CASES,
  },
  "done-commands-spare-older-records": {
    rule: "A confirmed command is not applied again to a record that an earlier version wrote.",
    edits: edit(DESIRED, "applied === undefined ? setBy : ", ""),
    attempts: CASES,
  },
  "holder-writes-the-record": {
    rule: "Only the host with the newest record applies a command to it.",
    edits: edit(
      DESIRED,
      "current.node === writer.node && stored?.node === writer.node",
      "stored !== undefined",
    ),
    attempts: CASES,
  },
  "record-of-this-placement": {
    rule: "A host does not apply a command to a record of an earlier placement.",
    edits: edit(DESIRED, "if (isSamePlacement) return", "return"),
    attempts: CASES,
  },
  "forgotten-vm-ends-first": {
    rule: "A new VM gets the record of a forgotten one only when that is released.",
    edits: edit(DESIRED, "if (isNewVm && base.released === null) return null;", ""),
    attempts: CASES,
  },
  "takeover-needs-the-end": {
    rule: "A host takes a record over only if its VM cannot run any more.",
    edits: edit(DESIRED, "!isOver || !takesOver", "!takesOver"),
    attempts: CASES,
  },
  "takeover-by-the-named-host": {
    rule: "Only the host that the entry names takes a record over.",
    edits: edit(DESIRED, "isIdle : current.node === writer.node", "isIdle : true"),
    attempts: CASES,
  },
  "orphan-goes-to-the-master": {
    rule: "Only the master takes over the record of a removed host.",
    edits: edit(DESIRED, "writer.isMaster && isIdle", "isIdle"),
    attempts: CASES,
  },
  "orphan-is-gated": {
    rule: "The master takes over the record of a removed host only if the VM is released or gated.",
    edits: edit(DESIRED, "base.released === null && isFencedByLease(base)", "base.released === null"),
    attempts: CASES,
  },
  "orphan-is-idle": {
    rule: "The master takes over the record of a removed host only if the VM is forgotten, or is stopped and on shared storage.",
    edits: edit(DESIRED, "writer.isMaster && isIdle", "writer.isMaster"),
    attempts: CASES,
  },
  "inspection-before-commands": {
    rule: "A host applies no command before it has inspected its instances.",
    edits: edit(OWNER, "this.#loop.host.instancesSeenAtUs !== null", "true"),
    attempts: CASES,
  },
  "confirmed-entry-waits-for-reports": {
    rule: "A record is restored from a confirmed entry only when all hosts have reported.",
    edits: edit(OWNER, "desired.isConfirmed && stored?.node !== node && !this.#haveAllReported", "false"),
    attempts: CASES,
  },
  "new-role-reviews-all-entries": {
    rule: "A host looks at all entries again when the nodes, its role or the set of reports changes.",
    edits: edit(OWNER, "role !== this.#role", "false"),
    attempts: CASES,
  },
  "entry-unchanged-since-the-fetch": {
    rule: "An entry that was replaced while its definition was fetched is not applied.",
    edits: edit(OWNER, "desired.record.vm) !== desired", "desired.record.vm) === undefined"),
    attempts: CASES,
  },
  "definition-unchanged-since-the-fetch": {
    rule: "An entry is not applied if the host's own definition has changed during the fetch.",
    edits: edit(OWNER, "this.#ownRecord(desired)?.definition !== ownDefinition", "false"),
    attempts: CASES,
  },
  "refused-command-is-repeated": {
    rule: "A command counts as applied only if the host's record has it.",
    edits: edit(OWNER, "this.#ownRecord(desired)?.applied === desired.serial", "true"),
    attempts: CASES,
  },
  "nothing-from-a-forgotten-vm": {
    rule: "A new VM takes no snapshot from the forgotten VM of its name.",
    edits: edit(OWNER, " || isOfPredecessor(own, desired)", ""),
    attempts: CASES,
  },
  "order-counts-its-commands": {
    rule: "An order says how many commands its record has, so that it does not outrank a later one.",
    edits: edit(
      RECORD_BLOCKERS,
      "return { ...record, applied: lacksCommands(record, entry) ? lastDone : entry.serial };",
      "return record;",
    ),
    attempts: CASES,
  },
  "order-counts-no-command-yet": {
    rule: "An order says how many commands its record has even if the VM has no entry.",
    edits: edit(RECORD_BLOCKERS, "desired.term > 0 ?", "false ?"),
    attempts: CASES,
  },
  "order-retains-older-changes": {
    rule: "An older version's record that outranks the entry counts as having its commands.",
    edits: edit(RECORD_BLOCKERS, "lacksCommands(record, entry) ? lastDone : entry.serial", "0"),
    attempts: CASES,
  },
  "order-claims-no-missing-command": {
    rule: "An order does not count a command that its record lacks.",
    edits: edit(RECORD_BLOCKERS, "lacksCommands(record, entry) ? lastDone : entry.serial", "entry.serial"),
    attempts: CASES,
  },
});
