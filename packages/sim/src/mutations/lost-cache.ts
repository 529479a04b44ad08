import { edit, guards, seedsOf } from "./mutation.ts";
import { CASES } from "./replication.ts";

const CORE = "packages/core-vm/src/replication";
const LOST_CACHE = `${CORE}/lost-cache.ts`;
const MODEL = "packages/core-vm/test/replication/support";
const SHELL = `${MODEL}/shell.ts`;

const RUNS = [seedsOf("replicated-disks", 3000)];
const SCENARIOS = [seedsOf("replicated-disks-scenarios", 1000)];
const UNMARKED_AT_ATTACH = edit(SHELL, "if (volume.wasAttached) meta.isSuspect = true;", "");

/** The guards against a disk that loses its cache below DRBD. Those of the driver are removed from its model. */
export const LOST_CACHE_GUARDS = guards({
  "interrupted-resync-starts-again": {
    rule: "A disk whose resync was interrupted by a power cut gets every block again.",
    edits: edit(SHELL, 'meta.disk === "inconsistent" || (meta.isSuspect', "(meta.isSuspect"),
    attempts: RUNS,
  },
  "data-is-flushed-before-the-state": {
    rule: "The data is flushed before DRBD stores a disk's state or role.",
    edits: edit(`${MODEL}/volume.ts`, "(!isSame || meta.wasConnected !== wasConnected) &&", "false &&"),
    attempts: RUNS,
  },
  "data-is-flushed-before-the-log": {
    rule: "The data is flushed before an extent leaves the activity log.",
    edits: edit(`${MODEL}/volume.ts`, "hot === undefined && !this.#flushBeforeMetadata()", "false"),
    attempts: RUNS,
  },
  "resume-reaches-every-disk": {
    rule: "An interrupted `resume` is repeated.",
    edits: edit(SHELL, "  drbd.isResuming = true;\n", ""),
    attempts: RUNS,
  },
  "failed-disk-is-suspect": {
    rule: "A disk that has failed is suspect, because it may have lost its cache.",
    edits: [
      ...edit(SHELL, "if (!volume.isAttached) volume.meta.isSuspect = true;", ";"),
      ...UNMARKED_AT_ATTACH,
    ],
    attempts: [...RUNS, ...SCENARIOS],
  },
  "disk-without-a-stamp-is-suspect": {
    rule: "A disk that has failed while its copy had no stamp becomes suspect when it is attached again.",
    edits: UNMARKED_AT_ATTACH,
    attempts: SCENARIOS,
  },
  "failed-flush-is-noticed": {
    rule: "A copy on which DRBD has ignored a failed flush is suspect.",
    edits: edit(SHELL, "const hasFailedFlush = !drbd", "const hasFailedFlush = false && !drbd"),
    attempts: RUNS,
  },
  "failed-flush-is-stored": {
    rule: "A failed flush is stored as a mark on disk.",
    edits: edit(`${CORE}/plan.ts`, "if (seen.hasFailedFlush && !seen.isSuspended)", "if (false)"),
    breaks: "any",
    attempts: RUNS,
  },
  "suspect-copy-is-refused": {
    rule: "A suspect secondary is not current, unless no other copy is.",
    edits: edit(`${CORE}/current.ts`, "if (seen.isSuspect && !seen.isPrimary &&", "if (false &&"),
    attempts: CASES,
  },
  "suspect-copy-is-resynced": {
    rule: "A suspect copy gets every block from a current one.",
    edits: edit(LOST_CACHE, "return seen.isSuspect ? {", "return false ? {"),
    breaks: "any",
    attempts: RUNS,
  },
  "differences-are-resynced": {
    rule: "A current copy whose bitmap lists differences resyncs its peer before it confirms it.",
    edits: edit(LOST_CACHE, "return seen.hasDifferences || seen.isSuspect;", "return seen.isSuspect;"),
    attempts: SCENARIOS,
  },
  "differences-delay-the-confirmation": {
    rule: "After a blackout, the copy whose bitmap lists differences is confirmed first.",
    edits: edit(LOST_CACHE, "return seen.hasDifferences && !seen.isSuspect &&", "return false &&"),
    attempts: SCENARIOS,
  },
  "suspect-source-resyncs-everything": {
    rule: "A suspect copy that is the only current one sends every block to its peer.",
    edits: edit(LOST_CACHE, "return seen.hasDifferences || seen.isSuspect;", "return seen.hasDifferences;"),
    attempts: CASES,
  },
  "failed-stamp-flush-detaches": {
    rule: "A primary's disk is detached if the flush before its stamp fails.",
    edits: edit(
      SHELL,
      'if (step.isPeerCurrent && drbd.isPrimary && volume.peerDisk === "up-to-date")',
      "if (false)",
    ),
    attempts: SCENARIOS,
  },
  "suspect-copy-spares-a-current-peer": {
    rule: "A suspect copy does not overwrite a peer that reports itself as current.",
    edits: edit(LOST_CACHE, "if (seen.isSuspect && peer.isUsable)", "if (false)"),
    attempts: CASES,
  },
  "suspect-copy-resyncs-its-differences": {
    rule: "The resync of a suspect copy includes its other disks whose bitmaps list differences.",
    edits: edit(SHELL, "if (volume.resync === null && volume.outOfSync !== 0n)", "if (false)"),
    attempts: SCENARIOS,
  },
  "uncompared-disk-reports-no-stamp": {
    rule: "A disk that is only consistent offers no stamp for confirmation.",
    edits: edit(`${CORE}/report.ts`, 'isSuspect || disk === "consistent" ?', "isSuspect ?"),
    attempts: CASES,
  },
});
