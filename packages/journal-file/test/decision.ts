import type { Decision } from "@quorate/contracts";

const BOOT = "0123456789abcdef";

/** Builds a decision for tests. By default it comes from node 4's membership service and has no event. */
export function decisionOf(given: Partial<Decision> & { seq: number }): Decision {
  return {
    run: `${BOOT}/membership/7-1`,
    service: "membership",
    node: 4,
    bootId: BOOT,
    wallMs: given.seq,
    monoUs: given.seq * 1000,
    code: "silent",
    message: "silent",
    facts: {},
    event: null,
    old: null,
    new: null,
    eventId: null,
    causeId: null,
    term: null,
    view: null,
    config: null,
    ...given,
  };
}
