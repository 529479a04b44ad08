import { edit, guards, seedsOf } from "./mutation.ts";

const INPUTS = "packages/core-vm/src/master/inputs.ts";
const SENDER = "packages/core-vm/src/report-sender.ts";
const CASES = [seedsOf("message-cases", 6)];

/** The guards of the messages that only say that nothing has changed (ADR 71). */
export const UNCHANGED_MESSAGE_GUARDS = guards({
  "repetition-needs-its-body": {
    rule: "The repetition of a report that a host has missed proves nothing.",
    edits: edit(INPUTS, "return !isKnown && isNewer(state, report);", "return false;"),
    attempts: CASES,
  },
  "repetition-of-the-same-assignment": {
    rule: "A host takes the repetition of an assignment only if it has that assignment.",
    edits: edit(
      "packages/core-vm/src/agent/step.ts",
      " || !samePlacement(state.assignment, input.assignment)",
      "",
    ),
    attempts: CASES,
  },
  "whole-report-without-a-lease": {
    rule: "A host without a lease sends its whole report.",
    edits: edit(SENDER, ' || leaseVerdict(host, nowUs) !== "yes"', ""),
    attempts: CASES,
  },
  "whole-report-for-a-silent-member": {
    rule: "Reports are sent whole while a member is silent, because it may have lost the body.",
    edits: edit(SENDER, "relocator.cluster.reports[node] !== undefined && !silent.has(node)", "true"),
    attempts: CASES,
  },
  "hearing-a-lost-host-causes-a-pass": {
    rule: "The master reviews its proofs when it hears a host outside the view.",
    edits: edit(INPUTS, 'quorumStatus?.members.includes(node) !== true ? "batch"', 'false ? "batch"'),
    attempts: CASES,
  },
});
