import type { DecisionTable } from "./table.ts";

/** Reason codes of the failover-actuator for replicated disks. */
export const REPLICATION_DECISIONS = {
  DISKS_ALONE: {
    weight: "important",
    rule: "A write is acknowledged without the second copy only after a quorum has stored that this copy is out of date. Until then the guest's I/O waits.",
    otherwise: "Without a quorum the I/O would have waited until the two copies were connected again.",
  },
  DISKS_REPLICATED: {
    weight: "notable",
    rule: "A copy counts as current once the other copy's host has seen that both are connected and up to date, and a quorum has stored that.",
    otherwise: "Until then no VM would have been started on that copy.",
  },
  SECOND_COPY_MISSING: {
    weight: "notable",
    rule: "A replicated VM is degraded while only one of its copies is known to be current. That copy's host reports it.",
    otherwise: "With two current copies, the VM would survive the loss of either host.",
  },
  SECOND_COPY_BACK: {
    weight: "notable",
    rule: "A replicated VM is no longer degraded once both hosts report a current copy, or its replication has ended.",
    otherwise: "Until then it would have had to wait for the host of its only current copy.",
  },
  DISKS_SWITCHING: {
    weight: "detail",
    rule: "A running VM is paused while it is switched to its replicated disks, through empty overlays that are deleted afterwards.",
    otherwise: "A stopped VM would have got its replicated disks at its next start.",
  },
  DISKS_SWITCHED: {
    weight: "notable",
    rule: "When replication begins, a running VM is paused for a moment and switched from its files to the replicated devices on top of them.",
    otherwise: "If that had not been possible, replication would have begun at the VM's next start.",
  },
  DISK_GROWN: {
    weight: "notable",
    rule: "`quorate vm grow` extends both copies of a disk first, and then tells the guest.",
    otherwise: "If a copy had not been current or had lacked the space, nothing would have been changed.",
  },
  COPY_RESYNCING: {
    weight: "notable",
    rule: "When two copies connect, the older one receives the blocks that have changed. A new copy receives all of them, and so does one whose disk may have lost its cache.",
    otherwise: "If the copies had been equal, nothing would have been transferred.",
  },
  COPY_FAILED: {
    weight: "important",
    rule: "After an I/O error a copy is detached, and its VM goes on through the other copy. The disk is tried again every minute. After a failed flush the copy is resynced in full.",
    otherwise: "If the disk had taken every read and write, the copy would have stayed current.",
  },
  COPY_REBUILT: {
    weight: "important",
    rule: "A second copy is built on another host when its host was removed, has lost it, or has been away for `machines.rebuild_after`.",
    otherwise:
      "If that host had returned with its copy, it would have received only the blocks that have changed.",
  },
  DISK_SECRETS_REPLACED: {
    weight: "notable",
    rule: "The master replaces the secret of each replicated VM when the hosts or their keys have changed, because every host stores it. The copies stay connected.",
    otherwise: "With the old secret, a removed host could have posed as the other copy.",
  },
  DISKS_ENCRYPTED: {
    weight: "notable",
    rule: "A new copy is encrypted from the start. One that has connected in clear changes over once an encrypted probe has passed between the two hosts.",
    otherwise: "After a failed probe it would have stayed connected in clear.",
  },
  DISKS_IN_CLEAR: {
    weight: "notable",
    rule: "Encryption ends only by `machines.replication_encryption: off`, for a downgrade, with a peer that reports an older version, or for a new copy if it fails and the other copy has always replicated in clear.",
    otherwise: "With missing keys or a blocked network, the copies would have disconnected instead.",
  },
  DISK_ENCRYPTION_FAILED: {
    weight: "notable",
    rule: "Two hosts that share copies cannot exchange encrypted packets. A VM that has always replicated in clear goes on with that, also to a new copy. The copies of all others wait.",
    otherwise: "It ends when a probe passes, which is tried every few seconds.",
  },
  COPY_REMOVED: {
    weight: "notable",
    rule: "A copy is removed once a quorum has stored that it is replaced, or that the replication has ended.",
    otherwise: "Images that Quorate did not create are never deleted.",
  },
  COPY_CHOSEN: {
    weight: "important",
    rule: "An operator may choose a copy that is not known to be current. Its data is then the VM's, and the other copy is given up.",
    otherwise: "Without that command the VM would have waited for the host of the other copy.",
  },
  COPIES_EQUAL: {
    weight: "notable",
    rule: "The two copies of a replicated VM are compared every `machines.verify_days`, by `quorate vm verify`, and once after an upgrade from a version that could leave holes in a copy.",
    otherwise: "A block that differs although no write to it is under way would have been reported.",
  },
  COPIES_DIFFERENT: {
    weight: "important",
    rule: "A comparison reports a block that differs between the copies and stays the same on both while the guest's writes complete. It changes nothing.",
    otherwise: "A block that differs only while the guest writes it would not have been reported.",
  },
  COPY_REPAIRED: {
    weight: "important",
    rule: "`quorate vm repair` saves the differing blocks of one copy, and overwrites them with those of the copy that the operator keeps.",
    otherwise: "If the VM had run on the copy to overwrite, the command would have been refused.",
  },
  VM_NO_CURRENT_COPY: {
    weight: "important",
    rule: "A VM with replicated disks is started only on a copy that is known to have every acknowledged write.",
    otherwise:
      "It starts when the host with such a copy returns, when both copies have met, or when an operator chooses one with `quorate vm use-copy`.",
  },
} as const satisfies DecisionTable;
