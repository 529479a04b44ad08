import type { DecisionTable } from "./table.ts";

/** Reason codes of the failover-actuator for VMs that run without a lease. */
export const MARK_DECISIONS = {
  VM_UNPROTECT_ORDERED: {
    weight: "important",
    rule: "An operator may make a running VM independent of Quorate. First a quorum stores that, so that no master starts it a second time.",
    otherwise: "Without that order the VM would have been cut off whenever its host has no quorum.",
  },
  VM_UNPROTECTED: {
    weight: "important",
    rule: "An unprotected VM keeps its network and its storage without a quorum and without Quorate. It is not moved, and it is started elsewhere only after `quorate node confirm-off`.",
    otherwise: "If a quorum had not stored that within ten seconds, the VM would have stayed protected.",
  },
  VM_PROTECT_ORDERED: {
    weight: "important",
    rule: "An operator may have an unprotected VM protected again while it runs.",
    otherwise: "Without that order it would have stayed unprotected until it ended.",
  },
  VM_PROTECTED: {
    weight: "important",
    rule: "A VM counts as protected when its network and its storage end with its host's lease.",
    otherwise: "Until then no other host could have started it.",
  },
  VM_MARKED: {
    weight: "detail",
    rule: "A VM runs on without a quorum if only its host can start it, or if the orderly stop of another host takes the quorum away. First a quorum stores that, so that no master starts it a second time.",
    otherwise: "Until then the VM would have been cut off whenever its host has no quorum.",
  },
  VM_MARK_ENDED: {
    weight: "detail",
    rule: "No other host may start a VM that runs on without a quorum, until its own has confirmed that its network and its storage end with the lease again.",
    otherwise: "Until then it would have been started elsewhere only on proof that its host is off.",
  },
  VM_RUNS_WITHOUT_QUORUM: {
    weight: "notable",
    rule: "A VM is not paused if a quorum has stored that no other host starts it.",
    otherwise: "Any other VM is cut off and paused.",
  },
} as const satisfies DecisionTable;
