import { type Edit, guards, seedsOf } from "./mutation.ts";

const GRANT = "packages/core-failover/src/grant.ts";
const PLAN_GATE = "packages/core-failover/src/plan-gate.ts";
const PLAN_ADDRESS = "packages/core-failover/src/plan-address.ts";
const PLAN_FILES = "packages/core-failover/src/plan-files.ts";
const LEASE_GATE = "packages/host/src/gate/lease-gate.ts";
const REPORT = "packages/core-failover/src/report.ts";

/**
 * Removes the local bus's guarantee that messages between two processes stay in order, which is the first line of
 * defence of some rules.
 */
const IN_ORDER: Edit = {
  file: "packages/sim/src/host/local-bus.ts",
  find: "const atUs = Math.max(this.time.nowUs + this.deps.delayUs(), (bySender.get(from) ?? 0) + 1);",
  replace: "const atUs = this.time.nowUs + this.deps.delayUs();",
};

/** Makes the gate assume that the permit prepared for the next renewal expires when it was meant to. */
const TRUST_PERMIT_END: Edit = {
  file: LEASE_GATE,
  find: "endUs: acknowledgedUs + next.timeoutMs * 1_000",
  replace: "endUs: acknowledgedUs + spareUs",
};

/** Guards between a decision and the network: grants, the kernel's gate, the order of steps and the marker file. */
export const GATES = guards({
  "permit-on-renewals": {
    rule: "A renewal consumes its permit in the transaction that opens the gate, so that a delayed renewal fails.",
    edits: [
      { file: LEASE_GATE, find: "timeoutMs: Math.floor(permitUs / 1_000)", replace: "timeoutMs: 3_600_000" },
      { file: LEASE_GATE, find: "timeoutMs: Math.floor(spareUs / 1_000)", replace: "timeoutMs: 3_600_000" },
      TRUST_PERMIT_END,
    ],
    attempts: [seedsOf("frozen-command", 15)],
  },
  "kept-permit-runs-out": {
    rule: "A permit that is prepared for the next renewal expires soon after that renewal is due.",
    edits: [
      { file: LEASE_GATE, find: "timeoutMs: Math.floor(spareUs / 1_000)", replace: "timeoutMs: 3_600_000" },
      TRUST_PERMIT_END,
    ],
    attempts: [seedsOf("frozen-command", 15)],
  },
  "permit-deducted": {
    rule: "A gate's timeout is the end of the lease minus the end of the permit and two kernel ticks.",
    edits: [
      {
        file: LEASE_GATE,
        find: "Math.floor((request.leaseEndUs - permit.endUs - 2 * this.#tickUs) / 1_000)",
        replace: "Math.floor((request.leaseEndUs - this.#context.nowUs()) / 1_000)",
      },
    ],
    attempts: [seedsOf("frozen-command", 20)],
  },
  "clock-read-after-the-permit": {
    rule: "The clock is read only after the kernel has acknowledged the permit.",
    edits: [
      {
        file: LEASE_GATE,
        find: "    const answer = await this.#filter.permit({ number, timeoutMs: Math.floor(permitUs / 1_000) });",
        replace:
          "    const nowUs = this.#context.nowUs();\n    const answer = await this.#filter.permit({ number, timeoutMs: Math.floor(permitUs / 1_000) });",
      },
      {
        file: LEASE_GATE,
        find: "endUs: this.#context.nowUs() + permitUs",
        replace: "endUs: nowUs + permitUs",
      },
    ],
    attempts: [seedsOf("frozen-command", 60)],
  },
  "shut-overtakes-an-opening": {
    rule: "A close cancels an opening of the gate that is in flight.",
    edits: [
      {
        file: LEASE_GATE,
        find: 'if (this.#epoch !== epoch) return refused("overtaken", "the gate was shut or loaded in between");',
        replace: "",
      },
      {
        file: LEASE_GATE,
        find: 'if (this.#epoch !== epoch)\n      return refused("overtaken", "the gate was shut or loaded before its turn came");',
        replace: "void epoch;",
      },
      {
        file: "packages/sim/src/host/kernel.ts",
        find: '    this.leaseUntilUs = Number.NEGATIVE_INFINITY;\n    this.permits.clear();\n    return { kind: "done" };',
        replace: '    this.leaseUntilUs = Number.NEGATIVE_INFINITY;\n    return { kind: "done" };',
      },
    ],
    attempts: [seedsOf("hand-over-unheard", 30), seedsOf("hand-over-in-trouble", 30)],
    settled:
      "A close deletes the permit that the opening needs, no opening is ordered during a close, and the permit limits any delay (`permit-on-renewals`). Even with the permit left in the kernel, 60 seeds violated nothing.",
  },
  "close-is-sticky": {
    rule: "After a close, grants of that or an older generation open no gate, even after a restart.",
    edits: [
      {
        file: GRANT,
        find: "if (grant.close || compareGrantNames(grant, state.closed) <= 0) {",
        replace: "if (grant.close) {",
      },
      { file: GRANT, find: "if (backwards || beforeClosed) {", replace: "if (backwards && beforeClosed) {" },
      {
        file: GRANT,
        find: "if (known !== null && compareGrantNames(name, known) === 0 && grant.stampUs < known.stampUs) {",
        replace: "if (known !== null && grant.stampUs < 0) {",
      },
      {
        file: "packages/core-failover/src/state.ts",
        find: "    closed,\n    closedPersisted: closed,",
        replace: "    closed: null,\n    closedPersisted: closed,",
      },
      IN_ORDER,
    ],
    attempts: [seedsOf("hand-over-in-trouble", 1500)],
    note: "The local bus keeps each process's messages in order, so no older grant follows a close. That order is removed too; no seed catches its removal alone.",
  },
  "stale-stamps-dropped": {
    rule: "The failover-actuator drops a grant that is older than T/5.",
    edits: [
      {
        file: GRANT,
        find: "if (nowUs - grant.stampUs > timing.messageAgeLimitUs || grant.stampUs <= state.voidUntilUs) {",
        replace: "if (grant.stampUs <= state.voidUntilUs) {",
      },
    ],
    attempts: [seedsOf("slow-orders-near-cut", 100)],
    settled:
      "A grant states the end of its lease on the host's own clock, and never replaces a newer one, so a late grant opens only what is still granted. Without the guard, 1,500 seeds violated nothing.",
  },
  "lease-ends-at-the-actuator": {
    rule: "The gate is opened only while the lease is valid.",
    edits: [
      { file: GRANT, find: "if (leaseEndUs <= nowUs) {", replace: "if (leaseEndUs < 0) {" },
      { file: PLAN_GATE, find: "if (leaseEndUs - nowUs <= renewal.minimumUs) return;", replace: "" },
      {
        file: LEASE_GATE,
        find: "if (request.leaseEndUs - startedUs - deductionUs < this.#tickUs) return tooShort(request, startedUs);",
        replace: "",
      },
      {
        file: LEASE_GATE,
        find: "if (timeoutMs * 1_000 < this.#tickUs) return tooShort(request, this.#context.nowUs());",
        replace: "",
      },
      {
        file: LEASE_GATE,
        find: "const timeoutMs = Math.floor((request.leaseEndUs - permit.endUs - 2 * this.#tickUs) / 1_000);",
        replace:
          "const timeoutMs = Math.max(500, Math.floor((request.leaseEndUs - permit.endUs - 2 * this.#tickUs) / 1_000));",
      },
    ],
    attempts: [seedsOf("clean-cut", 10), seedsOf("slow-orders-near-cut", 30)],
  },
  "gate-before-address": {
    rule: "The gate is closed before the address is removed.",
    edits: [
      {
        file: PLAN_ADDRESS,
        find: "if (mayTakeDown(context.state, context.nowUs)) remove(context, facts);",
        replace: "remove(context, facts);",
      },
    ],
    attempts: [seedsOf("hand-over-in-trouble", 10)],
  },
  "shut-confirmed-by-reading-back": {
    rule: "The failover-actuator confirms a close only after it has read the gate back from the kernel.",
    edits: [
      {
        file: PLAN_GATE,
        find: "if (compareGrantNames(closedPersisted, closed) < 0 || compareGrantNames(gate.readBackFor, closed) < 0)\n    return;",
        replace: "void closedPersisted;\n  void gate;",
      },
    ],
    attempts: [seedsOf("hand-over-in-trouble", 15)],
  },
  "clean-means-shut-and-gone": {
    rule: "A node reports that it is clean only after it has seen its gates closed and its addresses gone.",
    edits: [
      {
        file: REPORT,
        find: 'return gone && gateNow(state, nowUs) === "shut" ? state.grant.term : null;',
        replace: 'return gone || gateNow(state, nowUs) !== "shut" ? state.grant.term : state.grant.term;',
      },
    ],
    attempts: [seedsOf("out-and-back", 15)],
    settled:
      "The quorum-evaluator also requires a closed gate before it reports the node as clean, and the address's gate depends on the master lease, not on the view. `clean-before-the-return` covers the same rule for VMs.",
  },
  "lapse-shuts": {
    rule: "The gate is closed as soon as the lease has ended.",
    edits: [
      {
        file: PLAN_GATE,
        find: `    case "release":
      planClose(context);
`,
        replace: `    case "release":
`,
      },
    ],
    breaks: "any",
    attempts: [seedsOf("clean-cut", 10), seedsOf("hand-over-in-trouble", 10)],
    settled:
      "The kernel closes the gate by itself before the lease ends. An explicit close matters only when a grant is withdrawn early, which `shut-before-release` covers.",
  },
  "address-not-open-without-tables": {
    rule: "While its nftables table is missing, a node gives up the address as if it had no lease.",
    edits: [
      {
        file: PLAN_ADDRESS,
        find: 'if (isUnguarded(context.state) && facts.seen !== "absent" && facts.seen !== "unknown") {',
        replace: 'if (isUnguarded(context.state) && facts.seen === "absent") {',
      },
      {
        file: PLAN_ADDRESS,
        find: 'if (state.gate.tables !== "intact" || !isLockSettled(context, verdict)) return;',
        replace: "if (!isLockSettled(context, verdict)) return;",
      },
    ],
    attempts: [seedsOf("mixed", 15)],
    settled:
      "Without the table no gate holds the address, so the rule only shortens a hole that protocol.md lists, which the simulator counts but does not report as a violation. `npm run chaos -- --only ruleset-flushed` tests it in the lab.",
  },
  "foreign-holder-keeps-the-address-away": {
    rule: "A master does not add the address if another computer answers the probe for it.",
    edits: [
      {
        file: "packages/core-failover/src/apply.ts",
        find: `  if (outcome.foreignMac === null) {
    // Without a link`,
        replace: `  if (outcome.foreignMac === null || outcome.foreignMac !== "") {
    // Without a link`,
      },
    ],
    attempts: [seedsOf("foreign-answers", 5)],
  },
  "foreign-holder-outlasts-a-lost-link": {
    rule: "A probe without a link does not show that the foreign computer is gone.",
    edits: [
      {
        file: "packages/core-failover/src/apply.ts",
        find: 'seen === "down" && facts.foreign?.onProbe === true',
        replace: "false",
      },
    ],
    attempts: [seedsOf("foreign-answers", 20)],
    settled:
      "The simulator sees it only if the address is added long after a probe that had no link, which no generator is known to reach. `core-failover/test/failover.test.ts` fails without the guard.",
  },
  "marker-check": {
    rule: "A marker file of an older term counts as missing, so the service is treated as moved, not as restarted.",
    edits: [
      {
        file: PLAN_FILES,
        find: 'return seen.kind === "absent" || (seen.kind === "ours" && seen.term < term);',
        replace: 'return seen.kind === "absent" && term >= 0;',
      },
    ],
    breaks: "any",
    attempts: [seedsOf("higher-term", 10)],
  },
});
