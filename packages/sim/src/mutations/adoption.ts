import { edit, guards, seedsOf } from "./mutation.ts";

const CORE = "packages/core-vm/src";
const ADOPTION = `${CORE}/agent/adoption.ts`;
const REUSE = `${CORE}/commands/reused-name.ts`;
const attempts = [seedsOf("adoption-cases", 12)];
const IN_PLACE = [seedsOf("adoption-in-place", 10)];
const NETWORKS = [seedsOf("host-networks", 5)];

/** The guards of an adoption in place, and of VMs on their host's own network (ADR 116). */
export const ADOPTION_GUARDS = guards({
  "adopted-process-is-ungated": {
    rule: "A VM in libvirt's process starts elsewhere only after proof that its host is off.",
    edits: edit(ADOPTION, "gated: false", "gated: true"),
    attempts: [seedsOf("adoption-cut-off", 5)],
  },
  "successor-has-a-later-placement": {
    rule: "An adopted VM outranks the earlier VM of its name, and reuses no released placement.",
    edits: edit(ADOPTION, "earlier.placement.number + 1", "earlier.placement.number"),
    breaks: "any",
    attempts: IN_PLACE,
  },
  "successor-ignores-earlier-orders": {
    rule: "Orders for the earlier VM of a name do not reach the adopted one.",
    edits: edit(`${CORE}/agent/step.ts`, "if (isForPredecessor(state, order)) continue;", ""),
    attempts,
  },
  "successor-obeys-after-an-outage": {
    rule: "An adopted VM whose host was out of the view obeys every order.",
    edits: edit(ADOPTION, " || wasOut || ", " || "),
    attempts,
  },
  "successor-is-recognised": {
    rule: "The master drops a forgotten VM from its table once a running domain has its name.",
    edits: edit(`${CORE}/master/recognise.ts`, "    dropPredecessor(context, vm);", ""),
    breaks: "any",
    attempts: IN_PLACE,
  },
  "successor-keeps-a-newer-record": {
    rule: "An adoption does not replace a newer record on its host.",
    edits: edit(ADOPTION, " || compareRecords(record, earlier) > 0", ""),
    attempts,
  },
  "predecessor-has-ended": {
    rule: "A running domain gets an earlier VM's name only once that VM has ended.",
    edits: edit(REUSE, "if (!isGivenUp(earlier)) return notEnded(vm);", ""),
    attempts,
  },
  "predecessor-has-no-watchdog": {
    rule: "A running domain does not inherit a watchdog guarantee.",
    edits: edit(REUSE, "earlier.watchdogUs !== undefined", "false"),
    attempts,
  },
  "reuse-needs-all-hosts": {
    rule: "A running domain gets an earlier VM's name only while all hosts are members.",
    edits: edit(`${CORE}/commands/view.ts`, "if (away.length > 0)", "if (false)"),
    attempts,
  },
  "new-names-need-the-upgrade": {
    rule: "Neither a reused name nor one beyond ASCII is accepted beside a host with 1.1.0.",
    edits: edit(`${CORE}/commands/view.ts`, "if (older.length === 0) return null;", "return null;"),
    attempts,
  },
  "host-network-binds": {
    rule: "A VM on its host's own network is neither moved nor started elsewhere.",
    edits: edit(`${CORE}/master/host-networks.ts`, "rules).length > 0;", "rules).length < 0;"),
    breaks: "liveness",
    attempts: NETWORKS,
  },
  "host-network-needs-no-lease": {
    rule: "A VM that its network keeps on its host runs on without a quorum.",
    edits: edit("packages/contracts/src/vm/binding.ts", '"network" : null', "null : null"),
    breaks: "liveness",
    attempts: [seedsOf("host-networks", 10)],
  },
  "older-vms-leave-their-network": {
    rule: "A VM from 1.1.0 on such a network keeps its failover.",
    edits: edit("packages/contracts/src/vm/host-networks.ts", "?? keepsNetworks !== true", "?? false"),
    breaks: "liveness",
    attempts: NETWORKS,
  },
});
