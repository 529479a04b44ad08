import { edit, guards, seedsOf } from "./mutation.ts";

const MASTER = "packages/core-vm/src/master";
const QUERIES = `${MASTER}/queries.ts`;
const PLACEMENT = edit(`${MASTER}/place.ts`, "      !isTooOld(context.known, node, record) &&\n", "");
const UNIT_TEST = "`core-vm/test/older-host.test.ts` fails without the guard.";

/** The guards against a host whose version would run a VM on NFS or on a SAN without fencing its storage. */
export const OLDER_HOST_GUARDS = guards({
  "no-start-on-an-older-host": {
    rule: "A VM is not placed on a host that is too old to fence its storage.",
    edits: PLACEMENT,
    breaks: "liveness",
    attempts: [seedsOf("nfs-older-spare", 10)],
  },
  "no-move-to-an-older-host": {
    rule: "A VM is not moved to a host that is too old to fence its storage.",
    edits: [
      ...edit(`${MASTER}/begin-moves.ts`, "if (isTooOld(context.known, to, record))", "if (false)"),
      ...edit(`${MASTER}/move-targets.ts`, "if (isTooOld(context.known, target, record)) return false;", ""),
      ...PLACEMENT,
    ],
    breaks: "liveness",
    attempts: [seedsOf("nfs-older-target", 10)],
    note: "The request, the target and the placement are each checked, so all three checks are removed.",
  },
  "older-host-needs-proof": {
    rule: "An expired lease does not fence a host that is too old for the VM's storage.",
    edits: edit(QUERIES, "isGated(record) && !isTooOld(context.known, node, record)", "isGated(record)"),
    attempts: [seedsOf("nfs-older-owner", 10)],
  },
  "unheard-host-is-not-older": {
    rule: "A host that has never reported does not count as too old.",
    edits: edit(QUERIES, "at.get(node)?.features;", "at.get(node)?.features ?? [];"),
    breaks: "liveness",
    attempts: [seedsOf("nfs-unheard-owner", 10)],
  },
  "older-host-is-switched-off": {
    rule: "The power device of a lost host is used if that host is too old for one of its VMs.",
    edits: edit(
      `${MASTER}/power-device.ts`,
      "isGatedEverywhere(context, newest.record)",
      "isGatedEverywhere({ ...context, nodes: [] }, newest.record)",
    ),
    breaks: "any",
    attempts: [seedsOf("nfs-older-owner", 10)],
    settled: `The VM loop is simulated without power devices. ${UNIT_TEST}`,
  },
  "older-host-is-not-reset": {
    rule: "No watchdog is relied on for a host that is too old for the VM.",
    edits: edit(QUERIES, " || isTooOld(context.known, node, newest.record)", ""),
    breaks: "any",
    attempts: [seedsOf("nfs-older-owner", 10)],
    settled: `No simulated VM on NFS or on a SAN has a watchdog guarantee. ${UNIT_TEST}`,
  },
  "removed-older-host-needs-proof": {
    rule: "A host that is too old for its VM still needs proof after its removal from the node list.",
    edits: edit(QUERIES, "(!isGated(record) || isTooOld(known, node, record))", "!isGated(record)"),
    breaks: "any",
    attempts: [seedsOf("nfs-older-owner", 10)],
    settled: `The simulated operator switches a host off before removing it. ${UNIT_TEST}`,
  },
  "older-host-settles-after-the-proof": {
    rule: "After the loss of a host that is too old, storage_settle counts from the proof that it is off.",
    edits: edit(QUERIES, "isGatedEverywhere(context, newest.record)) &&", "isGated(newest.record)) &&"),
    breaks: "any",
    attempts: [seedsOf("nfs-older-owner", 10)],
    settled: `The VM loop is simulated without power devices and without \`confirm-off\`, so it gets no such proof. ${UNIT_TEST}`,
  },
});
