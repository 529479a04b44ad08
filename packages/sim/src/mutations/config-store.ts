import { guards, seedsOf } from "./mutation.ts";

const CONFIG_STORE = "packages/core-quorum/src/config-commit.ts";
const ELECTION = "packages/core-quorum/src/election.ts";
const LEADING = "packages/core-config/src/leading.ts";
const FOLLOWING = "packages/core-config/src/following.ts";
const CHANGES = "packages/core-config/src/change-rules.ts";

/**
 * Guards of the config store: a committed revision is never lost or forked, and the set of voters is never ambiguous.
 */
export const CONFIG_STORE_GUARDS = guards({
  "configuration-checked-on-votes": {
    rule: "A candidate wins only if its configuration is at least as new as that of each voter in its quorum.",
    edits: [
      {
        file: ELECTION,
        find: "return order > 0 || (order === 0 && voterState.stored.digest === state.durable.stored.digest);",
        replace: "return order <= 0 || order > 0;",
      },
      {
        file: ELECTION,
        find: "return peer !== null && compareConfigRefs(peer.ballot.stored, durable.stored) <= 0;",
        replace: "return peer !== null;",
      },
    ],
    attempts: [seedsOf("documents-in-doubt", 20), seedsOf("mixed", 30)],
  },
  "voters-check-the-configuration": {
    rule: "A voter refuses a candidate whose configuration is older than its own.",
    edits: [
      {
        file: ELECTION,
        find: "return order > 0 || (order === 0 && voterState.stored.digest === state.durable.stored.digest);",
        replace: "return order <= 0 || order > 0;",
      },
    ],
    attempts: [seedsOf("documents-in-doubt", 40)],
    settled:
      "The candidate makes the same comparison, with voter states that are at most half a token old. `configuration-checked-on-votes` removes both checks, and is caught. With only this one removed, 40 seeds violated nothing.",
  },
  "stored-counts-in-its-term": {
    rule: "A node accepts a config revision only from the master that it follows, in that master's term. The master counts only its followers of that term.",
    edits: [
      {
        file: CONFIG_STORE,
        find: `    voterState.term === state.durable.term &&
    voterState.follows === state.durable.node &&
    voterState.stored.digest`,
        replace: "    voterState.stored.digest",
      },
      {
        file: CONFIG_STORE,
        find: "if (stored.ref.term !== durable.term || stored.from !== durable.follows) return null;",
        replace: "",
      },
    ],
    attempts: [seedsOf("late-document", 15)],
    note: "Both checks are removed, because no seed catches either alone. A third remains: a voter refuses a candidate with an older revision.",
  },
  "restamp-by-the-new-master": {
    rule: "A new master first commits the newest config revision of its quorum under its own term. Until then, no revision counts as committed.",
    edits: [
      { file: CONFIG_STORE, find: "if (stored.term === durable.term && isQuorum(", replace: "if (isQuorum(" },
      {
        file: CONFIG_STORE,
        find: "if (stored.ref.term !== durable.term || stored.from !== durable.follows) return null;",
        replace: "if (stored.from !== durable.follows) return null;",
      },
      {
        file: LEADING,
        find: "const ref: ConfigRef = { ...stored.ref, term: quorum.term };",
        replace: "const ref: ConfigRef = { ...stored.ref };",
      },
      { file: LEADING, find: "if (stored.ref.term < quorum.term) {", replace: "if (stored.ref.term < 0) {" },
      {
        file: "packages/core-config/src/context.ts",
        find: "return quorum.committed !== null && quorum.committed.term === quorum.term ? quorum.committed : null;",
        replace: "return quorum.committed;",
      },
    ],
    breaks: "any",
    attempts: [seedsOf("documents-in-doubt", 15)],
  },
  "joint-quorums": {
    rule: "A change of nodes or votes needs both the old and the new quorum, until T(1 + rho) after its commit.",
    edits: [
      {
        file: CONFIG_STORE,
        find: "if (!isKnown) joined.push(other);",
        replace: "void isKnown;",
      },
    ],
    attempts: [seedsOf("changing-votes", 20)],
  },
  "missed-changes-count": {
    rule: "A node that has skipped changes of the votes requires every quorum that its master still requires (ADR 9).",
    edits: [
      {
        file: CONFIG_STORE,
        find: "for (const other of [before, ...(master?.jointWith ?? [])]) {",
        replace: "for (const other of [before]) {",
      },
    ],
    attempts: [seedsOf("change-slept-through", 20)],
  },
  "missed-changes-count-for-grants": {
    rule: "A node that has skipped changes of the votes grants no lease to a node that lacks the last of them.",
    edits: [
      {
        file: CONFIG_STORE,
        find: "if (master === undefined) return sameElectorate",
        replace: "if (master?.term !== 0.5) return sameElectorate",
      },
    ],
    attempts: [seedsOf("change-slept-through", 20, { nodes: 5 })],
  },
  "joint-until-old-promises-are-over": {
    rule: "The old quorum is still required for T(1 + rho) after a change of the votes is committed.",
    edits: [
      {
        file: CONFIG_STORE,
        find: "if (nowUs >= state.jointCommittedAtUs + promiseTiming(state).promiseUs) {",
        replace: "if (nowUs >= state.jointCommittedAtUs) {",
      },
    ],
    attempts: [seedsOf("lease-of-the-old-votes", 30)],
  },
  "no-grant-without-the-last-change": {
    rule: "A voter grants no lease to a node that has not stored the last change of the votes (ADR 9).",
    edits: [
      {
        file: "packages/core-quorum/src/step.ts",
        find: "const counts = compareConfigRefs(voterState.stored, state.durable.electorateRef) >= 0;",
        replace: "const counts = compareConfigRefs(voterState.stored, voterState.stored) >= 0;",
      },
    ],
    attempts: [seedsOf("lease-of-the-old-votes", 30)],
  },
  "one-change-at-a-time": {
    rule: "Only one change of nodes or votes is in progress at a time.",
    edits: [
      { file: LEADING, find: "  if (quorum.joint) return;\n", replace: "" },
      { file: CHANGES, find: "if (changes.length > 1) {", replace: "if (changes.length > 100) {" },
    ],
    attempts: [seedsOf("changing-votes", 30)],
    settled:
      "The quorum-evaluator requires the quorums of all unsettled changes, however many there are (`joint-quorums`). The rule only keeps the proof short, and lets each change be committed.",
  },
  "node-leaves-fenced": {
    rule: "A node is removed from the node list only when it is out of the view and fenced.",
    edits: [
      {
        file: CHANGES,
        find: "if (isOutAndFenced(node.id, quorum)) continue;",
        replace: "if (isOutAndFenced(node.id, quorum) || node.id > 0) continue;",
      },
    ],
    attempts: [seedsOf("changing-nodes", 15, { nodes: 5 })],
    settled:
      "The simulated administrators switch a host off before they remove it, as the manual says. In a trial with one who did not, no VM ran twice.",
  },
  "digest-checked-on-fetch": {
    rule: "A node checks the digest of a fetched config revision before it stores it.",
    edits: [
      { file: FOLLOWING, find: "if (digest !== ref.digest) {", replace: "if (digest === undefined) {" },
    ],
    attempts: [seedsOf("documents-in-doubt", 20)],
    settled:
      "The simulator corrupts no revision in transit or on disk, and routes use mutual TLS. The check is for torn files and bugs, and the tests of core-config cover it.",
  },
  "fetched-under-the-same-mastership": {
    rule: "A config revision that was requested under one master is dropped if it arrives under the next.",
    edits: [
      {
        file: FOLLOWING,
        find: "const isCurrent = isStillWanted(context, quorum, fetching, input.ref);",
        replace:
          "const isCurrent = fetching.attempt >= 0 || isStillWanted(context, quorum, fetching, input.ref);",
      },
    ],
    attempts: [seedsOf("documents-in-doubt", 30)],
    settled:
      "The quorum-evaluator accepts a revision only from the master that it follows, in that master's term (`stored-counts-in-its-term`). This check only avoids a useless write.",
  },
  "committed-before-the-next": {
    rule: "A master makes a new config revision only after the previous one is committed.",
    edits: [
      {
        file: LEADING,
        find: "  if (committed === null || compareConfigRefs(committed, stored.ref) !== 0) return;\n  if (!sameRef(committed, stored.ref)) return;\n",
        replace: "  void committed;\n",
      },
    ],
    attempts: [seedsOf("documents-in-doubt", 15)],
    settled:
      "A master's later revision replaces its uncommitted one, and only exact matches are counted, so the config store cannot fork. The rule ensures that an administrator's change is based on a revision that lasts.",
  },
  "unsure-write-keeps-its-place": {
    rule: "If a failed write may have reached the disk, its version is not used for other content, because that would fork the config store.",
    edits: [
      {
        file: "packages/core-config/src/step.ts",
        find: "persistAgain: isAbsent ? null : persisting,",
        replace: "persistAgain: null,",
      },
      {
        file: "packages/core-config/src/step.ts",
        find: "const isAbsent = input.surelyAbsent && !persistingMayExist;",
        replace: "const isAbsent = input.surelyAbsent || !input.surelyAbsent || persistingMayExist;",
      },
    ],
    attempts: [seedsOf("unsure-writes", 20)],
  },
  "witness-set-back": {
    rule: "A witness whose state has gone back is ignored until it has caught up with what it reported before.",
    edits: [
      {
        file: "packages/core-quorum/src/witness-rollback.ts",
        find: "if (last === undefined || voterState.amnesic || !isWitness(state, voterState.node)) return false;",
        replace:
          "if (last === undefined || voterState.amnesic || isWitness(state, voterState.node)) return false;",
      },
    ],
    attempts: [seedsOf("witness-set-back", 5)],
  },
  "register-behind-its-promise": {
    rule: "A config store that is older than the revision its quorum-evaluator has reported creates no revision, even on the master.",
    edits: [
      {
        file: "packages/core-config/src/step.ts",
        find: "if (isBehindEvaluator(context.state, quorum) && !canCatchUp(context, quorum)) repair(context, quorum);",
        replace:
          "if (isBehindEvaluator(context.state, quorum) && canCatchUp(context, quorum) && context.nowUs < 0) repair(context, quorum);",
      },
    ],
    attempts: [seedsOf("documents-in-doubt", 15), seedsOf("amnesia-near-cut", 40)],
  },
});
