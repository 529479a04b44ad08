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
    rule: "A candidate's configuration is as new as each voter's of some quorum.",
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
    rule: "The same, at the voter alone: what a candidate knows of its voters may be old.",
    edits: [
      {
        file: ELECTION,
        find: "return order > 0 || (order === 0 && voterState.stored.digest === state.durable.stored.digest);",
        replace: "return order <= 0 || order > 0;",
      },
    ],
    attempts: [seedsOf("documents-in-doubt", 40)],
    settled:
      "A second belt: the candidate has looked at the same documents in voter states that are at most half a token old, and a voter's answer to its question is of the same kind. Both looks removed together are `configuration-checked-on-votes`, which is missed; alone, 40 seeds broke nothing.",
  },
  "stored-counts-in-its-term": {
    rule: "A document is taken only from the master that is followed, under its term, and the master counts only voter states of its own term that follow it.",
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
    note: "Three belts: what is taken, whose voter states are counted, and that a voter votes for nobody with an older document. The first two are removed together; either alone is not missed.",
  },
  "restamp-by-the-new-master": {
    rule: "A new master first commits the newest document of its quorum, stamped with its own term; until then nothing counts as committed.",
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
    rule: "Any change of nodes or votes is joint: both quorums until it commits and T(1 + rho) after.",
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
    rule: "Who stores a change without those before it counts by all of them that its master still counts by (ADR 9).",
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
    rule: "It also grants nothing to a node that has not stored the last of them.",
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
    rule: "Joint until it commits and T(1 + rho) after.",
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
    rule: "No grant to a node that has not stored the last change of the votes (ADR 9).",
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
    rule: "One change of nodes or votes at a time.",
    edits: [
      { file: LEADING, find: "  if (quorum.joint) return;\n", replace: "" },
      { file: CHANGES, find: "if (changes.length > 1) {", replace: "if (changes.length > 100) {" },
    ],
    attempts: [seedsOf("changing-votes", 30)],
    settled:
      "The evaluator counts every electorate that is not settled yet, however many are in flight (`joint-quorums`). One at a time keeps the argument short and lets a change be committed at all.",
  },
  "node-leaves-fenced": {
    rule: "A node leaves the list only when out of the view and fenced.",
    edits: [
      {
        file: CHANGES,
        find: "if (isOutAndFenced(node.id, quorum)) continue;",
        replace: "if (isOutAndFenced(node.id, quorum) || node.id > 0) continue;",
      },
    ],
    attempts: [seedsOf("changing-nodes", 15, { nodes: 5 })],
    settled:
      "A VM is given away only on a verdict, and a node that is not on the list gets none: without the rule the VMs of a node that left alive are nobody's and stay down, they do not run twice. The simulator's operators switch a host off before they take it off the list, as the manual says. Tried with one who does not: nothing ran twice.",
  },
  "digest-checked-on-fetch": {
    rule: "Others request it over the bus, check the digest, then store.",
    edits: [
      { file: FOLLOWING, find: "if (digest !== ref.digest) {", replace: "if (digest === undefined) {" },
    ],
    attempts: [seedsOf("documents-in-doubt", 20)],
    settled:
      "The simulator alters no document on its way and on no disk, and routes are mutual TLS: nodes that hold the key keep the protocol. The rule is for torn files and faults of ours; core-config's tests try it.",
  },
  "fetched-under-the-same-mastership": {
    rule: "What was asked for under one mastership must not arrive under the next as if it were its own.",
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
      "Whatever arrives late is taken by the evaluator only from the master that it follows, under its term (`stored-counts-in-its-term`). Kept: without it a useless document would be written down.",
  },
  "committed-before-the-next": {
    rule: "Nothing follows a document before it is committed; a change is made on what is committed.",
    edits: [
      {
        file: LEADING,
        find: "  if (committed === null || compareConfigRefs(committed, stored.ref) !== 0) return;\n  if (!sameRef(committed, stored.ref)) return;\n",
        replace: "  void committed;\n",
      },
    ],
    attempts: [seedsOf("documents-in-doubt", 15)],
    settled:
      "A later document of the same master replaces an earlier one that is not committed, and only exact ones are counted, so nothing forks. What it buys: an operator's change is made on something that stays.",
  },
  "unsure-write-keeps-its-place": {
    rule: "What may lie on the disk keeps its place in the order: another content there would fork the register.",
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
    rule: "A witness that says less than it has said is not heard until it knows as much again.",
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
    rule: "A register older than what the evaluator promised makes no document, even as master.",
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
