import { edit, guards, seedsOf } from "./mutation.ts";

const FAILURE_DETECTOR = "packages/core-membership/src/failure-detector.ts";

/** Guards in membership: which datagrams it accepts, and which peers it declares failed. */
export const HEARTBEATS = guards({
  "sockets-read-before-the-clock": {
    rule: "Membership reads all datagrams that have arrived before it checks its timeouts, so that no peer seems silent after a freeze.",
    edits: [
      {
        file: "packages/core-membership/src/loop.ts",
        find: "this.#deps.whenRead((untilUs) => {",
        replace: "[this.#deps.nowUs()].forEach((untilUs) => {",
      },
    ],
    breaks: "any",
    attempts: [seedsOf("thawed-first", 10), seedsOf("thawed-master", 10), seedsOf("thawed-reads", 10)],
    settled:
      "Without it, a master that was frozen removes peers and readmits them, which costs time but violates no invariant. The loop's own test fails without the guard.",
  },
  "joined-means-both-ways": {
    rule: "A peer counts as joined only if heartbeats pass in both directions.",
    edits: [
      {
        file: FAILURE_DETECTOR,
        find: "const working = links.filter((link) => link.hears && link.heard);",
        replace: "const working = links.filter((link) => link.hears);",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("mixed", 15)],
    settled:
      "Elections and readmission need answers, which a one-way link does not deliver. The rule affects only availability while a link is one-way.",
  },
  "whole-heartbeat-with-a-new-view": {
    rule: "Only a peer that has reported the sender's view gets a voter state without the view's members.",
    edits: edit(
      "packages/core-quorum/src/short-form.ts",
      "if (compareViews(voterState.view, durable.view) === 0) nodes.push(node);",
      "if (voterState.view.term === durable.view.term) nodes.push(node);",
    ),
    breaks: "liveness",
    attempts: [seedsOf("mixed", 15)],
  },
  "short-heartbeat-echoes-absent-nodes": {
    rule: "A short voter state has the echoes of the nodes outside the view, by which the master fences them.",
    edits: edit(
      "packages/contracts/src/messages/short-voter-state.ts",
      "filter(({ node }) => !inView.has(node));",
      "filter(() => inView.size < 0);",
    ),
    breaks: "liveness",
    attempts: [seedsOf("machines-lost-host", 15)],
  },
  lifeguard: {
    rule: "A node whose own loop was late stretches its failure timeout.",
    edits: [
      {
        file: "packages/core-membership/src/own-health.ts",
        find: "const lateUs = excessUs > timing.tickUs ? excessUs : 0;",
        replace: "const lateUs = excessUs > timing.tickUs ? 0 : 0;",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("freeze-near-cut", 10)],
    settled: "It prevents false alarms, and no invariant depends on it.",
  },
  "goodbye-only-when-leaving": {
    rule: "A node says goodbye only when it stops as a whole, and not when only its membership process restarts.",
    edits: [
      {
        file: "packages/core-membership/src/send.ts",
        find: "if (state.isEvaluatorLeaving || alone) {",
        replace: "if (state.isEvaluatorLeaving || alone || state.leaving || !state.leaving) {",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("hand-over-in-trouble", 10)],
    settled:
      "A needless goodbye costs only a removal and a readmission. The simulated supervisors stop membership in order only when the whole node stops. The lab kills each process separately.",
  },
});
