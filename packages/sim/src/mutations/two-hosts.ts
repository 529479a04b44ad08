import { guards, seedsOf } from "./mutation.ts";

const TWO_HOSTS = "packages/core-quorum/src/two-hosts.ts";
const PROVE_OFF = "packages/core-quorum/src/prove-off.ts";
const STATE = "packages/core-quorum/src/state.ts";

/** Guards that prevent split brain between two hosts without a third vote (ADR 42). */
export const TWO_HOSTS_GUARDS = guards({
  "alone-only-when-proved-off": {
    rule: "One of two hosts decides alone only when the other is proved to be off.",
    edits: [
      {
        file: PROVE_OFF,
        find: "  if (!cut || before?.cut === true) return null;",
        replace:
          '  if (cut) state.durable = { ...state.durable, other: { node: other.node, is: "off" } };\n  if (!cut || before?.cut === true) return null;',
      },
    ],
    attempts: [seedsOf("two-hosts-apart", 20, { nodes: 2 })],
  },
  "stopped-host-keeps-its-lease": {
    rule: "Of two hosts, one that has said goodbye is fenced only a token later, because as master it had a lease without a grant.",
    edits: [{ file: TWO_HOSTS, find: "state.otherStoppedAtUs = nowUs;", replace: "" }],
    attempts: [seedsOf("two-hosts-short-reign", 150, { nodes: 2 })],
  },
  "boots-wait-for-the-other": {
    rule: "A host that has booted decides nothing alone until it has met the other one.",
    edits: [
      {
        file: STATE,
        find: "const durable = newBoot ? withoutTwoHostRights(persisted) : persisted;",
        replace: "const durable = persisted;",
      },
    ],
    attempts: [seedsOf("two-hosts-boot-alone", 40, { nodes: 2 })],
  },
  "met-with-all-that-was-decided": {
    rule: "Two hosts count as having met only when each has everything that the other decided alone.",
    edits: [
      {
        file: TWO_HOSTS,
        find: ` || knowsMore(state, voterState))
    return null;
  updateDurable`,
        replace: `) return null;
  updateDurable`,
      },
    ],
    attempts: [seedsOf("two-hosts-short-meeting", 60, { nodes: 2 })],
  },
  "proof-after-the-last-sign-of-life": {
    rule: "A power device's answer counts only if it was requested after the host's last sign of life.",
    edits: [
      {
        file: TWO_HOSTS,
        find: "  if (provedOff.askedAtUs <= Math.max(heardAtUs, state.startedAtUs)) return null;",
        replace: "  void heardAtUs;",
      },
    ],
    attempts: [seedsOf("two-hosts-late-word", 60, { nodes: 2 })],
  },
  "one-has-the-head-start": {
    rule: "When two hosts could switch each other off, the one with the higher rank acts first.",
    edits: [
      {
        file: PROVE_OFF,
        find: "?.id !== durable.node) return headStart;",
        replace: "?.id !== durable.node) return 0;",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("two-hosts-head-start", 20, { nodes: 2 })],
  },
});
