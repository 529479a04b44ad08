import { edit, guards, seedsOf } from "./mutation.ts";

const CORE = "packages/core-vm/src";
const AGENT = `${CORE}/agent/disk-doubts.ts`;
const attempts = [seedsOf("tool-start-cases", 13)];

/** Guards that keep a VM from starting with an image that a snapshot, a merge or a copy has left behind (ADR 109). */
export const DISK_DOUBT_GUARDS = guards({
  "doubt-blocks-the-start": {
    rule: "The master places no VM of which a disk is in doubt.",
    edits: edit(`${CORE}/master/place.ts`, "doubts.length > 0 &&", "false &&"),
    attempts,
  },
  "failover-examines-images": {
    rule: "A host examines the images of a VM that its last host has not released.",
    edits: edit(AGENT, "ordered.released === null", "false"),
    attempts,
  },
  "restart-examines-images": {
    rule: "The images are examined after a crash of the VM or of its host.",
    edits: edit(AGENT, "return isOrderly &&", "return true &&"),
    attempts,
  },
  "doubt-is-stored": {
    rule: "A host that refuses a start for a doubt stores it in the VM's record.",
    edits: edit(AGENT, "diskDoubts: { definition, disks }, ", ""),
    attempts,
  },
  "choice-holds-once": {
    rule: "An administrator's choice of an image ends with the start that it was made for.",
    edits: edit(AGENT, "if (facts.record === null) return;", "return;"),
    attempts,
  },
});
