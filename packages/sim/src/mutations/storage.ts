import { edit, guards, seedsOf } from "./mutation.ts";

const AGENT = "packages/core-vm/src/agent";
const INSTANCES = `${AGENT}/instances.ts`;
const RETIRE = `${AGENT}/retire.ts`;
const SUSPEND = `${AGENT}/suspend.ts`;
const REPORT = `${AGENT}/report.ts`;
const HOST_FENCE = `${AGENT}/storage-fence.ts`;
const MASTER_FENCE = "packages/core-vm/src/master/storage-fence.ts";

/** The guards for storage whose queued writes outlive the process (NFS), and for storage that fences (SAN). */
export const STORAGE_GUARDS = guards({
  "reset-after-the-end": {
    rule: "The writes that the kernel has queued for an instance are discarded after its end.",
    edits: [
      ...edit(
        `${AGENT}/apply.ts`,
        'if (step.ended && facts.storage === "clean")',
        'if (facts.storage === "clean")',
      ),
      ...edit(RETIRE, "facts.instance === null || facts.destroyed;", "false;"),
    ],
    attempts: [seedsOf("nfs-return", 10)],
  },
  "leftovers-before-the-release": {
    rule: "A host that finds an instance gone releases its placement only behind a closed gate, after a reset.",
    edits: [
      ...edit(RETIRE, 'if (facts.storage === "in-use") return false;', ""),
      ...edit(RETIRE, "record.started != null && facts.hasLeftovers &&", "false &&"),
      ...edit(INSTANCES, "hasNone && facts.wasFoundOpen &&", "false &&"),
      ...edit(REPORT, "return facts.wasFoundOpen ?", "return false ?"),
    ],
    attempts: [seedsOf("nfs-crash", 400)],
    note: "The same rule for a gate that was found open without a record is removed with it.",
  },
  "gate-before-the-target-mounts": {
    rule: "The target of a live migration is prepared behind an open storage gate.",
    edits: [
      ...edit(
        `${AGENT}/gates.ts`,
        "if (mayReadStorage(facts, order))",
        "if (instance !== null && !state.operations[`instance:${vm}`] && mayReadStorage(facts, order))",
      ),
      ...edit(INSTANCES, "if (!facts.open.storage || !isJoined", "if (!isJoined"),
    ],
    breaks: "liveness",
    attempts: [seedsOf("nfs-return", 5)],
  },
  "source-waits-for-the-mount": {
    rule: "The source of a live migration sends only after the target has been prepared.",
    edits: edit(REPORT, "(facts.open.storage && !hasStep(state, facts))", "facts.open.storage"),
    breaks: "liveness",
    attempts: [seedsOf("nfs-return", 5)],
  },
  "blocked-migration-is-no-obstacle": {
    rule: "A host whose migration waits for the closed gate is readmitted, and its VM keeps its memory.",
    edits: edit(
      REPORT,
      "return isBlockedByGate(",
      'return facts.instance?.state !== "migrating" && isBlockedByGate(',
    ),
    breaks: "liveness",
    attempts: [seedsOf("nfs-blocked-migration", 20)],
  },
  "blocked-migration-gets-its-gate": {
    rule: "The gate of a confirmed VM opens again even while its migration hangs.",
    edits: edit(INSTANCES, 'state === "migrating" || instance?.held', "instance?.held"),
    breaks: "liveness",
    attempts: [seedsOf("nfs-blocked-migration", 20)],
  },
  "blocked-instance-is-killed": {
    rule: "An instance that has lost its placement is destroyed even while its migration hangs.",
    edits: edit(RETIRE, "return killIfBlocked(context, facts, reasonToDestroy(facts, why));", "return;"),
    breaks: "liveness",
    attempts: [seedsOf("nfs-blocked-migration", 20)],
  },
  "storage-fenced-before-the-start": {
    rule: "A VM on a SAN starts only after its storage has refused the fenced hosts.",
    edits: edit(INSTANCES, "if (!isFenced || !isJoined", "if (!isJoined"),
    attempts: [seedsOf("san-late-fence", 20)],
  },
  "fence-names-the-old-owner": {
    rule: "The fence spares only hosts that have answered that they have no instance.",
    edits: edit(MASTER_FENCE, "return !holdsNone(context, node, vm) ||", "return"),
    attempts: [seedsOf("san-late-fence", 20)],
  },
  "settle-after-the-preempt": {
    rule: "A start waits storage_settle after the preempt, for the writes that the array had accepted.",
    edits: edit(HOST_FENCE, "begun.fenced.atUs + state.config.storageSettleUs", "0"),
    attempts: [seedsOf("san-late-fence", 60)],
  },
  "no-preempt-before-relocate-after": {
    rule: "No host is preempted before relocate_after has ended, not even for a VM of another host.",
    edits: edit(MASTER_FENCE, "if (other === undefined) continue;", "continue;"),
    breaks: "liveness",
    attempts: [seedsOf("san-bystander", 10)],
  },
  "no-preempt-of-unprotected": {
    rule: "A host with an unprotected VM on the SAN is not preempted for its other VMs.",
    edits: edit(MASTER_FENCE, "if (kept !== undefined) {", "if (false) {"),
    breaks: "liveness",
    attempts: [seedsOf("san-unprotected", 10)],
  },
  "register-only-while-paused": {
    rule: "A host registers anew only while none of its VMs can write.",
    edits: edit(HOST_FENCE, "mayWrite: mayBeSuperseded(record) && mayWrite(state, facts)", "mayWrite: false"),
    attempts: [seedsOf("san-late-writer", 10)],
  },
  "foreign-pause-may-end": {
    rule: "A VM that was paused outside Quorate counts as writing, because it may be resumed at any time.",
    edits: edit(
      HOST_FENCE,
      "return instance.held === true && instance.pausedBy === undefined;",
      "return false;",
    ),
    attempts: [seedsOf("san-late-registration", 100)],
  },
  "resume-after-the-registration": {
    rule: "A VM resumes only after the registration has completed, under a confirmation that still holds then.",
    edits: edit(
      SUSPEND,
      "if (!isJoined(context.state, facts)) return;\n  if (!facts.open",
      "if (!facts.open",
    ),
    attempts: [seedsOf("san-late-writer", 10)],
  },
  "no-new-key-while-in-doubt": {
    rule: "A readmitted host keeps its old key while it has an instance that may have been given to another host.",
    edits: edit(HOST_FENCE, "if (all.some((facts) => isInDoubt(state, facts))) return;", ""),
    attempts: [seedsOf("san-readmitted", 300)],
    settled:
      "No generator is known to reach it: the master must place the VM just before it learns of the readmission, and the host must get its lease but no assignment. `core-vm/test/storage-fence.test.ts` fails without the guard.",
  },
  "ungated-instance-is-in-doubt": {
    rule: "A readmitted host also keeps its old key for an instance that has lost its gate since the master last heard of it.",
    edits: edit(
      HOST_FENCE,
      "return fencedRecord(state, facts) !== null ||",
      "return (fencedRecord(state, facts) !== null && facts.record?.started?.gated !== false) ||",
    ),
    attempts: [seedsOf("san-readmitted", 40)],
    settled:
      "No simulated instance loses its gate, because definitions and devices are not simulated. `core-vm/test/storage-fence.test.ts` fails without the guard.",
  },
  "idle-guest-is-paused-to-register": {
    rule: "A running VM that keeps its host from registering is paused for that.",
    edits: edit(SUSPEND, "if (!blocksRegistration(context.state, facts)) return;", "return;"),
    breaks: "liveness",
    attempts: [seedsOf("san-idle-guest", 10)],
  },
});
