import { defaultSeed, guards, seedsOf } from "./mutation.ts";

const STATE = "packages/core-quorum/src/state.ts";
const STEP = "packages/core-quorum/src/step.ts";
const VIEW = "packages/core-quorum/src/view.ts";
const FENCING = "packages/core-quorum/src/fencing.ts";
const OUTGOING = "packages/core-quorum/src/outgoing.ts";
const TIMING = "packages/core-quorum/src/timing.ts";
const LEASE = "packages/core-quorum/src/lease.ts";

/**
 * Guards of views, node leases, fencing and readmission, which let a master conclude that a node holds nothing any
 * more.
 */
export const VIEWS = guards({
  "grant-only-in-the-view": {
    rule: "A voter grants only to nodes in its adopted view.",
    edits: [
      {
        file: STEP,
        find: "if (counts && mayVote(state, nowUs) && isMember(state, node, voterState.name.bootId)) {",
        replace: "if (counts && mayVote(state, nowUs)) {",
      },
    ],
    attempts: [seedsOf("half-heard", 10)],
  },
  "grants-of-a-view-are-by-boot": {
    rule: "A node with a new boot id is removed from the view, and must be readmitted.",
    edits: [
      {
        file: LEASE,
        find: "member.node === node && member.bootId === bootId",
        replace: 'member.node === node && bootId !== ""',
      },
      {
        file: VIEW,
        find: "if (peer !== undefined && member.bootId !== null && peer.ballot.name.bootId !== member.bootId) {",
        replace: 'if (peer !== undefined && member.bootId === "") {',
      },
      {
        file: VIEW,
        find: "entry === undefined || (entry.bootId !== null && entry.bootId !== state.bootId)",
        replace: "entry === undefined",
      },
    ],
    attempts: [seedsOf("boots-together", 10)],
  },
  "view-persisted": {
    rule: "A voter stores a view before it reports it, and still has it after a restart.",
    edits: [
      {
        file: STATE,
        find: `    durable: {
      ...durable,
      bootId: start.bootId,`,
        replace: `    durable: {
      ...durable,
      view: { term: 0, number: 0, members: durable.voters.nodes.map(({ id }) => ({ node: id, bootId: null })) },
      bootId: start.bootId,`,
      },
    ],
    attempts: [seedsOf("view-forgotten", 15)],
  },
  "adopt-only-higher-views": {
    rule: "A voter adopts a view only if its term and number are higher than those of its current view.",
    edits: [
      { file: VIEW, find: "if (compareViews(view, durable.view) <= 0) return null;", replace: "" },
      { file: STEP, find: "if (voterState.name.atUs <= known.atUs) return false;", replace: "" },
      {
        file: "packages/core-membership/src/send.ts",
        find: "return than === null || name.bootId !== than.bootId || name.atUs > than.atUs;",
        replace: "return true;",
      },
      {
        file: "packages/core-membership/src/replay-window.ts",
        find: "return back < WINDOW_SIZE && ((window.bits >> BigInt(back)) & 1n) === 0n;",
        replace: "return true;",
      },
    ],
    attempts: [seedsOf("replays", 15), seedsOf("mixed", 15)],
    note: "An older view arrives only in an older voter state, so the checks that ignore those are removed too.",
  },
  "numbers-from-the-persisted-view": {
    rule: "A restarted master continues from its stored view number, so that no two views have the same term and number.",
    edits: [
      { file: VIEW, find: "if (durable.view.term === durable.term) return null;", replace: "" },
      {
        file: VIEW,
        find: "return takeView(state, { term: durable.term, number: 1, members: newest.members });",
        replace: `updateDurable(state, { view: { ...durable.view, number: 0 } });
  return takeView(state, { term: durable.term, number: 1, members: newest.members });`,
      },
    ],
    attempts: [seedsOf("master-restarts-cut", 10)],
  },
  "newest-view-from-the-quorum": {
    rule: "A new master's first view has the members of the newest view among its voters.",
    edits: [
      {
        file: VIEW,
        find: "for (const voterState of votes) if (compareViews(voterState.view, newest) > 0) newest = voterState.view;",
        replace: "for (const voterState of votes) if (voterState.node < 0) newest = voterState.view;",
      },
    ],
    attempts: [seedsOf("machines-heir", 20)],
  },
  "views-only-with-a-lease": {
    rule: "A master changes the view and declares nodes fenced only while its lease is valid.",
    edits: [
      {
        file: VIEW,
        find: "if (nowUs >= state.masterLeaseEndUs || state.closing !== null) return [];",
        replace: "",
      },
      { file: FENCING, find: "if (nowUs >= state.masterLeaseEndUs) return [];", replace: "" },
    ],
    breaks: "any",
    attempts: [seedsOf("thawed-first", 10)],
    settled:
      "It protects only availability. Only the master's followers adopt its view, and a node that was removed by mistake is readmitted at once. The code that acts on a fence checks the lease itself. `drained-queue-before-removing` covers the part that a seed can catch.",
  },
  "drained-queue-before-removing": {
    rule: "A master that was frozen reads its queued input before it removes any node for being silent.",
    edits: [
      {
        file: VIEW,
        find: "const readUntilUs = Math.min(drainedUs, state.peersStampUs);\n  const nodes",
        replace: "const readUntilUs = Math.max(nowUs, drainedUs);\n  const nodes",
      },
    ],
    breaks: "any",
    attempts: [seedsOf("thawed-reads", 10)],
  },
  "fence-waits-for-the-last-lease": {
    rule: "A removed node counts as fenced only T(1 + 2 rho) after its last grant.",
    edits: [
      {
        file: FENCING,
        find: "const fenceUs = lastGrantUs + promiseTiming(state).fenceUs;",
        replace: "const fenceUs = lastGrantUs + promiseTiming(state).fenceUs / 2;",
      },
    ],
    attempts: [seedsOf("half-heard", 10)],
  },
  "own-grants-count-in-own-fence": {
    rule: "A master that is outside its own view counts its grants to itself in its fence.",
    edits: [{ file: FENCING, find: "node === durable.node ? state.lastOwnGrantUs", replace: "false ? 0" }],
    attempts: [defaultSeed(780_039)],
  },
  "drift-margin-fence": {
    rule: "A fence waits T(1 + 2 rho) and a lease lasts T(1 - rho), to allow for clock drift.",
    edits: [
      { file: TIMING, find: "Math.ceil(tokenUs * (1 + 2 * CLOCK_RATE_ERROR))", replace: "tokenUs" },
      { file: TIMING, find: "Math.floor(tokenUs * (1 - CLOCK_RATE_ERROR))", replace: "tokenUs" },
    ],
    attempts: [seedsOf("half-heard", 300, { tokenMs: 10_000 })],
  },
  "fence-is-max-over-adopters": {
    rule: "A fence counts from the latest grant that any voter of the quorum reports.",
    edits: [
      {
        file: FENCING,
        find: "return report === undefined ? Number.NEGATIVE_INFINITY : -report;",
        replace: "return report === undefined ? -own : -Math.min(own, report);",
      },
    ],
    attempts: [seedsOf("half-heard", 15)],
  },
  "fence-counts-a-quorum": {
    rule: "A fence needs the reports of a quorum that has adopted the view.",
    edits: [
      {
        file: FENCING,
        find: "return report === undefined ? Number.NEGATIVE_INFINITY : -report;",
        replace: "return report === undefined ? -own : -report;",
      },
    ],
    attempts: [seedsOf("half-heard", 15)],
  },
  "fence-reports-of-this-view": {
    rule: "A voter's report of its last grant counts only if the voter has adopted the current view.",
    edits: [
      {
        file: FENCING,
        find: "if (voterState.amnesic || compareViews(voterState.view, durable.view) !== 0) return;",
        replace: "if (voterState.amnesic) return;",
      },
      {
        file: "packages/contracts/src/messages/short-voter-state.ts",
        find: "filter(({ node }) => !inView.has(node));",
        replace: "filter(() => inView.size >= 0);",
      },
    ],
    attempts: [seedsOf("half-adopted", 20)],
    note: "A short voter state has no echo of a node in its own view, so that is removed too.",
  },
  "forgotten-grants-count-from-the-restart": {
    rule: "A restarted voter assumes that it gave its last grant at the time of the restart.",
    edits: [
      {
        file: OUTGOING,
        find: "sinceLastGrantUs: nowUs - (grant?.atUs ?? state.startedAtUs),",
        replace: "sinceLastGrantUs: grant === undefined ? 1e12 : nowUs - grant.atUs,",
      },
      {
        file: FENCING,
        find: "Math.max(grantedUs, state.startedAtUs,",
        replace: "Math.max(grantedUs,",
      },
    ],
    attempts: [seedsOf("grant-forgotten", 10)],
  },
  "own-report-of-this-term": {
    rule: "A removed node's report that its gates are closed counts only for the current term and view.",
    edits: [
      {
        file: FENCING,
        find: "        clean !== null &&\n        clean.term === durable.term &&\n        compareViews({ term: clean.viewTerm, number: clean.viewNumber }, durable.view) === 0;",
        replace: "        clean !== undefined;",
      },
    ],
    attempts: [seedsOf("out-with-open-gates", 15)],
  },
  "out-persisted": {
    rule: "A node stores that it was removed from the view.",
    edits: [
      {
        file: STATE,
        find: `    durable: {
      ...durable,
      bootId: start.bootId,`,
        replace: `    durable: {
      ...durable,
      out: false,
      bootId: start.bootId,`,
      },
    ],
    breaks: "any",
    attempts: [seedsOf("out-and-back", 15)],
  },
  "out-holds-nothing": {
    rule: "A removed node has no node lease, whatever was granted to it before.",
    edits: [
      {
        file: VIEW,
        find: "    state.nodeLeaseEndUs = 0;\n    state.grantedBy = new Map();",
        replace: "",
      },
      {
        file: LEASE,
        find: "  if (out || amnesic) {\n    state.nodeLeaseEndUs = 0;\n    return;\n  }",
        replace: "  void out;",
      },
    ],
    attempts: [seedsOf("half-heard", 10), seedsOf("out-and-back", 10)],
  },
  "return-after-adopting-the-removal": {
    rule: "A node is readmitted only after it has adopted its removal, and has reported that in the current term.",
    edits: [
      {
        file: VIEW,
        find: `if (
    compareViews({ term: voterState.clean.viewTerm, number: voterState.clean.viewNumber }, durable.view) < 0
  )
    return null;`,
        replace: "",
      },
      {
        file: VIEW,
        find: "if (voterState.term !== durable.term || voterState.clean.term !== durable.term) return null;",
        replace: "",
      },
    ],
    attempts: [seedsOf("out-and-back", 15), seedsOf("mixed", 15)],
  },
  "return-reported-clean": {
    rule: "A node is readmitted only after it has reported that it is out of the view and clean.",
    edits: [
      {
        file: VIEW,
        find: `if (
    voterState === undefined ||
    voterState.amnesic ||
    voterState.leaving ||
    !voterState.out ||
    voterState.clean === null
  )
    return null;
  if (voterState.term !== durable.term || voterState.clean.term !== durable.term) return null;
  if (
    compareViews({ term: voterState.clean.viewTerm, number: voterState.clean.viewNumber }, durable.view) < 0
  )
    return null;`,
        replace: "if (voterState === undefined || voterState.amnesic || voterState.leaving) return null;",
      },
    ],
    attempts: [seedsOf("out-and-back", 15)],
  },
  "return-after-joined-for-a-token": {
    rule: "A node is readmitted only after it has been reachable in both directions for T, or longer if it keeps failing.",
    edits: [
      {
        file: VIEW,
        find: "return isQuarantineOver(state, node, nowUs) ? voterState.name.bootId : null;",
        replace: "return voterState.name.bootId;",
      },
    ],
    breaks: "any",
    attempts: [seedsOf("out-and-back", 10)],
  },
  "one-way-node-removed": {
    rule: "A node that is connected to the master in only one direction is removed from the view.",
    edits: [
      {
        file: VIEW,
        find: 'if (membership?.state === "one-way" && readUntilUs - membership.sinceUs >= timeoutUs) {',
        replace: 'if (membership?.state === "one-way" && readUntilUs < 0) {',
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("half-heard", 10)],
    settled:
      "A node that hears a quorum but not the master keeps its lease and does no harm. The rule only moves its VMs to hosts that can receive orders, and the simulator checks liveness after all links are restored.",
  },
  amnesia: {
    rule: "A node that has lost its stored state neither votes nor grants, and counts in no quorum, until it is readmitted.",
    edits: [
      {
        file: STATE,
        find: "return { ...state, view: { term: 0, number: 0, members: [] }, out: true, amnesic: true };",
        replace: "return state;",
      },
    ],
    attempts: [seedsOf("forgetful-heirs", 20)],
  },
  "amnesia-re-admitted-by-a-new-commit": {
    rule: "An amnesic node waits for T(1 + rho), and votes again only after a later config revision was committed without it (ADR 5).",
    edits: [
      {
        file: "packages/core-quorum/src/amnesia.ts",
        find: "if (!stored || committed.version <= durable.amnesicSinceVersion) return null;",
        replace: "void stored;",
      },
      {
        file: STATE,
        find: "silentUntilUs: newBoot || durable.amnesic ? start.nowUs + timing.promiseUs : start.nowUs,",
        replace: "silentUntilUs: newBoot && !durable.amnesic ? start.nowUs + timing.promiseUs : start.nowUs,",
      },
    ],
    attempts: [seedsOf("remembered-by-one", 20)],
  },
});
