import { guards, seedsOf } from "./mutation.ts";

const SURVEY = "packages/core-vm/src/master/queries.ts";
const PLACEMENT = "packages/core-vm/src/placement.ts";
const HOST = "packages/core-vm/src/agent/step.ts";
const GATES = "packages/core-vm/src/agent/gates.ts";
const INSTANCES = "packages/core-vm/src/agent/instances.ts";
const RETIRE = "packages/core-vm/src/agent/retire.ts";
const OBSERVE = "packages/core-vm/src/agent/observe.ts";
const REPORT = "packages/core-vm/src/agent/report.ts";
const MIGRATING = "packages/core-vm/src/master/states/migrating.ts";
const POWER_OFF = "packages/core-vm/src/master/power-off-proofs.ts";
const RUNNING = "packages/core-vm/src/agent/live-changes.ts";
const OPEN_DISKS = "packages/core-vm/src/master/open-disks.ts";
const WATCHDOG = "packages/core-vm/src/agent/watchdog.ts";
const RECOGNISE = "packages/core-vm/src/master/recognise.ts";

const RUNS = [
  seedsOf("machines-freeze-near-cut", 8),
  seedsOf("machines-restart-near-cut", 8),
  seedsOf("machines-reboot-near-cut", 8),
  seedsOf("machines-trap-near-cut", 8),
  seedsOf("machines-slow-orders-near-cut", 8),
  seedsOf("machines-mixed", 40),
] as const;

export const STRAYS_COME_BACK = {
  file: SURVEY,
  find: "  if (masterState === null || quorumStatus === null) return [];",
  replace: "  if (masterState !== undefined) return [];",
};

