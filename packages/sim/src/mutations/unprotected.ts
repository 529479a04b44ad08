import { edit, guards, seedsOf } from "./mutation.ts";

const VM = "packages/core-vm/src";
const UNHEARD = [seedsOf("machines-unprotected-unheard", 150), seedsOf("machines-mixed-unprotected", 100)];
const CASES = [seedsOf("mark-cases", 18)];
const HOST = `${VM}/agent/protection.ts`;
const MARKS = `${VM}/master/unprotected-marks.ts`;
const QUERIES = `${VM}/master/queries.ts`;

/** Guards for the marks, with which VMs keep running without a lease (ADR 114). */
export const UNPROTECTED = guards({
  "unprotected-is-not-fenced": {
    rule: "An unprotected VM is not started elsewhere when its host's lease is over.",
    edits: [
      {
        file: `${VM}/master/queries.ts`,
        find: "  if (mayRunUnprotected(context, node, record.vm)) return false;",
        replace: "",
      },
    ],
    attempts: UNHEARD,
  },
  "marked-before-open": {
    rule: "A VM's gates become endless only when its mark is committed.",
    edits: edit(MARKS, "return samePlacement(placement, record.placement) &&", "return true ||"),
    attempts: UNHEARD,
  },
  "committed-mark-is-this-one": {
    rule: "An earlier mark in the cluster's records does not count for a later one.",
    edits: edit(MARKS, " && unprotected?.revision === record.unprotected.revision", ""),
    attempts: CASES,
  },
  "mark-outlasts-a-reused-name": {
    rule: "A new VM with the name of a forgotten one that has a mark waits for every silent host.",
    edits: edit(MARKS, " || (entryOf(context, vm)?.createdBy ?? 0) > 0", ""),
    attempts: CASES,
  },
  "only-bound-vms-are-marked": {
    rule: "A VM that another host can start gets no mark, unless a stop takes the quorum away.",
    edits: edit(HOST, 'assignment.mayMark === "all" ? "departure" : null', '"departure"'),
    breaks: "liveness",
    attempts: [seedsOf("bound-runs-on", 2)],
  },
  "no-own-marks-beside-the-previous-release": {
    rule: "No host marks a VM by itself while another runs 1.1.0, or is about to.",
    edits: edit(MARKS, "isPreviousRelease(reports[each]) || ", ""),
    attempts: CASES,
  },
  "stopped-host-keeps-its-power": {
    rule: "A host on which a stop of Quorate has left a VM running is not switched off for another VM.",
    edits: edit(MARKS, " || record.unprotected?.stays === true", ""),
    attempts: CASES,
  },
  "records-before-disowning": {
    rule: "A master that has not read the records takes no VM from a silent host, which may have a mark for it.",
    edits: [
      ...edit(`${VM}/master/recognise.ts`, "!everybody && !isDesiredRead(context)", "false"),
      // This covers the guard, unless the VM is forgotten.
      ...edit(`${VM}/master/recognise.ts`, "entry.mayBeRecognised = true;", "entry.mayBeRecognised = false;"),
    ],
    attempts: CASES,
  },
  "sole-host-is-noted": {
    rule: "A silent host is ruled out for a VM with a local disk only if its record says that no other was given it.",
    edits: [
      ...edit(QUERIES, " || newest.record.soleHost !== newest.node", ""),
      ...edit(QUERIES, "vm)?.soleHost === newest.node", "vm) !== null"),
    ],
    attempts: CASES,
  },
  "sole-host-has-answered": {
    rule: "Only the host's own answer shows that a VM's disk is still local.",
    edits: edit(QUERIES, " && isConfirmed ? newest.node", " ? newest.node"),
    attempts: CASES,
  },
  "sole-host-ends-with-a-move": {
    rule: "A host that a VM has migrated away from is not its sole host.",
    edits: edit(QUERIES, "newest.record.released?.to == null && ", ""),
    attempts: CASES,
  },
  "sole-host-ends-with-the-local-disk": {
    rule: "A host stops counting as the sole one when the VM's disk is no longer local, as after a merge.",
    edits: edit(HOST, "  forgetSoleHost(facts);", ""),
    attempts: CASES,
  },
  "sole-host-needs-the-committed-disk": {
    rule: "A host counts as the sole one only if the disk has been local since the record that was committed.",
    edits: edit(HOST, 'if (stage !== "open") return true;', 'if (stage !== "open") return false;'),
    attempts: CASES,
  },
  "sole-host-ends-with-a-command": {
    rule: "A definition without a local disk ends the sole host, even if a later one has such a disk again.",
    edits: edit(`${VM}/desired.ts`, "...(endsSoleHost && { soleHost: undefined }),", ""),
    attempts: CASES,
  },
  "sole-host-of-a-new-name-only": {
    rule: "A new VM has a sole host only if no other VM has had its name.",
    edits: edit(`${VM}/desired.ts`, "isFirst ? node : undefined", "node"),
    attempts: CASES,
  },
  "poweroff-shuts-marked-guests-down": {
    rule: "A host without a quorum powers off only after the guests that run on have shut down.",
    edits: edit(
      `${VM}/agent/host-stop.ts`,
      "(leaving.hostStaysUp !== true && !leaving.keepsLocal)",
      "(false)",
    ),
    breaks: "liveness",
    attempts: [seedsOf("departure-in-turn", 3, { nodes: 3 })],
  },
  "end-before-protected": {
    rule: "A VM counts as protected again only when its gates have an end.",
    edits: [
      {
        file: `${VM}/agent/protection.ts`,
        find: " || facts.openUntilUs === ENDLESS_US) return;",
        replace: ") return;",
      },
    ],
    attempts: UNHEARD,
  },
  "settled-before-protected": {
    rule: "A VM counts as protected again only when the writes that passed its gate have reached the storage.",
    edits: [
      { file: `${VM}/agent/protection.ts`, find: "context.nowUs < settledUs", replace: "context.nowUs < 0" },
    ],
    attempts: [seedsOf("machines-protected-while-fenced", 10)],
  },
  "unprotected-is-not-overtaken": {
    rule: "An unprotected VM keeps its memory when its host comes back while another one is away.",
    edits: [
      { file: `${VM}/master/recognise.ts`, find: '?.stage === "open"', replace: '?.stage === "never"' },
    ],
    breaks: "liveness",
    attempts: [seedsOf("machines-unprotected", 100)],
  },
});
