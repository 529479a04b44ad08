import { edit, guards, seedsOf } from "./mutation.ts";

const VM = "packages/core-vm/src";
const HOST = `${VM}/agent/disk-moves.ts`;
const MASTER = `${VM}/master/disk-moves.ts`;
const attempts = [seedsOf("disk-move-cases", 23)];

/** The guards for a move with disks (ADR 117). */
export const DISK_MOVE_GUARDS = guards({
  "paths-before-the-files": {
    rule: "The target of a move with disks stores the paths of its files before it creates them.",
    edits: edit(HOST, " && isSaved(state, facts.diskArrival)", ""),
    attempts,
  },
  "files-before-the-data": {
    rule: "The target takes no data for the disks until it has created their files.",
    edits: edit(HOST, " || hasStep(state, facts)", ""),
    attempts,
  },
  "files-are-created-once": {
    rule: "A restarted target does not create the files of that move again, because an instance may still write to the old ones.",
    edits: edit(`${VM}/agent/state.ts`, "    facts.receiveTried = placement;\n", ""),
    attempts,
  },
  "files-stay-with-their-instance": {
    rule: "The target does not delete its files while it has the migrated instance.",
    edits: edit(HOST, "instance === null && (!isOrdered", "(!isOrdered"),
    attempts,
  },
  "claim-needs-the-migrated-instance": {
    rule: "The target claims the VM only with the instance that has migrated there, because it deletes the files otherwise.",
    edits: edit(HOST, "return !isComplete || ", "return "),
    attempts,
  },
  "claim-switches-to-nfs": {
    rule: "The claim of a VM that has moved onto NFS names the files there, so that no failover starts its old images.",
    edits: edit(HOST, "{ ...switched, storage", "{ ...moved, storage"),
    attempts: [seedsOf("disk-move-nfs", 20)],
  },
  "moved-onto-nfs-is-ungated": {
    rule: "An instance that has moved onto NFS counts as ungated until its new host has compared it.",
    edits: edit(HOST, ", wasUngated: true as const", ""),
    attempts: [seedsOf("disk-move-nfs", 20)],
  },
  "no-watchdog-for-arriving-disks": {
    rule: "The target of a move onto NFS does not wait for a watchdog that nothing arms.",
    edits: edit(`${VM}/agent/instances.ts`, "{ ...record, storage }", "record"),
    breaks: "liveness",
    attempts: [seedsOf("disk-move-nfs-watchdog", 5)],
  },
  "claim-keeps-the-files": {
    rule: "The write that stores the claim also stores that the files are the VM's disks.",
    edits: edit(`${VM}/agent/instances.ts`, "    keepArrivedDisks(facts, order.placement);\n", ""),
    attempts,
  },
  "markers-until-the-claim-is-stored": {
    rule: "The target can delete its files for as long as a crash would undo its claim.",
    edits: edit(HOST, "isKept ? isSaved(state, diskArrival) : isAbandoned", "isKept || isAbandoned"),
    attempts,
  },
  "local-disk-is-not-left-behind": {
    rule: "A source does not migrate a VM with a local disk on an order that lacks the disks.",
    edits: edit(HOST, "runsOnLocalDisk(record) ?", "false ?"),
    attempts,
  },
  "move-is-for-one-definition": {
    rule: "A move with disks is given up if the definition changes, because the target would claim the VM with the old paths.",
    edits: edit(HOST, "record.definition !== disks.definition.from", "false"),
    attempts,
  },
  "inherited-move-has-its-disks": {
    rule: "A restarted source remembers that the disks went along.",
    edits: edit(
      `${VM}/agent/inherited-migration.ts`,
      "facts.sentDisks = migration.disks &&",
      "facts.sentDisks = undefined &&",
    ),
    attempts,
  },
  "source-waits-for-the-target": {
    rule: "A source that has handed the disks over does not start the VM again while the target is silent, even if that is off.",
    edits: edit(MASTER, "holdsNone(context, to, vm) && ", ""),
    attempts,
  },
  "target-gives-its-files-up-first": {
    rule: "The source starts the VM again only when the target has deleted its files, because its claim may be on the way to its disk.",
    edits: edit(MASTER, " && reportOf(context, to)?.diskArrivals?.includes(vm) !== true", ""),
    attempts,
  },
  "images-go-after-the-commit": {
    rule: "The master has the source's images deleted only when the target's claim of that very move is committed.",
    edits: edit(MASTER, " || !samePlacement(left.to, released?.to)", ""),
    attempts,
  },
  "images-stay-after-forget": {
    rule: "The source of a move with disks keeps its images if the VM is forgotten.",
    edits: edit(MASTER, 'committed?.wanted === "undefined" || ', ""),
    attempts,
  },
  "images-stay-without-the-target": {
    rule: "The source keeps its images while the host of the current disks is silent.",
    edits: edit(MASTER, " || !context.quorumStatus.members.includes(holder)", ""),
    attempts,
  },
  "images-go-on-order": {
    rule: "The source deletes its images only on that order.",
    edits: edit(HOST, " && samePlacement(order.disksLeftTo, to)", ""),
    attempts,
  },
  "running-guest-is-not-copied-as-stopped": {
    rule: "Quorate copies a VM's images itself only while the instance is the move's hold.",
    edits: edit(HOST, "isHeldForMove(record) !== (disks?.isStopped === true)", "false"),
    attempts,
  },
  "stopped-vm-is-held-for-its-move": {
    rule: "The order with which a stopped VM's move begins names a hold, so that no guest is started.",
    edits: edit(
      MASTER,
      "{ ...record, hold: { id: MOVE_HOLD_ID, node } }",
      '{ ...record, wanted: "running" }',
    ),
    attempts,
  },
  "hold-ends-with-the-move": {
    rule: "The hold of a move is not stored as the VM's desired state, where nobody would end it.",
    edits: edit(`${VM}/agent/instances.ts`, "record.hold?.id === MOVE_HOLD_ID", "false"),
    attempts,
  },
  "stopped-vm-arrives-as-a-hold": {
    rule: "The target claims a stopped VM with an instance that has no guest.",
    edits: edit(HOST, "...rest, ...held, ", "...rest, "),
    attempts,
  },
  "stopped-move-is-for-one-definition": {
    rule: "The master gives up the move of a stopped VM whose definition has changed, even before the source has heard of that.",
    edits: edit(MASTER, "return isRedefined || ", "return "),
    attempts,
  },
  "failed-stopped-move-ends": {
    rule: "The source of a stopped VM claims it again if the target has given its files up after the hand-over.",
    edits: edit(MASTER, " && !hasReleasedDisks", ""),
    attempts,
  },
  "stopped-vm-waits-for-the-target": {
    rule: "That claim waits for the target's answer, like a start.",
    edits: edit(
      `${VM}/master/place.ts`,
      " || waitsForDiskTarget(",
      ' || newest.record.wanted === "running" && waitsForDiskTarget(',
    ),
    attempts,
  },
  "hand-over-is-remembered": {
    rule: "The source keeps the record of the hand-over until its images are deleted.",
    edits: edit(`${VM}/master/orders.ts`, "record?.released?.disks !== undefined", "false"),
    attempts,
  },
});
