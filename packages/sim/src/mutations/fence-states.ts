import { edit, guards, seedsOf } from "./mutation.ts";

const STATES = "packages/core-vm/src/agent/fence-states.ts";
const attempts = [seedsOf("fence-state-cases", 7)];

/** Guards on the answers with which the gate monitor spares a VM (ADR 105). */
export const FENCE_STATE_GUARDS = guards({
  "no-answer-before-the-instances": {
    rule: "The gate monitor gets no answer until the host's instances are known.",
    edits: edit(STATES, "state.instancesSeenAtUs === null", "false"),
    attempts,
  },
  "spared-only-with-a-lease": {
    rule: "A running VM is spared the isolation only while its host has a lease.",
    edits: edit(STATES, "hasLease && ", ""),
    attempts,
  },
  "not-spared-after-being-out": {
    rule: "A new lease spares no VM of a host that has been out of the view.",
    edits: edit(STATES, " && !facts.wasOut", ""),
    attempts,
  },
  "spared-only-after-the-pause": {
    rule: "A VM is not left to its gate while its pause is under way or has failed.",
    edits: edit(STATES, " && !isPausing", ""),
    attempts,
  },
  "spared-only-with-clean-storage": {
    rule: "A paused VM is not left to its gate until its queued writes are discarded.",
    edits: edit(STATES, ' && facts.storage === "clean"', ""),
    attempts,
  },
});
