import { defaultSeed, edit, guards, seedsOf } from "./mutation.ts";

const VM = "packages/core-vm/src";
const MASTER = `${VM}/master/lease-grace.ts`;
const CHANGES = `${VM}/master/grace-changes.ts`;
const GATES = `${VM}/agent/gates.ts`;
const EDGE = [seedsOf("grace-edge", 300)];
const CHANGED = [seedsOf("grace-changed", 200)];
const UNNOTICED = [seedsOf("grace-unnoticed", 60)];

/** Guards for VMs that run on after their host's node lease has ended (ADR 94). */
export const LEASE_GRACE_GUARDS = guards({
  "grace-is-awaited": {
    rule: "A host is fenced for a VM only when that VM's lease grace has ended.",
    edits: edit(`${VM}/master/queries.ts`, "hasGraceEnded(context, node, record?.vm ?? null)", "true"),
    attempts: EDGE,
  },
  "grace-counts-from-the-fence": {
    rule: "The lease grace counts from the end of the last lease, not from the last grant.",
    edits: edit(
      "packages/core-quorum/src/fencing.ts",
      "Math.min(fenceUs, nowUs + promiseTiming(state).fenceUs)",
      "lastGrantUs",
    ),
    attempts: EDGE,
  },
  "grace-outlasts-a-change-of-votes": {
    rule: "The lease grace never counts from before the last change of votes, because the old quorum may have granted a later lease.",
    edits: edit(
      "packages/core-quorum/src/fencing.ts",
      "Math.max(state.electorate.sinceUs, leaseEndUs)",
      "Math.max(0, leaseEndUs)",
    ),
    attempts: [seedsOf("grace-other-votes", 100)],
  },
  "grace-is-committed-first": {
    rule: "Hosts get only a lease grace that is committed.",
    edits: edit(
      MASTER,
      "nodes.includes(node) ? times :",
      "nodes.includes(node) ? { ...times, defaultUs: 2 * times.defaultUs } :",
    ),
    attempts: [seedsOf("machines-lost-host", 40), ...EDGE],
  },
  "grace-is-read-first": {
    rule: "A master that has not read the records assumes the longest lease grace.",
    edits: edit(
      MASTER,
      "if (!isGraceKnown(context)) return LONGEST_VM_LEASE_US;",
      "if (!isGraceKnown(context)) return 0;",
    ),
    attempts: EDGE,
    settled:
      "A master also starts nothing until it has read the records. This keeps it from showing a VM as down.",
  },
  "lapsed-gate-is-not-adopted": {
    rule: "A gate that was found open is not adopted if it may have closed since, while the host had no lease.",
    edits: edit(`${VM}/agent/gate-outcomes.ts`, "(hasLapsed ||", "(false ||"),
    attempts: [defaultSeed(5_210_929)],
  },
  "earlier-grace-counts": {
    rule: "After relocate_after was lowered, masters go on assuming the longer lease grace.",
    edits: edit(MASTER, "[granted, earlier].flatMap(", "[granted].flatMap("),
    attempts: CHANGED,
  },
  "shorter-grace-is-confirmed": {
    rule: "The longer lease grace is forgotten only when each member has confirmed the shorter one.",
    edits: edit(CHANGES, "reportOf(context, node)?.graceEpoch === epoch", "reportOf(context, node) !== null"),
    attempts: CHANGED,
  },
  "shorter-grace-awaits-lost-hosts": {
    rule: "The longer lease grace is forgotten only when the grace of each fenced host has ended.",
    edits: edit(
      CHANGES,
      "return hasGraceEnded(context, node, null) && !waitsUntil(context, settledUs);",
      "return true;",
    ),
    attempts: CHANGED,
  },
  "grace-is-confirmed-by-the-gates": {
    rule: "A host confirms a shorter lease grace only when no gate exceeds it.",
    edits: edit(`${VM}/agent/lease-grace.ts`, "openUntilUs === ENDLESS_US ||", "true ||"),
    attempts: CHANGED,
  },
  "unlisted-host-keeps-its-grace": {
    rule: "A host that has left the node list is fenced for its VMs only when their lease grace has ended.",
    edits: edit(`${VM}/master/relocator.ts`, ", ...hostsWithGrace(state)]", "]"),
    attempts: [seedsOf("grace-unlisted", 60, { nodes: 5 })],
  },
  "view-holds-until-the-grace-ends": {
    rule: "A lease grace counts as ended only if the host is known to have been out of the view until then.",
    edits: edit(MASTER, "context.quorumStatus.viewHeldAtUs >= endUs", "context.nowUs >= endUs"),
    attempts: [seedsOf("grace-last-moment", 300)],
    settled:
      "No seed is known to reach it. `core-vm/test/lease-grace-master.test.ts` fails without the guard.",
  },
  "running-on-ends-with-the-gate": {
    rule: "A returning lease restores a VM's confirmation only while its gate is still open.",
    edits: edit(
      GATES,
      " || !facts.open.storage || nowUs >= gateEndUs(facts)) return false;",
      ") return false;",
    ),
    attempts: [...EDGE, seedsOf("machines-stale-claim", 60)],
  },
  "grace-has-settled": {
    rule: "A VM starts elsewhere only when what passed its gate during the lease grace has reached the storage.",
    edits: edit(`${VM}/master/queries.ts`, "if (endUs > 0) untilUs", "if (endUs < 0) untilUs"),
    attempts: [seedsOf("grace-changed", 100, { tokenMs: 300 })],
  },
  "vm-runs-on": {
    rule: "A VM's gates are not closed when the node lease ends.",
    edits: edit(GATES, " || facts.runsOnUnder !== null) continue;", ") continue;"),
    breaks: "liveness",
    attempts: UNNOTICED,
  },
  "restart-leaves-the-grace": {
    rule: "A restarted failover-actuator that has no lease yet does not close the gates of VMs that run on.",
    edits: edit(`${VM}/agent/gate-outcomes.ts`, "storage && remainingUs > tokenUs", "false"),
    breaks: "liveness",
    attempts: UNNOTICED,
  },
  "readmitted-without-a-pause": {
    rule: "A host is readmitted while its VMs run on.",
    edits: edit(`${VM}/agent/report.ts`, " || runsOnWithConsent(state, each)", ""),
    breaks: "liveness",
    attempts: UNNOTICED,
  },
  "renewal-keeps-the-rest": {
    rule: "A host that has not been given a grace again does not shorten its open gates.",
    edits: edit(`${VM}/agent/lease-grace.ts`, "restUs > 0 ?", "false ?"),
    breaks: "liveness",
    attempts: [seedsOf("grace-flapping", 60)],
  },
  "no-long-quarantine-while-running-on": {
    rule: "A host's quarantine is not doubled while its VMs run on.",
    edits: edit(
      "packages/core-quorum/src/view.ts",
      "state.report?.runningOn?.includes(node) === true",
      "false",
    ),
    breaks: "liveness",
    attempts: [seedsOf("grace-unnoticed", 200)],
  },
});
