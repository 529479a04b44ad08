import { edit, guards, seedsOf } from "./mutation.ts";

const REPORT = "packages/core-vm/src/agent/report.ts";
const RELOCATE_AFTER = "packages/core-vm/src/master/relocate-after.ts";
const RECOGNISE = "packages/core-vm/src/master/recognise.ts";

/** Guards that keep a VM on its host when a relocation would do harm. */
export const STAYING = guards({
  "storage-has-its-time": {
    rule: "A VM whose host has lost its storage keeps its memory for `storage_patience`.",
    edits: [
      {
        file: REPORT,
        find: "withoutLeaseAtUs) + config.storageTimeoutUs)",
        replace: "withoutLeaseAtUs))",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("machines-storage-away", 30)],
  },
  "announced-absence-is-waited-for": {
    rule: "A VM that was left running while its node restarts is not started elsewhere meanwhile.",
    edits: [
      {
        file: "packages/core-vm/src/master/wait-reasons.ts",
        find: "if (record.returns !== true || record.released !== null || atUs === null) return false;",
        replace: "if (record.returns !== undefined || atUs === null) return false;",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("machines-new-image", 40)],
  },
  "lost-host-keeps-its-vms": {
    rule: "A VM is not started elsewhere within `relocate_after` of its host's last heartbeat.",
    edits: [
      {
        file: RELOCATE_AFTER,
        find: "if (waitsUntil(context, endUs)) return true;",
        replace: "if (waitsUntil(context, 0)) return true;",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("machines-lost-host", 20)],
  },
  "returning-host-keeps-its-vms": {
    rule: "A host that is back in time keeps its VMs until it is readmitted.",
    edits: [
      {
        file: RELOCATE_AFTER,
        find: "if (returning === undefined || returning.sinceUs > endUs) return false;",
        replace: "if (returning === undefined || returning.sinceUs > 0) return false;",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("machines-blip", 150)],
  },
  "unplaced-vm-is-recognised-again": {
    rule: "A VM that no other host could take keeps its memory when its host returns, also under a new master.",
    edits: edit(RECOGNISE, "entry.mayBeRecognised = true;", "entry.mayBeRecognised = false;"),
    breaks: "liveness",
    attempts: [seedsOf("machines-nowhere-else", 20, { nodes: 3 })],
  },
  "recognised-only-until-placed": {
    rule: "A master looks for a VM's owner again only if it has not placed that VM since.",
    edits: edit("packages/core-vm/src/master/place.ts", "delete entry.mayBeRecognised;", ""),
    attempts: [seedsOf("return-cases", 4)],
  },
  "forgotten-vm-is-not-recognised-again": {
    rule: "A forgotten VM without an owner is not given back to its host, because another VM may have its disks.",
    edits: edit(RECOGNISE, "if (before?.isForgotten === true) delete before.mayBeRecognised;", ""),
    attempts: [seedsOf("return-cases", 4)],
  },
  "readmission-is-blocked-first": {
    rule: "A returning host's VM is placed elsewhere only after the quorum-evaluator has agreed to keep that host out.",
    edits: edit("packages/core-vm/src/master/readmission-block.ts", "return waits;", "return false;"),
    attempts: [seedsOf("stall-readmission", 20)],
  },
  "rebooted-host-is-not-awaited": {
    rule: "The VMs of a host that has rebooted do not wait for `relocate_after`.",
    edits: [
      {
        file: RELOCATE_AFTER,
        find: "if (fence === undefined || isGone(context, fence, record)) return false;",
        replace: "if (fence === undefined) return false;",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("machines-lost-host", 40)],
  },
  "new-master-waits-too": {
    rule: "A new master does not take a VM for ownerless while its host may return.",
    edits: [
      {
        file: RECOGNISE,
        find: "if (newest !== null && waitsForMemory(context, newest, best !== undefined && newer)) return null;",
        replace: "",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("machines-blip", 20)],
  },
  "dead-bystander-costs-no-memory": {
    rule: "A VM whose host only this master has removed resumes, although another host is dead.",
    edits: [
      {
        file: RECOGNISE,
        find: "if (!masterState.isFirstOfTerm || instance.outInTerm !== masterState.term) return false;",
        replace: "if (masterState.term > 0) return false;",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("machines-blip", 40, { nodes: 5 })],
  },
  "removed-by-this-master": {
    rule: "An instance on a host that an earlier master removed is not trusted while another host is silent.",
    edits: [
      {
        file: RECOGNISE,
        find: "fence.node === node && fence.removedInTerm === true",
        replace: "fence.node === node",
      },
    ],
    attempts: [seedsOf("machines-overtaken", 40)],
  },
  "what-cannot-move-stays": {
    rule: "A VM that could not be live-migrated in time is not shut down if its node only restarts.",
    edits: [
      {
        file: "packages/core-vm/src/agent/host-stop.ts",
        find: "if (!leaving.keepsLocal || context.nowUs < lastUs || mayNeedWatchdog(facts))",
        replace: "if (leaving.keepsLocal || mayNeedWatchdog(facts))",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("machines-new-image", 40)],
  },
  "served-is-not-stranded": {
    rule: "A VM that its storage still serves is left alone, even if the storage refuses new connections.",
    edits: [
      {
        file: REPORT,
        find: "record === null || unserved[vm] === undefined",
        replace: "record === null",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("machines-storage-away", 30)],
  },
  "bridge-may-return": {
    rule: "A VM that has lost its bridge is shut down for a move only after `relocate_after`.",
    edits: edit("packages/core-vm/src/master/unreachable.ts", "if (!isLive || wasCommon)", "if (wasCommon)"),
    breaks: "liveness",
    attempts: [seedsOf("ring-zero-network", 10)],
  },
  "witness-decides-a-tie": {
    rule: "Of two hosts that are cut off from each other on a network, the one that does not hear the witness leaves.",
    edits: edit("packages/contracts/src/messages/local.ts", " + Number(hasWitnessFirst)", ""),
    breaks: "liveness",
    attempts: [seedsOf("ring-zero-witness", 10)],
  },
  "back-for-all-is-no-reason": {
    rule: "A VM is destroyed for its lost storage only if another host has reached that storage for as long as it takes to notice an outage.",
    edits: [
      {
        file: "packages/core-vm/src/master/stranded.ts",
        find: "!waitsUntil(context, Math.max(masterState.sinceUs + STORAGE_KNOWN_US, ...endsUs))",
        replace: "true",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("machines-storage-away", 30)],
  },
});
