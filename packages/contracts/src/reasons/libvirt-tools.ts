import type { DecisionTable } from "./table.ts";

/** The decisions of `machines.libvirt_tools: follow`, `vm hold` and `vm release`. */
export const LIBVIRT_TOOL_DECISIONS = {
  VM_RESTARTED_BY_TOOL: {
    weight: "important",
    rule: "A revert to a snapshot gives the VM a new process. That gets a new placement, on the same host if it may run there.",
    otherwise: "Without a lease the new process would have been refused.",
  },
  VM_TOOL_START_REFUSED: {
    weight: "notable",
    rule: "A libvirt tool may start a VM only on the host that the master chooses, and only with gated NICs and the disks of its stored definition.",
    otherwise: "The tool would have started it.",
  },
  VM_WAITS_FOR_TOOL: {
    weight: "important",
    rule: "While a libvirt tool restores a VM or may be changing its snapshots, only its host knows its state and its images.",
    otherwise: "Once that host had reported the result, the VM could have been started on another one.",
  },
  VM_DISK_IN_DOUBT: {
    weight: "important",
    rule: "A VM is not started from an image that a snapshot, a merge or a block copy may have left behind, until an administrator has chosen one.",
    otherwise:
      "If its last host had reported the end of that change, the VM would have been started from the newest image.",
  },
  VM_EDIT_UNDONE: {
    weight: "important",
    rule: "An edit by a libvirt tool is checked and stored like `quorate vm define`. If that fails, the edit is kept in a file and libvirt gets the stored definition back.",
    otherwise: "The edit would have held on every host.",
  },
  VM_EDIT_ENDS_FAILOVER: {
    weight: "important",
    rule: "An edit by a libvirt tool is stored even if a lease no longer fences the VM afterwards. The tool cannot show that warning.",
    otherwise: "With only shared disks and bridged NICs, the VM would still fail over on its lease.",
  },
  VM_DOMAIN_RESTORED: {
    weight: "important",
    rule: "A managed VM is a persistent domain on its host, under its own name, without autostart or an outdated saved state.",
    otherwise: "After `quorate vm forget` the domain would have been removed.",
  },
  VM_DOMAIN_REPLACED: {
    weight: "notable",
    rule: "A definition of a managed VM that Quorate did not write is kept in a file. It is then replaced on the VM's host, and removed on any other.",
    otherwise: "With `libvirt_tools: ignore` it would have been left alone.",
  },
  VM_DOMAIN_REMOVED: {
    weight: "notable",
    rule: "Only a managed VM's own host keeps a definition of it in libvirt. One is removed only if it has that VM's UUID, and after any edit of it is stored or kept in a file.",
    otherwise: "Tools on this host would have listed a VM that they cannot start.",
  },
  VM_DOMAIN_OUTDATED: {
    weight: "notable",
    rule: "A managed VM's definition and snapshots in libvirt are compared with the cluster's after every change, until they agree.",
    otherwise: "Tools would show what the next host gets in a failover.",
  },
  LIBVIRT_SCRIPT_REMOVED: {
    weight: "important",
    rule: "The start guard's hook and the wrapper for qemu-img are removed if libvirt's daemon may not run them. A denied hook lets no VM start, and makes libvirt kill every VM at its next restart.",
    otherwise: "If the daemon had run it, or had not answered, it would have stayed.",
  },
  VM_DISKS_HELD: {
    weight: "notable",
    rule: "A command of `quorate vm hold`, or libvirt for a snapshot, gets the disks of a stopped VM on the same conditions as a start.",
    otherwise: "While another host might have had the disks, the command would have waited.",
  },
  VM_HANDED_BACK: {
    weight: "important",
    rule: "A released VM belongs to its host's libvirt, and no master starts it. Quorate keeps its gates open and its storage attached until its process ends.",
    otherwise: "After `quorate vm forget` it would have been shut down.",
  },
  VM_DISK_MISSING: {
    weight: "important",
    rule: "Nobody can refuse the deletion of a volume in libvirt, so a VM's host checks that its files and logical volumes still exist.",
    otherwise: "The loss would have shown only at the VM's next start.",
  },
  VM_CHECKPOINTS_DROPPED: {
    weight: "notable",
    rule: "QEMU writes a checkpoint's bitmaps only when it ends or migrates. A checkpoint without them is deleted, because it would make a full backup fail too.",
    otherwise: "After a shutdown or a live migration, incremental backups would have continued.",
  },
  VM_SNAPSHOT_METADATA_REMOVED: {
    weight: "detail",
    rule: "Quorate removes libvirt's metadata of a managed VM's snapshots and checkpoints only after a quorum has stored their list, and never their data.",
    otherwise:
      "The live migration would have been refused, or libvirt would have listed what was deleted on another host.",
  },
  VM_SNAPSHOTS_STORED: {
    weight: "notable",
    rule: "A quorum stores libvirt's list of a VM's snapshots and checkpoints, and the VM's next host gets it.",
    otherwise: "After a move they would be in the disk image, but libvirt would not list them.",
  },
} as const satisfies DecisionTable;
