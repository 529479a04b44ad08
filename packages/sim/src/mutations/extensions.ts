import { edit, guards, seedsOf } from "./mutation.ts";

const EXTENDER = "packages/core-failover/src/extender.ts";
const ADDRESS = "packages/core-failover/src/extensions.ts";
const VMS = "packages/core-vm/src/agent/extensions.ts";
const CASES = [seedsOf("extension-cases", 14)];
const HARMLESS = [seedsOf("stall-harmless", 10)];
const TROUBLE = [seedsOf("stall-in-trouble", 60)];

/** Guards of the extension thread, and of what the cores make of its announcements (ADR 75). */
export const EXTENSION_GUARDS = guards({
  "extension-ends-with-lease": {
    rule: "An extension's timeout is lease end - end of the permit - two ticks.",
    edits: edit(EXTENDER, "grant.leaseEndUs - permitEndUs - 2", "grant.leaseEndUs - this.#deps.nowUs() - 2"),
    attempts: TROUBLE,
  },
  "extension-without-gap": {
    rule: "A lease that has expired is not continued by an extension.",
    edits: edit(EXTENDER, "  if (nowUs >= openUntilUs) return null;\n", ""),
    attempts: TROUBLE,
  },
  "extension-announced-first": {
    rule: "An extension is announced before its transaction is sent.",
    edits: edit(EXTENDER, "    this.#deps.announce({ grant, openings, isConfirmed: false });\n", ""),
    attempts: CASES,
  },
  "extension-decided-behind-permit": {
    rule: "An extension is decided again once its permit exists.",
    edits: [
      { file: EXTENDER, find: "this.#extend(permit, this", replace: "this.#extend(decision, permit, this" },
      {
        file: EXTENDER,
        find: "#extend(permit: number, permitEndUs: number): void {\n    const decision = this.#decide();",
        replace: "#extend(decision, permit, permitEndUs) {",
      },
    ],
    attempts: CASES,
  },
  "extension-not-after-withdrawal": {
    rule: "A lease that was withdrawn is not continued by an extension.",
    edits: edit(EXTENDER, "this.#voidUntil(grant.stampUs);", ";"),
    attempts: CASES,
  },
  "extension-not-after-suspend": {
    rule: "A lease from before a suspend is not continued by an extension.",
    edits: edit(EXTENDER, "this.#deps.suspendedUs() > 0", "false"),
    attempts: CASES,
  },
  "extension-not-after-close": {
    rule: "A grant that orders a close extends nothing.",
    edits: edit(EXTENDER, " && !grant.close", ""),
    attempts: CASES,
  },
  "extension-of-same-lease": {
    rule: "The address is extended only in the same term and generation, and VMs in no older term.",
    edits: edit(EXTENDER, " || !isSameLease", ""),
    attempts: CASES,
  },
  "extension-under-fresh-grant": {
    rule: "A grant that arrived late extends nothing.",
    edits: edit(EXTENDER, "!isFresh || ", ""),
    attempts: CASES,
  },
  "extended-vm-may-be-open": {
    rule: "A VM's gate counts as open until the end of every announced extension.",
    edits: edit(VMS, "facts.openUntilUs = Math.max(facts.openUntilUs, leaseEndUs + graceUs);", ""),
    attempts: HARMLESS,
  },
  "extended-address-may-be-open": {
    rule: "The address's gate counts as open until the end of every announced extension.",
    edits: [
      { file: ADDRESS, find: "Math.max(gate.extendedUntilUs, grant.leaseEndUs)", replace: "0" },
      { file: ADDRESS, find: "Math.max(gate.openUntilUs, grant.leaseEndUs)", replace: "gate.openUntilUs" },
    ],
    attempts: TROUBLE,
  },
  "extended-lease-has-not-lapsed": {
    rule: "The VM core learns of extensions before it looks for lapses.",
    edits: edit("packages/core-vm/src/agent/step.ts", 'if (input.kind !== "extended") ', ""),
    breaks: "liveness",
    attempts: HARMLESS,
  },
  "only-wanted-gates-extended": {
    rule: "A gate that is to be closed, or is left to expire, is not extended.",
    edits: [
      { file: VMS, find: " && wanted.network", replace: "" },
      { file: VMS, find: " && wanted.storage", replace: "" },
    ],
    attempts: TROUBLE,
  },
  "endless-gates-not-extended": {
    rule: "The gate of an unprotected VM is not extended, because that would give it an end.",
    edits: edit(VMS, "wanted.endless === true || facts.openUntilUs === ENDLESS_US", "false"),
    breaks: "liveness",
    attempts: TROUBLE,
  },
});
