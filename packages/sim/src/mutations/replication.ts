import { edit, guards, seedsOf } from "./mutation.ts";

const CORE = "packages/core-vm/src/replication";
const CURRENT = `${CORE}/current.ts`;
const ENCRYPTION = `${CORE}/encryption.ts`;
const PLAN = `${CORE}/plan.ts`;
const RECORDS = `${CORE}/records.ts`;
const STEP = `${CORE}/step.ts`;
const USE = `${CORE}/use.ts`;
const USE_COPY = `${CORE}/commands/use-copy.ts`;
const ENCRYPTION_CASES = [seedsOf("encryption-cases", 7)];
const COMMANDS = [seedsOf("replicated-disks-commands", 140)];

/** The cases feed the core by hand, one for each seed. */
export const CASES = [seedsOf("replicated-disks-cases", 11)];
const ANY_CONSISTENT_COPY = edit(
  CURRENT,
  "return isUnchanged && isOnlyCurrent(record, own);",
  "return isUnchanged;",
);
const ANY_INSPECTION = edit(STEP, "facts !== undefined && stamp !== before?.[replication]?.stamp", "false");

/** The guards of the core that manages replicated disks (ADR 57). */
export const REPLICATION_GUARDS = guards({
  "encrypted-after-reboot": {
    rule: "A copy that has changed over never connects in clear again (ADR 110).",
    edits: edit(ENCRYPTION, "facts.isMarked || ", ""),
    attempts: ENCRYPTION_CASES,
  },
  "new-copy-is-encrypted": {
    rule: "A new copy connects only encrypted (ADR 110).",
    edits: edit(ENCRYPTION, " && !facts.isNew", ""),
    attempts: ENCRYPTION_CASES,
  },
  "clear-only-beside-clear": {
    rule: "A new copy that cannot be encrypted connects in clear only if the other copy never was encrypted (ADR 110).",
    edits: edit(ENCRYPTION, 'peerStage === "blocked" && ', ""),
    attempts: ENCRYPTION_CASES,
  },
  "encryption-awaits-probe": {
    rule: "A copy that has connected in clear changes over only after a probe (ADR 110).",
    edits: edit(ENCRYPTION, "!facts.hasProbePassed", "false"),
    attempts: ENCRYPTION_CASES,
  },
  "encryption-awaits-peer": {
    rule: "A connected copy refuses packets in clear only once its peer sends none (ADR 110).",
    edits: edit(ENCRYPTION, 'awaitsPeer ? "sending"', 'false ? "sending"'),
    attempts: ENCRYPTION_CASES,
  },
  "clear-awaits-peer": {
    rule: "A connected copy sends in clear only once its peer accepts that (ADR 110).",
    edits: edit(ENCRYPTION, " && mayPeerRequire ?", " && false ?"),
    attempts: ENCRYPTION_CASES,
  },
  "copy-is-listed": {
    rule: "A copy is current only if the record lists it.",
    edits: [
      ...edit(
        CURRENT,
        "if (!own.isCurrent || !hasWholeData(seen)) return false;",
        "if (!hasWholeData(seen)) return false;",
      ),
      ...edit(PLAN, "(own?.id !== seen.copy || !own.isCurrent)", "own?.id !== seen.copy"),
    ],
    breaks: "any",
    attempts: CASES,
  },
  "copy-has-whole-data": {
    rule: "A copy that is outdated, inconsistent or without a disk is not current.",
    edits: edit(
      CURRENT,
      'return disk === "up-to-date" || disk === "consistent";',
      'return disk !== "diskless";',
    ),
    attempts: [seedsOf("replicated-disks", 3000)],
  },
  "copy-has-its-stamp": {
    rule: "A copy is current only with the stamp that the record lists, the mark, or as a primary.",
    edits: edit(CURRENT, "seen.stamp !== null && seen.stamp === own.stamp;", "true;"),
    attempts: [seedsOf("replicated-disks", 3000)],
  },
  "saved-stamp-is-the-recorded-one": {
    rule: "A stamp that was saved at a shutdown counts only if the record lists it.",
    edits: edit(CURRENT, "seen.savedStamp === own.stamp", "seen.savedStamp !== null"),
    attempts: CASES,
  },
  "saved-stamp-ends-with-a-connection": {
    rule: "A saved stamp counts only until the copy connects.",
    edits: edit(CURRENT, 'hasSavedStamp(copy) && seen.connection === "standalone"', "hasSavedStamp(copy)"),
    attempts: CASES,
  },
  "stamp-ends-when-outdated": {
    rule: "The stamp of a copy is removed when its disk is outdated.",
    edits: edit(PLAN, "if (seen.stamp !== null && !hasWholeData(seen))", "if (false)"),
    attempts: [seedsOf("replicated-disks-scenarios", 400)],
  },
  "consistent-copy-is-the-only-one": {
    rule: "A disk that DRBD calls only consistent is current only if no other copy is.",
    edits: ANY_CONSISTENT_COPY,
    attempts: CASES,
  },
  "record-not-older-than-the-copy": {
    rule: "A host ignores a record that is older than one on which it has acted.",
    edits: edit(CURRENT, "record === null || record.epoch < (seen?.epoch ?? 0) ? null : record", "record"),
    attempts: [seedsOf("replicated-disks-scenarios", 400)],
  },
  "records-only-advance": {
    rule: "An older record never replaces a newer one.",
    edits: edit(STEP, "record.epoch > (facts.record?.epoch ?? 0)", "record.epoch !== facts.record?.epoch"),
    breaks: "any",
    attempts: [seedsOf("replicated-disks", 3000)],
  },
  "commit-before-create": {
    rule: "A copy is created only after a commit has shown that the record is recent.",
    edits: edit(PLAN, "if (!hasCommitted) return", "if (false) return"),
    attempts: [seedsOf("replicated-disks-scenarios", 400)],
  },
  "direct-use-delays-the-source": {
    rule: "The source is neither set up nor connected while an instance uses its files directly.",
    edits: [
      ...edit(PLAN, 'if (use === "direct" && own.stage === "source") return null;', ""),
      ...edit(PLAN, ' || facts.use === "direct") return null;', ") return null;"),
    ],
    attempts: [seedsOf("replicated-disks", 3000)],
  },
  "no-connection-before-the-switch": {
    rule: "The source does not connect until its instance has been switched to the DRBD devices.",
    edits: edit(PLAN, 'if (facts.use === "switching" || facts.use === "direct") return null;', ""),
    attempts: [seedsOf("replicated-disks", 3000)],
  },
  "commit-before-the-mark": {
    rule: "A copy is marked as alone only after its own commit.",
    edits: edit(
      PLAN,
      "if (facts.aloneIn === record.epoch) return",
      "if (facts.aloneIn === record.epoch || !seen.isAlone) return",
    ),
    attempts: [seedsOf("replicated-disks", 3000)],
  },
  "new-commit-before-the-mark": {
    rule: "A copy needs a new commit before it is marked as alone, even if the record already lists only this copy.",
    edits: [
      ...edit(PLAN, "if (facts.aloneIn === record.epoch) return", "if (isOnlyCurrent(record, own)) return"),
      ...edit(PLAN, "import { copyOn, ", "import { copyOn, isOnlyCurrent, "),
    ],
    attempts: [seedsOf("replicated-disks", 15000)],
  },
  "connect-voids-the-commit": {
    rule: "A commit no longer allows the mark once the copy has connected.",
    edits: edit(PLAN, "    facts.aloneIn = null;\n", ""),
    attempts: CASES,
  },
  "only-a-current-copy-goes-alone": {
    rule: "Only a copy that is known to be current commits that it is the only one.",
    edits: edit(
      PLAN,
      "if (!isKnownCurrent(copy) || waitsUntil(context, facts.aloneAtUs))",
      "if (waitsUntil(context, facts.aloneAtUs))",
    ),
    attempts: [seedsOf("replicated-disks", 3000)],
  },
  "resume-only-when-alone": {
    rule: "Suspended I/O continues only on a copy that is alone.",
    edits: edit(
      PLAN,
      "seen.isSuspended && isAlone(copy) && hasWholeData(seen)",
      "seen.isSuspended && hasWholeData(seen)",
    ),
    attempts: [seedsOf("replicated-disks", 3000)],
  },
  "marked-copy-is-disconnected": {
    rule: "A marked copy that an administrator has connected is disconnected, which removes the mark.",
    edits: edit(PLAN, 'if (seen.isAlone && seen.connection !== "standalone")', "if (false)"),
    attempts: [seedsOf("replicated-disks-scenarios", 400)],
  },
  "marked-copy-cannot-be-connected": {
    rule: "`drbdadm connect` is refused on a copy that has the mark.",
    edits: edit("packages/core-vm/test/replication/support/drbd.ts", " || this.isConnectForbidden", ""),
    attempts: [seedsOf("replicated-disks-scenarios", 400)],
  },
  "diskless-copy-does-not-connect": {
    rule: "A copy without a disk does not connect.",
    edits: [
      ...edit(PLAN, 'if (seen.connection === "connecting") return', "if (false) return"),
      ...edit(PLAN, '  if (seen.disk === "diskless") return null;\n', ""),
    ],
    attempts: [seedsOf("replicated-disks-scenarios", 400)],
  },
  "outdated-peer-loses-its-stamp": {
    rule: "The recorded stamp of a peer that DRBD has marked as outdated is withdrawn before they connect.",
    edits: edit(PLAN, "if (seen.isPeerOutdated && ", "if (false && "),
    attempts: [seedsOf("replicated-disks-scenarios", 400)],
  },
  "unlisted-copy-discards": {
    rule: "In a split brain, the copy that the record does not list loses.",
    edits: edit(PLAN, "discards: !own.isCurrent", "discards: own.isCurrent"),
    attempts: [seedsOf("replicated-disks", 3000)],
  },
  "confirmed-only-in-sync": {
    rule: "A copy is committed as current only while both disks are connected and up to date.",
    edits: edit(PLAN, "if (!isInSync(seen) || other === undefined", "if (other === undefined"),
    attempts: [seedsOf("replicated-disks", 3000)],
  },
  "inspection-after-the-stamp": {
    rule: "A stamp is confirmed only by an inspection that began after it was reported.",
    edits: ANY_INSPECTION,
    attempts: CASES,
  },
  "reattached-copy-is-compared": {
    rule: "A copy that was attached again is not used before a later inspection has seen it in sync.",
    edits: [...ANY_INSPECTION, ...ANY_CONSISTENT_COPY],
    attempts: CASES,
    note: "It removes `inspection-after-the-stamp` and `consistent-copy-is-the-only-one`, which back each other up.",
  },
  "inspection-after-the-record": {
    rule: "A step rests on an inspection that began after the record changed.",
    edits: edit(
      STEP,
      '{ record, freshness: "stale" }',
      '{ record, freshness: facts.record === null ? "stale" : facts.freshness }',
    ),
    attempts: [seedsOf("replicated-disks", 3000)],
    settled: "The inspections after each step, each notification and each new stamp cover it in every run.",
  },
  "inspection-after-the-use": {
    rule: "Access rests on an inspection that began after the use changed.",
    edits: edit(STEP, '{ use, freshness: "stale" }', "{ use }"),
    attempts: [seedsOf("replicated-disks", 3000)],
    settled:
      "A change of use is followed by a promotion or a demotion, and so by an inspection, in every run.",
  },
  "inspection-after-each-step": {
    rule: "A step rests on an inspection that began after the previous step.",
    edits: edit(STEP, '  factsOf(state, step.id).freshness = "stale";\n', "  state.inspectAtUs = 0;\n"),
    breaks: "any",
    attempts: [seedsOf("replicated-disks", 3000)],
  },
  "only-the-newest-confirms-itself": {
    rule: "A copy that has lost its stamp confirms a new one only as the source of a resync, or as the only copy.",
    edits: edit(PLAN, 'seen.resync === "source" || other?.stage !== "created";', "true;"),
    attempts: [seedsOf("replicated-disks", 3000)],
  },
  "alone-before-the-replacement": {
    rule: "The other copy is replaced only after this one has been marked as alone.",
    edits: edit(
      PLAN,
      "record: withOnlyCurrent(record, own, seen.stamp) }",
      "record: record.replacement?.keep === own.id ? withReplacement(record, { ...own, stamp: seen.stamp }) : withOnlyCurrent(record, own, seen.stamp) }",
    ),
    attempts: [seedsOf("replicated-disks-scenarios", 400)],
  },
  "replacement-needs-its-copy": {
    rule: "A replacement is dropped when the other copy goes on alone.",
    edits: edit(RECORDS, "replacement?.keep === own.id ? record : rest", "record"),
    breaks: "any",
    attempts: [seedsOf("replicated-disks", 3000)],
    settled:
      "Only the copy that a replacement keeps carries it out, and only once it is current and alone. Without the guard the replacement is late, and loses nothing.",
  },
  "spared-data-stays": {
    rule: "The data of a spared copy is not deleted.",
    edits: edit(PLAN, "if (spared.includes(seen.copy))", "if (false)"),
    attempts: [seedsOf("replicated-disks", 3000)],
  },
  "replaced-data-waits": {
    rule: "The data of a replaced copy stays until its successor is current.",
    edits: edit(PLAN, "isRedundant || end !== undefined || hasSuccessorHere", "true"),
    attempts: CASES,
  },
  "superseded-primary-is-demoted": {
    rule: "A primary that the record no longer lists is demoted.",
    edits: edit(PLAN, " || isSuperseded || isCutOff", " || isCutOff"),
    breaks: "any",
    attempts: [seedsOf("replicated-disks", 3000)],
    settled:
      "Its I/O stays suspended, and the VM core destroys its instance once it has a quorum again. The guard only ends it sooner.",
  },
  "cut-off-target-is-demoted": {
    rule: "The target of a live migration is demoted when it loses the connection.",
    edits: edit(PLAN, " || isSuperseded || isCutOff", " || isSuperseded"),
    breaks: "any",
    attempts: [seedsOf("replicated-disks", 3000)],
    settled: "Its I/O stays suspended, and the source cancels the migration. The guard only ends it sooner.",
  },
  "source-waits-for-the-migration": {
    rule: "The source of a live migration does not go on alone while the migration may complete.",
    edits: [
      ...edit(
        STEP,
        "Object.entries(input.uses)) {",
        'Object.entries(input.uses).map(([id, use]) => [id, use === "outgoing" ? "owner" : use])) {',
      ),
      ...edit(PLAN, 'use === "outgoing" &&', 'use === "owner" &&'),
    ],
    attempts: [seedsOf("replicated-disks-scenarios", 3000)],
  },
  "old-primary-is-cut-off": {
    rule: "A new owner disconnects from a peer that is still primary.",
    edits: edit(PLAN, "return seen.peer === null || seen.peer.isPrimary;", "return seen.peer === null;"),
    breaks: "any",
    attempts: [seedsOf("replicated-disks", 3000)],
    settled:
      "Every simulated process returns in the end, and then demotes its copy. `core-vm/test/replication/failover.test.ts` has one that does not.",
  },
  "one-primary-outside-migrations": {
    rule: "Outside a live migration, no instance starts while the peer is primary.",
    edits: [
      ...edit(PLAN, '(use === "incoming" || isSource || areBothPrimary)', "true"),
      ...edit(PLAN, "return seen.peer === null || seen.peer.isPrimary;", "return seen.peer === null;"),
      ...edit(PLAN, "seen.peer?.isPrimary === false)", "seen.peer !== null)"),
      ...edit(CURRENT, ": !seen.peer.isPrimary)", ": true)"),
    ],
    attempts: [seedsOf("replicated-disks", 3000)],
  },
  "two-primaries-only-in-migrations": {
    rule: "DRBD allows a second primary only during a live migration.",
    edits: edit(PLAN, '(use === "incoming" || isSource || areBothPrimary)', "true"),
    attempts: [seedsOf("replicated-disks", 3000)],
    settled:
      "The checks before a promotion and before access cover it. `one-primary-outside-migrations` removes them together.",
  },
  "no-access-beside-a-primary": {
    rule: "An owner gets no access while the peer is primary.",
    edits: edit(CURRENT, ": !seen.peer.isPrimary)", ": true)"),
    attempts: [seedsOf("replicated-disks", 3000)],
    settled:
      "DRBD refuses the second primary, and the owner cuts it off. `one-primary-outside-migrations` removes them together.",
  },
  "no-access-before-the-commit": {
    rule: "An owner without a peer gets access only if no other copy is current.",
    edits: edit(CURRENT, "seen.peer === null ? isOnlyCurrent(record, own) :", "seen.peer === null ? true :"),
    attempts: [seedsOf("replicated-disks", 3000)],
    settled:
      "An owner without a peer orders its disconnect and commit first, and access is pending while a step is in flight.",
  },
  "access-needs-a-current-copy": {
    rule: "Only a copy that is known to be current is promoted and given to an instance.",
    edits: [
      ...edit(CURRENT, 'if (!isKnownCurrent(copy)) return "refused";', ""),
      ...edit(
        PLAN,
        "if (seen.isPrimary || !isKnownCurrent(copy)) return null;",
        "if (seen.isPrimary) return null;",
      ),
    ],
    attempts: [seedsOf("replicated-disks", 3000)],
  },
  "released-only-as-secondary": {
    rule: "An instance's disks are released only once its copy is no longer primary.",
    edits: edit(CURRENT, " && !facts.seen.isPrimary && ", " && "),
    attempts: [seedsOf("replicated-disks", 3000)],
    settled:
      "The next instance gets access only when I/O is no longer suspended, and the old writes have completed by then.",
  },
  "direct-use-is-noticed": {
    rule: "An instance that was started without the replication counts as bypassing DRBD.",
    edits: edit(USE, "if (!opened.includes(id)) {", "if (false) {"),
    attempts: [seedsOf("replicated-disks", 3000)],
  },
  "aborted-instance-frees-its-copy": {
    rule: "An instance that is being destroyed no longer uses its copy.",
    edits: edit(USE, 'if (instance.isAborted) return "none";', ""),
    breaks: "any",
    attempts: [seedsOf("replicated-disks", 3000)],
  },
  "source-consents-to-the-migration": {
    rule: "An owner counts as the source of a live migration as soon as the other host reports that it is the target.",
    edits: edit(USE, 'use === "owner" && isAwaited ? "outgoing" : use', "use"),
    breaks: "liveness",
    attempts: COMMANDS,
  },
  "absent-host-reports-no-copy": {
    rule: "The last report of a host that is out of the view says nothing about its copy.",
    edits: edit(`${CORE}/reported-copies.ts`, "members?.includes(node) === true ?", "true ?"),
    breaks: "liveness",
    attempts: COMMANDS,
  },
  "plain-disks-only-from-a-single-copy": {
    rule: "`vm unreplicate` ends the replication only after the kept copy's host has given up the other copy.",
    edits: edit(`${CORE}/commands/unreplicate.ts`, "if (!isSingle(record, kept))", "if (false)"),
    attempts: COMMANDS,
  },
  "kept-copy-carries-out-the-move": {
    rule: "Once replication has begun, `vm replicate` only asks the kept copy's host to replace the other copy.",
    edits: edit(`${CORE}/commands/replicate.ts`, 'if (kept.stage === "source") return', "if (true) return"),
    attempts: COMMANDS,
  },
  "no-choice-beside-a-current-copy": {
    rule: "`vm use-copy` is refused while a copy is known to be current.",
    edits: edit(USE_COPY, "if (usable !== undefined)", "if (false)"),
    attempts: COMMANDS,
  },
  "no-choice-of-a-blank-copy": {
    rule: "`vm use-copy` is refused for a copy that has never received data.",
    edits: edit(USE_COPY, 'if (chosen.stage !== "created")', "if (false)"),
    attempts: COMMANDS,
  },
});
