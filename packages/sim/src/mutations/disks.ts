import { guards, seedsOf } from "./mutation.ts";

/** Guards that limit what a host may do while its disk refuses writes. */
export const DISKS = guards({
  "no-vote-without-a-disk": {
    rule: "A node whose disk refuses writes casts no vote.",
    edits: [
      {
        file: "packages/core-quorum/src/election.ts",
        find: "if (!mayPromise(state)) return null;",
        replace: "",
      },
      {
        file: "packages/core-quorum/src/election.ts",
        find: `mayPromise(state) &&
    !voterState.amnesic &&`,
        replace: "!voterState.amnesic &&",
      },
    ],
    attempts: [seedsOf("disk-refuses-in-trouble", 20)],
  },
  "no-view-without-a-disk": {
    rule: "A node whose disk refuses writes adopts no view.",
    edits: [
      {
        file: "packages/core-quorum/src/view.ts",
        find: "if (!mayPromise(state)) return null;",
        replace: "",
      },
    ],
    attempts: [seedsOf("disk-refuses", 10)],
  },
  "refused-is-taken-back": {
    rule: "A change of state that the disk has refused is undone before anything is sent.",
    edits: [
      {
        file: "packages/core-quorum/src/health.ts",
        find: "    ...saved,\n    overTerm",
        replace: "    ...state.durable,\n    overTerm",
      },
    ],
    attempts: [seedsOf("disk-refuses-in-trouble", 40)],
  },
  "role-leaves-a-refusing-disk-if-one-can-be-elected": {
    rule: "A master whose disk refuses writes hands over only if the nodes that can write form a quorum.",
    edits: [
      {
        file: "packages/core-quorum/src/mastership.ts",
        find: "isElectionPossible(state, nowUs) &&",
        replace: "",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("disks-refuse", 10)],
  },
  "shared-trouble-shows-first": {
    rule: "A master whose disk refuses writes delays its handover until it knows whether other disks do too.",
    edits: [
      {
        file: "packages/core-quorum/src/mastership.ts",
        find: "nowUs - state.hostProblemSinceUs < SHARED_PROBLEM_WAIT_US",
        replace: "nowUs < state.hostProblemSinceUs",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("disks-refuse", 20)],
  },
  "no-lift-without-a-disk": {
    rule: "A master whose disk refuses writes does not raise its term.",
    edits: [
      {
        file: "packages/core-quorum/src/mastership.ts",
        find: "state.closing !== null || !mayPromise(state)) return null;",
        replace: "state.closing !== null) return null;",
      },
    ],
    attempts: [seedsOf("disk-refuses-a-higher-term", 30)],
  },
  "no-win-without-a-disk": {
    rule: "A candidate whose disk has begun to refuse writes does not win.",
    edits: [
      {
        file: "packages/core-quorum/src/election.ts",
        find: "if (!mayPromise(state) && !resumed) return [];",
        replace: "",
      },
    ],
    breaks: "any",
    attempts: [seedsOf("disk-refuses-in-trouble", 60)],
    settled:
      "All votes for it are on disk, so no other node can win its term. It would only be unable to store a view, and so to remove or readmit nodes, until the next election.",
  },
  "no-document-without-a-disk": {
    rule: "A node whose disk refuses writes reports no new config revision as stored.",
    edits: [
      {
        file: "packages/core-quorum/src/config-commit.ts",
        find: "compareConfigRefs(stored.ref, durable.stored) <= 0 || !mayPromise(state)",
        replace: "compareConfigRefs(stored.ref, durable.stored) <= 0",
      },
    ],
    attempts: [seedsOf("disk-refuses-in-trouble", 60)],
  },
});
