import type { DecisionTable } from "./table.ts";

/** The decisions of a move with disks (ADR 117). */
export const DISK_MOVE_DECISIONS = {
  VM_DISKS_MOVED: {
    weight: "notable",
    rule: "The images that a VM has left in a move with disks are deleted once it is committed that its new host has the disks.",
    otherwise: "Until then they are kept. Backing files and media are never deleted.",
  },
  VM_DISKS_DISCARDED: {
    weight: "notable",
    rule: "The target of a move with disks deletes the files that it has created, unless it has claimed the VM.",
    otherwise: "After its claim they would have been the VM's disks.",
  },
} as const satisfies DecisionTable;
