import { guards, seedsOf } from "./mutation.ts";

const VM = "packages/core-vm/src";
const UNHEARD = [seedsOf("machines-unprotected-unheard", 150), seedsOf("machines-mixed-unprotected", 100)];

/** Guards for unprotected VMs, which keep running without a lease. */
export const UNPROTECTED = guards({
  "unprotected-is-not-fenced": {
    rule: "An unprotected VM is not started elsewhere when its host's lease is over.",
    edits: [
      {
        file: `${VM}/master/queries.ts`,
        find: "  if (unprotectedOn(context, record.vm) === node) return false;",
        replace: "",
      },
    ],
    attempts: UNHEARD,
  },
  "marked-before-open": {
    rule: "A VM's gates become endless only when every host has stored its mark.",
    edits: [
      {
        file: `${VM}/master/unprotected-marks.ts`,
        find: "nodes.every((node) =>",
        replace: "nodes.every((node) => true ||",
      },
    ],
    attempts: UNHEARD,
  },
  "marks-count": {
    rule: "A master that has not received a VM's own record relies on the hosts' marks.",
    edits: [{ file: `${VM}/cluster/marks.ts`, find: "of report.marks ?? [])", replace: "of [])" }],
    attempts: UNHEARD,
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