/** Guards for VMs: where one may start, what its gates pass, and which master's orders count. */
export const VM_GUARDS = guards({
  "every-other-node-answered-or-fenced": {
    rule: "A VM is started only when every other node has answered under this term that it has no instance, or is fenced † (INV-4).",
    edits: [
      {
        file: SURVEY,
        find: "(node) => !holdsNone(context, node, vm) && !isFencedFor(context, node, record));",
        replace:
          "(node) => node < 0 && !holdsNone(context, node, vm) && !isFencedFor(context, node, record));",
      },
    ],
    attempts: RUNS,
  },
  "silence-is-no-refusal": {
    rule: "A VM is given to another node only after the owner refused, confirmed the stop, or is fenced; a timeout is none of these †.",
    edits: [
      {
        file: RECOGNISE,
        find: "const silent = open[0];",
        replace: "const silent = nodes.length === 0 ? open[0] : undefined;",
      },
      {
        file: SURVEY,
        find: `  if (report === null || instanceAt(context, node, vm) !== null) return false;
  const given`,
        replace: `  if (report === null) return true;
  if (instanceAt(context, node, vm) !== null) return false;
  const given`,
      },
    ],
    attempts: RUNS,
  },
  "statements-on-their-way-count": {
    rule: "A statement on its way counts as carried out, until the host has taken its withdrawal (INV-4).",
    edits: [
      {
        file: SURVEY,
        find: "if (given === undefined) return true;",
        replace: "if (given === undefined || report !== null) return true;",
      },
    ],
    attempts: [seedsOf("machines-unheard-withdrawal", 10)],
  },
  "answers-under-this-term": {
    rule: "Only what a host answered under this term counts (INV-4).",
    edits: [
      {
        file: SURVEY,
        find: "return adopted !== undefined && adopted.term === term && adopted.number >= startNumber;",
        replace:
          "return adopted !== undefined && (adopted.term !== term || adopted.number !== startNumber - 1);",
      },
    ],
    attempts: [...RUNS, seedsOf("machines-restart-near-cut", 100)],
  },
  "order-is-not-older": {
    rule: "Orders carry (term, view number, placement number); older than what the node has adopted: refused.",
    edits: [
      {
        file: HOST,
        find: "if (assignment.term < grant.term) return `it is from an earlier term than ${grant.term}, the current one`;",
        replace: "",
      },
      {
        file: HOST,
        find: 'if (comparePlacements(assignment, adopted) < 0) return "there is a newer one";',
        replace: "",
      },
      {
        file: HOST,
        find: 'if (compareViews(assignment.view, grant.view) < 0) return "it is based on an older list of members";',
        replace: "",
      },
      {
        file: HOST,
        find: 'if (compareViews(assignment.view, state.adoptedView) < 0) return "it is based on an older list of members";',
        replace: "",
      },
    ],
    attempts: [seedsOf("machines-late-orders", 30)],
  },
  "order-for-this-life": {
    rule: "A statement for an earlier life of the process is refused.",
    edits: [
      {
        file: HOST,
        find: 'if (assignment.incarnation !== state.incarnation) return "it was sent before this process was restarted";',
        replace: "",
      },
    ],
    attempts: RUNS,
    settled:
      "What was sent to a host counts as given until the host has adopted a later number, in whichever life (`statements-on-their-way-count`), and statements of one master reach one host in order. Kept as a second belt: it makes an order's effect on a restarted process easy to reason about.",
  },
  "per-vm-gate-lease": {
    rule: "VM gates are per VM and open on lease and placement under this term: the lease.",
    edits: [
      {
        file: "packages/core-vm/src/agent/state.ts",
        find: "return grant.nodeLeaseEndUs;",
        replace: "return grant.stampUs + 600 * state.config.tokenUs;",
      },
    ],
    breaks: "any",
    attempts: RUNS,
  },
  "per-vm-gate-placement": {
    rule: "VM gates are per VM and open on lease and placement under this term: the placement.",
    edits: [
      {
        file: GATES,
        find: `  const { order } = held;
  if (order.kind === "destroy"`,
        replace: `  const { order } = held;
  if (instance !== null) return { vm, network: true, storage: true };
  if (order.kind === "destroy"`,
      },
    ],
    attempts: RUNS,
  },
  "nothing-without-a-word": {
    rule: "A returning node runs, resumes or ungates nothing until it has learnt the current term and placements (INV-7).",
    edits: [
      {
        file: GATES,
        find: "  if (!samePlacement(facts.confirmed, placement) || needsReset(facts)) return closed;",
        replace: '  if (facts.storage === "dirty") return closed;',
      },
      {
        file: INSTANCES,
        find: "if (!samePlacement(facts.confirmed, order.placement)) return;\n  const { instance } = facts;",
        replace: "const { instance } = facts;",
      },
    ],
    attempts: RUNS,
    note: "Two checks are removed together, because the instance and its gate each wait for the master's order.",
  },
  "a-target-only-looks": {
    rule: "The target of a live migration reaches its storage, never the network, before it owns the VM (ADR 97).",
    edits: [
      {
        file: GATES,
        find: "  if (mayReadStorage(facts, order)) return { vm, network: false, storage: true };",
        replace: "  if (mayReadStorage(facts, order)) return { vm, network: true, storage: true };",
      },
    ],
    attempts: [seedsOf("machines-mixed", 40)],
  },
  "reset-of-storage-sockets": {
    rule: "A shut storage gate resets TCP: bytes queued before the lease ended must never arrive later.",
    edits: [
      {
        file: RETIRE,
        find: '  orderStep(context, `storage:${facts.vm}`, { kind: "reset-storage", vm: facts.vm, ended, ...idle });',
        replace: '  Object.assign(facts, { storage: "clean", hasLeftovers: false, wasFoundOpen: false });',
      },
    ],
    attempts: [seedsOf("machines-away-and-back", 20)],
  },
  "storage-settle": {
    rule: "A start waits storage_settle after the fence: what is already in the network or the array.",
    edits: [
      {
        file: SURVEY,
        find: "untilUs = Math.max(untilUs, sentUntilUs + context.state.config.storageSettleUs);",
        replace: "untilUs = Math.max(untilUs, atUs);",
      },
      {
        file: RETIRE,
        find: "if (facts.movedTo !== null || context.nowUs >= atUs) return true;",
        replace: "if (facts.movedTo !== null || context.nowUs >= 0) return true;",
      },
    ],
    attempts: RUNS,
  },
  "paused-may-have-run": {
    rule: "Connections that were reset while a VM was paused are reset again when it has ended: anybody can have resumed it meanwhile.",
    edits: [
      {
        file: OBSERVE,
        find: '  if (facts.storage === "clean" && facts.instance?.state !== "running") facts.storage = "dirty";',
        replace: "",
      },
      {
        file: GATES,
        find: "!facts.destroyed) facts.hasLeftovers = true;",
        replace: "!facts.destroyed) facts.hasLeftovers = false;",
      },
    ],
    note: "The reset that follows the end of every instance stands behind this rule, so both are removed.",
    attempts: [seedsOf("machines-paused", 40)],
  },
  "one-start-per-placement": {
    rule: "A placement is one start: what was released under it is not started again.",
    edits: [
      {
        file: INSTANCES,
        find: '  if (order.kind !== "destroy" && isOver(facts, order.placement)) return;\n',
        replace: "",
      },
      {
        file: GATES,
        find: "if (record === null || saved === null || record.released !== null || saved.released !== null) return false;",
        replace: "if (record === null || saved === null) return false;",
      },
    ],
    attempts: RUNS,
    settled:
      "The record, the gate and what this life remembers of its one start each forbid it; and a start of a released placement would have to come between the owner's word and the master's next statement, a few milliseconds, on a host that the master hears and that does not hear it. Belts, kept: they are what `holdsNone` relies on when it takes the record's word.",
  },
  "clean-before-the-return": {
    rule: "It comes back only after it has destroyed every instance that the present placement does not give it †.",
    edits: [
      {
        file: REPORT,
        find: "return present.every((each) => isSafelyRetained(context, each)) ? grant.term : null;",
        replace: "return grant.term;",
      },
      {
        file: REPORT,
        find: "if (state.adopted.term !== grant.term || compareViews(state.adoptedView, grant.view) < 0) return null;",
        replace: "",
      },
      STRAYS_COME_BACK,
    ],
    attempts: [seedsOf("machines-away-and-back", 200), seedsOf("machines-mixed", 100)],
  },
  "no-return-with-anothers-copy": {
    rule: "The present placement counts, not the one that it was clean under †.",
    edits: [STRAYS_COME_BACK],
    attempts: [seedsOf("machines-stale-claim", 60)],
  },
  "no-return-before-answer": {
    rule: "A master whose failover-actuator has restarted readmits a host only after that has answered the new process.",
    edits: [
      {
        file: SURVEY,
        find: "(masterState === null || !isAnswerTo(masterState, cluster.reports[node])),",
        replace: "false,",
      },
    ],
    attempts: [seedsOf("machines-stale-claim", 60)],
  },
  "owner-in-this-view": {
    rule: "Only the word of a member of this very view says that its instance was never given away.",
    edits: [
      {
        file: RECOGNISE,
        find: "if (best !== undefined && newer && !best.instance.wasOut && hasAnsweredInView(context, best.node)) {",
        replace: "if (best !== undefined && newer) {",
      },
    ],
    attempts: [seedsOf("machines-unknown-successor", 10)],
  },
  "migration-after-the-source-is-over": {
    rule: "Ownership passes by a placement after A's gate is confirmed shut, then B's opens.",
    edits: [
      {
        file: MIGRATING,
        find: "if (gone && holdsNone(context, owner, vm)) {",
        replace:
          "if (gone || holdsNone(context, owner, vm) || isSameInstance(instanceAt(context, migration.to, vm), migration.target)) {",
      },
      {
        file: MIGRATING,
        find: `if (
      samePlacement(source.released?.to ?? null, migration.target) &&
      complete &&
      !isFenced(context, migration.to)
    ) {`,
        replace: "if (complete && !isFenced(context, migration.to)) {",
      },
      {
        file: MIGRATING,
        find: "const free = record !== null && isFreeBut(context, vm, record, [migration.to]);",
        replace: "const free = record !== null && isFreeBut(context, vm, record, [migration.to, owner]);",
      },
    ],
    attempts: [...RUNS, seedsOf("machines-mixed", 400)],
  },
  "proof-ends-with-the-return": {
    rule: "A proof that a host is off ends with its return, and with any sign of life (ADR 18).",
    edits: [
      {
        file: POWER_OFF,
        find: "    if (why === null) continue;",
        replace: "    if (why === null || node > 0) continue;",
      },
    ],
    attempts: [seedsOf("ungated-confirmed", 10)],
    note: "That a proof ends with the mastership has no edit here: the master's state that holds it is dropped whole, and the unit tests see to it.",
  },
  "what-was-started-counts": {
    rule: "A VM is fenced by a lease alone when the gates hold what was started, not only what would be started next.",
    edits: [
      {
        file: PLACEMENT,
        find: "return gated && started?.gated !== false;",
        replace: "return gated && started !== undefined ? true : gated;",
      },
    ],
    attempts: [seedsOf("changes-ungated-nic", 10)],
  },
  "a-lease-alone-fences-no-ungated-machine": {
    rule: "What passes by the gates is not fenced by a lapsed lease: a proof that the host is off is needed (ADR 18).",
    edits: [
      {
        file: SURVEY,
        find: "  if (isGated(record)) return true;",
        replace: "  return true;",
      },
    ],
    attempts: [seedsOf("ungated-confirmed", 10)],
  },
  "watchdog-fed-under-the-lease-alone": {
    rule: "A host with a VM that no gate holds feeds its watchdog while its lease runs, and not after that (ADR 21).",
    edits: [
      {
        file: WATCHDOG,
        find: 'isIdle || leaseVerdict(state, nowUs) === "yes";',
        replace: "isIdle || nowUs > 0;",
      },
    ],
    attempts: [seedsOf("watchdog-on-time", 10)],
  },
  "a-reset-is-waited-for-as-late-as-it-may-come": {
    rule: "What fed a watchdog last may have done so when it was all but over, and the end of its process once more: T + 3 x its timeout (ADR 21).",
    edits: [{ file: SURVEY, find: "tokenUs + 3 * (newest", replace: "tokenUs + 2 * (newest" }],
    attempts: [seedsOf("watchdog-on-time", 10)],
  },
  "a-late-watchdog-counts-twice": {
    rule: "A watchdog's timeout counts twice, unless its host has reported that it resets at the first expiry (ADR 21).",
    edits: [{ file: SURVEY, find: "const expiries = isOnTime ? 1 : 2;", replace: "const expiries = 1;" }],
    attempts: [seedsOf("watchdog-second-expiry", 10)],
  },
  "a-lost-watchdog-is-told-and-ends-its-machines": {
    rule: "A VM that was promised a watchdog is ended while the lease runs when that cannot be had any more, and until then its host says that nobody may count on it (ADR 21).",
    edits: [
      {
        file: WATCHDOG,
        find: "export function isWatchdogLost(context: VmContext): boolean {",
        replace: `export function isWatchdogLost(context: VmContext): boolean {
  if (context.nowUs > 0) return false;`,
      },
      { file: SURVEY, find: "if (instance?.unguarded === true) return null;", replace: "" },
    ],
    attempts: [seedsOf("watchdog-broken", 10)],
  },
  "what-runs-decides": {
    rule: "A VM whose guest writes to a snapshot's file of its host is started from that file and on that host, or not at all.",
    edits: [
      {
        file: RUNNING,
        find: "facts.record = { ...record, ...next,",
        replace: "facts.record = { ...record,",
      },
    ],
    attempts: [seedsOf("changes-snapshot", 10)],
  },
  "no-start-with-an-open-disk": {
    rule: "A VM is not started while another VM has one of its writable disks open.",
    edits: [
      {
        file: "packages/core-vm/src/master/start-blockers/disks.ts",
        find: "if (holder === undefined) return false;",
        replace: "if (holder !== null) return false;",
      },
    ],
    attempts: [seedsOf("changes-pinned-borrower", 10)],
  },
  "fence-frees-no-disk-of-an-unmanaged-vm": {
    rule: "An unmanaged VM keeps its disks when its host is fenced.",
    edits: [
      {
        file: OPEN_DISKS,
        find: "isOff(node) || isRemoved(context, node)",
        replace: "isFenced(context, node)",
      },
    ],
    attempts: [seedsOf("changes-unmanaged-borrower", 10)],
  },
  "fence-frees-no-disk-of-a-vm-that-may-resume": {
    rule: "A managed VM on a fenced host keeps its disks until it can no longer be resumed there.",
    edits: [{ file: OPEN_DISKS, find: "    !isOff(host) &&", replace: "    !isFenced(context, host) &&" }],
    attempts: [seedsOf("changes-pinned-borrower", 10)],
  },
  "attached-disks-follow-a-live-migration": {
    rule: "A VM keeps its attached disks from the end of a live migration until its new host has compared it.",
    edits: [
      {
        file: RETIRE,
        find: "facts.movedTo !== null && ranWith",
        replace: "facts.movedTo === undefined && ranWith",
      },
    ],
    attempts: [seedsOf("changes-migrating-borrower", 10)],
  },
});
