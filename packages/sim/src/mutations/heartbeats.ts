import { edit, guards, seedsOf } from "./mutation.ts";

const FAILURE_DETECTOR = "packages/core-membership/src/failure-detector.ts";

/** Guards in membership: which datagrams it accepts, and which peers it declares failed. */
export const HEARTBEATS = guards({
  "sockets-read-before-the-clock": {
    rule: "A tick comes when everything that had arrived before it has been read: a thawed process takes nobody for silent.",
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
      "A thawed master that takes unread peers for silent removes them and takes them back: time, and no invariant. The loop's own test misses it.",
  },
  "joined-means-both-ways": {
    rule: "A peer is joined when heard in both directions.",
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
      "Standing, voting and coming back ask for voter states that answer, which one direction does not give: a node that counts too many as joined asks in vain. Availability while a way is one-way.",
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
    rule: "When its own loop was late a node blames itself first and stretches its failure timeout.",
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
    rule: "A goodbye is said only when the node really goes, not when membership alone restarts.",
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
      "Said in haste it costs a removal and a return. The simulator's supervisors say it only when a node really leaves, so nothing tries it there; the lab kills each process alone.",
  },
});
