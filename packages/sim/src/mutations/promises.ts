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
    rule: "A voter votes for nobody else while its promise runs.",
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
    rule: "The promise runs from the last receipt of a new voter state of Y.",
    edits: [{ file: PROMISE, find: "    extendPromise(state, receivedAtUs);", replace: "    return;" }],
    attempts: [seedsOf("clean-cut", 5)],
  },
  "promise-from-vote": {
    rule: "The promise runs from the later of the vote † and the last receipt.",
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
    rule: "After a restart in the same boot the promise runs anew from the restart †.",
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
    rule: "After a changed boot id the node is silent for T(1 + rho).",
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
    rule: "After a changed boot id the node is master of no earlier term.",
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
    rule: "Y's promise to itself ends with its lease and its shut gate.",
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
    rule: "A lease lasts T(1 - rho), a promise T(1 + rho).",
    edits: [
      { file: TIMING, find: "Math.floor(tokenUs * (1 - CLOCK_RATE_ERROR))", replace: "tokenUs" },
      { file: TIMING, find: "Math.ceil(tokenUs * (1 + CLOCK_RATE_ERROR))", replace: "tokenUs" },
    ],
    attempts: [seedsOf("clean-cut", 15, { tokenMs: 10_000 })],
  },
  "lease-from-echoed-time": {
    rule: "The lease counts from the echoed time.",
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
    rule: "A voter state is named by boot id and time †: an echo of another boot id is void.",
    edits: [{ file: LEASE, find: "name.bootId === state.bootId && ", replace: "" }],
    attempts: [seedsOf("replays", 15)],
  },
  "repeated-ballot-not-heard": {
    rule: "A repeated or cached voter state is not heard, acks nothing, renews nothing †.",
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
    note: "Three belts, removed together: the replay window of the heartbeats, membership's newest voter state, the evaluator's.",
  },
  "retired-boot-not-heard": {
    rule: "A late voter state of a boot that is over is not heard †.",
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
    note: "Two belts, removed together: membership refuses an incarnation that is over, the evaluator a boot that is.",
    breaks: "any",
    attempts: [seedsOf("replays", 30)],
  },
  "stale-local-message-dropped": {
    rule: "On the local bus every such message carries a stamp, and one older than T/5 is dropped.",
    edits: [{ file: STEP, find: " || nowUs - receivedAtUs > timing.staleUs", replace: "" }],
    attempts: [seedsOf("slow-orders-near-cut", 20), seedsOf("half-heard", 10)],
    settled:
      "The instant of receipt travels with the voter state, so promises, grants and reports count from it however late the process reads; the service's loop drops old messages before the core does. Kept as a second belt.",
  },
  "acks-of-followers-only": {
    rule: "The master lease counts voters of the same term that follow X.",
    edits: [{ file: LEASE, find: "if (follows && !tooOld", replace: "if (!tooOld" }],
    attempts: [seedsOf("split-vote", 10), seedsOf("mixed", 40)],
  },
  "persist-before-send": {
    rule: "Persist, then send, then act (INV-6).",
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
    rule: "A vote once sent survives a crash of the process that made it (INV-6).",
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
    rule: "A mastership whose lease has lapsed for T is over; only a higher term brings it back †.",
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
    rule: "A mastership that was released is over, persisted †.",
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
    rule: "A restarted master goes on only when a quorum shows that its lease has not lapsed for T (ADR 3).",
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
    rule: "A voter state says released only when the lease is over and the gate shut.",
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
    rule: "Hand-over: the gates are confirmed shut by reading the kernel back before the term is released.",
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
    rule: "The confirmation that counts is the one of this close: (term, generation).",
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
    rule: "A close that is not confirmed: the lease is waited out.",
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
    rule: "While it closes, a master's lease is not renewed.",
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
      "While it closes a node gives no master lease to its actuator whatever the acknowledgements say; renewed, only the fallback of an unconfirmed shut would never end, with an actuator dead for good.",
  },
  "candidate-gives-up": {
    rule: "A candidate that hasn't won in 3 heartbeats releases its term.",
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
      "A voter takes every higher term, and a candidate that hears a master gives way, so an election goes on over one that does not give up: what it saves is time. Pre-vote lets hardly two stand at once.",
  },
  "rank-is-a-delay": {
    rule: "Rank is a delay of one heartbeat per rank among those able, never a condition †.",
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
    rule: "Members of the newest view stand before removed ones †.",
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
    rule: "A master that hears a higher term from a joined node lifts its own above it.",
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
    rule: "While a promise runs, higher terms from others are ignored; its holder's own higher term is followed at once.",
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
