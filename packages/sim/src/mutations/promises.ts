import { guards, seedsOf } from "./mutation.ts";

const PROMISE = "packages/core-quorum/src/promise.ts";
const ELECTION = "packages/core-quorum/src/election.ts";
const STATE = "packages/core-quorum/src/state.ts";
const STEP = "packages/core-quorum/src/step.ts";
const LEASE = "packages/core-quorum/src/lease.ts";
const TIMING = "packages/core-quorum/src/timing.ts";
const MASTERSHIP = "packages/core-quorum/src/mastership.ts";
const OUTGOING = "packages/core-quorum/src/outgoing.ts";
const QUORUM = "packages/contracts/src/cluster-config.ts";

/** Guards that prevent two masters: voter states, promises, leases and the end of a mastership. */
export const PROMISES = guards({
  "strict-majority": {
    rule: "Quorum is a strict majority of all votes.",
    edits: [
      {
        file: QUORUM,
        find: "return Math.floor(totalVotes / 2) + 1;",
        replace: "return Math.ceil(totalVotes / 2);",
      },
    ],
    attempts: [seedsOf("halves", 5, { nodes: 4 })],
  },
  "promise-wait": {
    rule: "A voter votes for no other node while its promise lasts.",
    edits: [
      {
        file: PROMISE,
        find: "return promise === null || promise.to === candidate;",
        replace: "return promise === null || promise.to !== state.durable.node || promise.to === candidate;",
      },
    ],
    attempts: [seedsOf("split-vote", 40)],
  },
  "promise-renewed": {
    rule: "Each new voter state from the node that a voter follows renews the voter's promise.",
    edits: [{ file: PROMISE, find: "    extendPromise(state, receivedAtUs);", replace: "    return;" }],
    attempts: [seedsOf("clean-cut", 5)],
  },
  "promise-from-vote": {
    rule: "A promise counts from the vote, if that is later than the last voter state received.",
    edits: [
      {
        file: ELECTION,
        find: "extendPromise(state, nowUs);",
        replace: "",
      },
    ],
    attempts: [seedsOf("unheard-after-the-votes", 60)],
  },
  "promise-after-restart": {
    rule: "After a restart within the same boot, a node's promise counts from that restart.",
    edits: [
      {
        file: STATE,
        find: `
    promiseUntilUs: start.nowUs + timing.promiseUs,`,
        replace: `
    promiseUntilUs: start.nowUs,`,
      },
    ],
    attempts: [seedsOf("deaf-voter-restarts", 10)],
  },
  "silence-after-reboot": {
    rule: "After a reboot, a node neither votes nor grants for T(1 + rho).",
    edits: [
      {
        file: STATE,
        find: "silentUntilUs: newBoot || durable.amnesic ? start.nowUs + timing.promiseUs : start.nowUs,",
        replace: "silentUntilUs: start.nowUs,",
      },
      {
        file: STATE,
        find: `
    promiseUntilUs: start.nowUs + timing.promiseUs,`,
        replace: `
    promiseUntilUs: start.nowUs + (newBoot ? 0 : timing.promiseUs),`,
      },
    ],
    attempts: [seedsOf("deaf-voter-reboots", 10)],
  },
  "reboot-ends-mastership": {
    rule: "A node that has rebooted does not resume an earlier mastership.",
    edits: [
      {
        file: STATE,
        find: "overTerm: newBoot && ownTerm ? durable.term : durable.overTerm,",
        replace: "overTerm: durable.overTerm,",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("reboot-near-cut", 10)],
  },
  "promise-to-itself": {
    rule: "A former master votes for no other node until its lease has ended or its gate is closed.",
    edits: [
      {
        file: PROMISE,
        find: "return nowUs < state.selfPromiseUntilUs ? { to: node, untilUs: state.selfPromiseUntilUs } : null;",
        replace: "return null;",
      },
    ],
    attempts: [seedsOf("votes-too-soon", 20)],
  },
  "drift-margin-lease": {
    rule: "A lease lasts T(1 - rho) and a promise T(1 + rho), to allow for clock drift.",
    edits: [
      { file: TIMING, find: "Math.floor(tokenUs * (1 - CLOCK_RATE_ERROR))", replace: "tokenUs" },
      { file: TIMING, find: "Math.ceil(tokenUs * (1 + CLOCK_RATE_ERROR))", replace: "tokenUs" },
    ],
    attempts: [seedsOf("clean-cut", 15, { tokenMs: 10_000 })],
  },
  "lease-from-echoed-time": {
    rule: "A lease counts from the time at which the acknowledged voter state was sent.",
    edits: [
      {
        file: LEASE,
        find: "raised(state.receivedBy, voterState.node, echo.received.atUs + leaseUs);",
        replace: "raised(state.receivedBy, voterState.node, state.lastNameUs + leaseUs);",
      },
    ],
    attempts: [seedsOf("clean-cut", 5)],
  },
  "echo-of-this-boot": {
    rule: "An echo counts only if it names a voter state of the current boot.",
    edits: [{ file: LEASE, find: "name.bootId === state.bootId && ", replace: "" }],
    attempts: [seedsOf("replays", 15)],
  },
  "repeated-ballot-not-heard": {
    rule: "A repeated or cached voter state is no sign of life, and acknowledges and renews nothing.",
    edits: [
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
    breaks: "any",
    attempts: [seedsOf("replays", 15), seedsOf("mixed", 15)],
    note: "Three checks are removed together: the replay window of the heartbeats, and the checks for a newer voter state in membership and in the quorum-evaluator.",
  },
  "retired-boot-not-heard": {
    rule: "A late voter state from a node's earlier boot is ignored.",
    edits: [
      {
        file: STEP,
        find: `if (retired.includes(voterState.name.bootId) && !isAliveAfterAll(state, last, voterState, nowUs))
    return false;`,
        replace: "",
      },
      {
        file: "packages/core-membership/src/receive.ts",
        find: 'if (envelope.incarnation < peer.incarnation) return "refused_stale_incarnation";',
        replace: "",
      },
    ],
    note: "Two checks are removed together: membership refuses an earlier incarnation, and the quorum-evaluator an earlier boot.",
    breaks: "any",
    attempts: [seedsOf("replays", 30)],
  },
  "stale-local-message-dropped": {
    rule: "The quorum-evaluator drops a voter state that has waited on the local bus for more than T/5.",
    edits: [{ file: STEP, find: " || nowUs - receivedAtUs > timing.staleUs", replace: "" }],
    attempts: [seedsOf("slow-orders-near-cut", 20), seedsOf("half-heard", 10)],
    settled:
      "A voter state carries its time of receipt, and promises, grants and reports count from that time, however late it is read. The service's loop also drops old messages before the core sees them.",
  },
  "acks-of-followers-only": {
    rule: "Only voters that follow the master in its term count towards the master lease.",
    edits: [{ file: LEASE, find: "if (follows && !tooOld", replace: "if (!tooOld" }],
    attempts: [seedsOf("split-vote", 10), seedsOf("mixed", 40)],
  },
  "persist-before-send": {
    rule: "A node stores its state before it sends it or acts on it (INV-6).",
    edits: [
      {
        file: "packages/core-quorum/src/loop.ts",
        find: "const refusal = this.#save();\n    if (refusal === null) this.#emit(result.effects);",
        replace:
          "this.#emit(result.effects);\n    const refusal = this.#save();\n    if (refusal === null) void 0;",
      },
    ],
    attempts: [seedsOf("split-vote", 5)],
  },
  "vote-persisted": {
    rule: "A vote that was sent survives a crash of the process that cast it (INV-6).",
    edits: [
      {
        file: STATE,
        find: `    durable: {
      ...durable,
      bootId: start.bootId,`,
        replace: `    durable: {
      ...durable,
      follows: null,
      bootId: start.bootId,`,
      },
    ],
    attempts: [seedsOf("unheard-after-the-votes", 20)],
  },
  "lapsed-mastership-is-over": {
    rule: "A mastership ends when its lease has been expired for T. The node then needs a higher term to be master again.",
    edits: [
      {
        file: MASTERSHIP,
        find: "if (state.masterLeaseEndUs === 0 || nowUs < state.masterLeaseEndUs + graceUs) return [];",
        replace: "if (graceUs >= 0) return [];",
      },
    ],
    breaks: "any",
    attempts: [seedsOf("clean-cut", 10), seedsOf("mixed", 30)],
  },
  "released-mastership-is-over": {
    rule: "A node stores that it has released its mastership, and never resumes it.",
    edits: [
      {
        file: MASTERSHIP,
        find: `  updateDurable(state, { overTerm: state.durable.term, successor: null });
  state.wonTerm = null;`,
        replace: "  state.wonTerm = null;",
      },
    ],
    breaks: "any",
    attempts: [seedsOf("hand-over-in-trouble", 10)],
  },
  "restarted-master-listens": {
    rule: "A restarted master continues only if a quorum shows that its lease has not been expired for T (ADR 3).",
    edits: [
      {
        file: MASTERSHIP,
        find: "if (hasQuorum && leaseUs + timing.tokenUs > nowUs) {",
        replace: "if (nowUs >= 0 || (hasQuorum && leaseUs > 0)) {",
      },
    ],
    attempts: [seedsOf("sleeping-master", 10)],
  },
  "release-waits-for-the-lease": {
    rule: "A node announces the release of its term only when its lease has ended or its gate is closed.",
    edits: [
      {
        file: OUTGOING,
        find: "durable.overTerm > 0 && nowUs >= state.selfPromiseUntilUs",
        replace: "durable.overTerm > 0",
      },
    ],
    attempts: [seedsOf("master-forgets", 20)],
  },
  "shut-before-release": {
    rule: "In a handover, the master releases its term only after the kernel has confirmed that the gate is closed.",
    edits: [
      {
        file: MASTERSHIP,
        find: "if (closing === null || wonTerm === null || confirmed === null) return null;\n  if (confirmed.term !== wonTerm || confirmed.generation !== durable.generation) return null;",
        replace: "if (closing === null || wonTerm === null) return null;\n  void confirmed;\n  void durable;",
      },
    ],
    attempts: [seedsOf("hand-over-unheard", 10)],
  },
  "shut-of-this-generation": {
    rule: "The confirmation of a close counts only if it has the term and generation of that close.",
    edits: [
      {
        file: MASTERSHIP,
        find: "if (confirmed.term !== wonTerm || confirmed.generation !== durable.generation) return null;",
        replace: "void durable;",
      },
    ],
    attempts: [seedsOf("hand-over-unheard", 20)],
  },
  "unconfirmed-shut-waits": {
    rule: "If a close is not confirmed, the master waits until its lease has ended.",
    edits: [
      {
        file: MASTERSHIP,
        find: "    if (nowUs < state.selfPromiseUntilUs) return [];\n    return [\n      release(",
        replace: "    return [\n      release(",
      },
    ],
    attempts: [seedsOf("hand-over-unheard", 10)],
  },
  "closing-renews-nothing": {
    rule: "A master's lease is not renewed while it closes its gate.",
    edits: [
      {
        file: LEASE,
        find: "if (state.wonTerm !== null && state.closing === null) {",
        replace: "if (state.wonTerm !== null) {",
      },
    ],
    breaks: "any",
    attempts: [seedsOf("hand-over-in-trouble", 15)],
    settled:
      "A closing master gives its failover-actuator no master lease in any case. Renewals would only prolong the wait for an unconfirmed close, which matters only if the failover-actuator never returns.",
  },
  "candidate-gives-up": {
    rule: "A candidate that has not won within three heartbeats releases its term.",
    edits: [
      {
        file: ELECTION,
        find: "return nowUs >= endUs ? [abandon(state, nowUs)] : [];",
        replace: "return nowUs >= endUs ? [] : [];",
      },
    ],
    breaks: "any",
    attempts: [seedsOf("split-vote", 15)],
    settled:
      "It only saves time. Voters accept any higher term, and a candidate that hears a master follows it, so an election succeeds anyway. The pre-vote also makes two candidates rare.",
  },
  "rank-is-a-delay": {
    rule: "A lower rank delays a candidacy by one heartbeat for each eligible node ahead, but never prevents it.",
    edits: [
      {
        file: ELECTION,
        find: "if (nowUs < state.mayStandSinceUs + standDelayUs(state, nowUs)) return [];",
        replace: "if (nodesAhead(state, nowUs).length > 0) return [];",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("cold-start", 5)],
  },
  "members-stand-first": {
    rule: "Members of the newest view become candidates before removed nodes do.",
    edits: [
      {
        file: ELECTION,
        find: "absent: bootId === undefined || !isMember(state, node, bootId) ? 1 : 0,",
        replace: "absent: 0,",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("removed-one-waits", 15)],
  },
  "master-lifts-its-term": {
    rule: "A master that hears a higher term from a joined node raises its own term above that.",
    edits: [
      {
        file: MASTERSHIP,
        find: 'if (voterState.amnesic || state.peerStates.get(voterState.node)?.state !== "joined") return null;',
        replace: "if (voterState.term >= 0) return null;",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("higher-term", 10)],
  },
  "promise-is-to-the-node": {
    rule: "A promise does not keep a voter from following the same node into a higher term.",
    edits: [
      {
        file: PROMISE,
        find: "return promise === null || promise.to === candidate;",
        replace: "return promise === null || candidate < 0;",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("higher-term", 10)],
  },
});
