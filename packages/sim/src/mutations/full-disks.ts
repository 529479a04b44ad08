import { edit, guards, seedsOf } from "./mutation.ts";

const REPORT = "packages/core-vm/src/agent/report.ts";
const UNSAVED = "packages/core-vm/src/agent/unsaved-release.ts";
const END = "packages/core-vm/src/master/states/placement-end.ts";

/** The guards for VMs that end on a host whose disk takes no writes. */
export const FULL_DISK_GUARDS = guards({
  "unsaved-release-after-the-clean-up": {
    rule: "A host that cannot store a release reports it only when the gates are closed and the writes have settled.",
    edits: [
      ...edit(
        UNSAVED,
        "const { record, saved } = facts;",
        'const { record, saved } = facts; if (facts.instance?.state === "ended") facts.releasedUnsaved = saved?.placement;',
      ),
      ...edit(UNSAVED, "return record?.released !== null ||", "return true ||"),
      ...edit(REPORT, "if (instance === null) {", "if (instance === null || isReleasedUnsaved(facts)) {"),
    ],
    attempts: [seedsOf("nbd-full-disk-stop-start", 10), seedsOf("full-disks-mixed", 100)],
  },
  "unsaved-release-is-reported": {
    rule: "A VM that has ended on a host whose disk is full is started on another one.",
    edits: edit(UNSAVED, "|| !isSaveStuck(context)", "|| true"),
    breaks: "liveness",
    attempts: [seedsOf("nbd-full-disk-crash", 3)],
  },
  "unsaved-claim-is-withdrawn": {
    rule: "A host whose disk is full loses a placement that it has not stored.",
    edits: edit(END, "!isClaimed && lacksDisk(context, owner)", "false"),
    breaks: "liveness",
    attempts: [seedsOf("nbd-full-disk-claim", 20)],
  },
});
