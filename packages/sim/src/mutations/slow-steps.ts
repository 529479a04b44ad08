import { edit, guards, seedsOf } from "./mutation.ts";
import { STRAYS_COME_BACK } from "./vms.ts";

const AGENT = "packages/core-vm/src/agent";
const BLOCKED = `${AGENT}/blocked.ts`;
const GUEST_STOP = `${AGENT}/guest-stop.ts`;
const INSTANCES = `${AGENT}/instances.ts`;
const REPORT = `${AGENT}/report.ts`;

/** Makes a step of this kind keep its host out of the view for as long as it is in flight. */
function blocksReadmission(kind: string) {
  return edit(
    BLOCKED,
    "if (operation === undefined) return false;",
    `if (operation === undefined || operation.step.kind === "${kind}") return false;`,
  );
}

/** The guards for a start, a shutdown or a mount that is in flight when its host loses its lease. */
export const SLOW_STEP_GUARDS = guards({
  "slow-start-is-no-obstacle": {
    rule: "A host on which a VM is starting is readmitted, and its other VMs keep their memory.",
    edits: blocksReadmission("start-instance"),
    breaks: "liveness",
    attempts: [seedsOf("nfs-slow-start", 10)],
  },
  "no-force-unasked": {
    rule: "A guest is not forced off unless somebody has asked for that.",
    edits: edit(
      GUEST_STOP,
      "shutdownGraceOf(state, facts.vm);",
      "shutdownGraceOf(state, facts.vm) ?? 2_000_000;",
    ),
    attempts: [seedsOf("nbd-ignored-shutdown", 10)],
  },
  "shutdown-request-is-repeated": {
    rule: "A guest that has ignored a request to shut down is asked again.",
    edits: edit(GUEST_STOP, "const ASK_AGAIN_US = 5_000_000;", "const ASK_AGAIN_US = 5_000_000_000;"),
    breaks: "liveness",
    attempts: [seedsOf("nbd-ignored-shutdown", 10)],
  },
  "blocked-resume-is-no-obstacle": {
    rule: "A host whose resume waits for the closed gate is readmitted.",
    edits: blocksReadmission("resume-instance"),
    breaks: "liveness",
    attempts: [seedsOf("nfs-slow-mixed", 40)],
    settled:
      "A simulated resume times out after 4 s, and the master waits longer than that for a host that is back. `core-vm/test/blocked-steps.test.ts` fails without the guard.",
  },
  "blocked-mount-is-aborted": {
    rule: "The target of an aborted live migration does not wait for a mount behind the closed gate.",
    edits: edit(BLOCKED, '"migrate-instance", "receive-instance"]', '"migrate-instance"]'),
    breaks: "liveness",
    attempts: [seedsOf("nfs-slow-mount", 10)],
  },
  "blocked-step-of-a-lost-vm": {
    rule: "A step in flight still keeps its host out of the view if the VM was given to another host.",
    edits: [
      ...edit(
        REPORT,
        "=> isSafelyRetained(context, each)",
        "=> isBlockedByGate(context, each) || isSafelyRetained(context, each)",
      ),
      STRAYS_COME_BACK,
    ],
    attempts: [seedsOf("nbd-slow-destroy", 20)],
    note: "The master's own check for instances that were given to another host is removed with it.",
  },
  "start-is-not-killed": {
    rule: "A start behind a closed gate is left to its timeout.",
    edits: edit(BLOCKED, " || !KILLABLE.includes(operation.step.kind)", ""),
    breaks: "any",
    attempts: [seedsOf("nfs-late-step", 40)],
    settled:
      "It protects firmware files that are being installed, which no invariant describes. `core-vm/test/blocked-steps.test.ts` fails without the guard.",
  },
  "step-without-an-instance-counts": {
    rule: "A host is not readmitted while a step is in flight for a VM that has no instance yet, such as a preempt.",
    edits: edit(REPORT, "hasStep(state, each) || each.instance", "each.instance"),
    breaks: "any",
    attempts: [seedsOf("san-late-fence", 40)],
    settled:
      "A late preempt removes only keys up to its placement's view, and a start needs a new confirmation. `core-vm/test/storage-fence.test.ts` fails without the guard.",
  },
  "resuming-is-not-paused": {
    rule: "An instance with a resume in flight does not count as paused.",
    edits: edit(REPORT, ' === "clean" && !hasStep(context.state, facts);', ' === "clean";'),
    breaks: "any",
    attempts: [seedsOf("nfs-slow-mixed", 40)],
    settled:
      "The VM is still this host's and its gate is closed, so the host is only readmitted a token earlier. `core-vm/test/blocked-steps.test.ts` fails without the guard.",
  },
  "starting-vm-gets-its-gate": {
    rule: "The storage gate of a confirmed VM opens again while its start hangs.",
    edits: edit(INSTANCES, 'state === "starting" || state === "running"', 'state === "running"'),
    breaks: "liveness",
    attempts: [seedsOf("nfs-slow-start", 10)],
  },
  "inspection-after-a-reset-start": {
    rule: "A guest that a reset has paused during its start is found and resumed at once.",
    edits: edit(
      `${AGENT}/apply.ts`,
      "if (context.nowUs < (facts.reconnectsUntilUs ?? 0)) context.state.instancesStale = true;",
      "",
    ),
    breaks: "liveness",
    attempts: [seedsOf("nbd-reset-start", 10)],
  },
  "failed-pause-ends-with-its-instance": {
    rule: "A failed pause or resume is forgotten when its instance is gone.",
    edits: edit(`${AGENT}/retire.ts`, '["pause-instance", "resume-instance"] as const', "[]"),
    breaks: "any",
    attempts: [seedsOf("nfs-return", 20)],
    settled:
      "It removes a problem from the host's status, which no invariant describes. `core-vm/test/host.test.ts` fails without the guard.",
  },
});
