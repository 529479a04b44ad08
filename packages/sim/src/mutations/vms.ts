import { defaultSeed, guards, seedsOf } from "./mutation.ts";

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
    rule: "A VM is started only when every other host is fenced, or has answered in this term that it has no instance (INV-4).",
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
    rule: "A VM is given to another host only after its owner has refused it, has confirmed its stop, or is fenced. A timeout is not enough.",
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
    rule: "An order that was sent counts as carried out until the host has accepted its withdrawal (INV-4).",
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
    rule: "Only a host's answer in the current term counts (INV-4).",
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
    rule: "A host refuses an assignment whose term, view or number is older than what it has adopted.",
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
    rule: "A host refuses an assignment that was sent to an earlier incarnation of its failover-actuator.",
    edits: [
      {
        file: HOST,
        find: 'if (assignment.incarnation !== state.incarnation) return "it was sent before this process was restarted";',
        replace: "",
      },
    ],
    attempts: RUNS,
    settled:
      "An order counts as given until any incarnation has adopted a later assignment (`statements-on-their-way-count`), and a master's assignments reach a host in order. The check only makes restarts easier to reason about.",
  },
  "per-vm-gate-lease": {
    rule: "A VM's gates are renewed only while its host has a lease.",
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
    rule: "A VM's gates open only under a placement that the master has confirmed in this term.",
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
    rule: "A returning host starts no VM, resumes none and opens no gate until it has learnt the current term and placements (INV-7).",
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
    rule: "A VM's storage connections are reset behind the closed gate, so that queued writes never arrive later.",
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
    rule: "A start waits for `storage_settle` after the fence, so that writes in the network or the array arrive first.",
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
    rule: "Connections that were reset while a VM was paused are reset again after its end, because another program may have resumed it meanwhile.",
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
    note: "The reset after the end of every instance also enforces this rule, so both are removed.",
    attempts: [seedsOf("machines-paused", 40)],
  },
  "one-start-per-placement": {
    rule: "A VM is not started again under a placement that its host has released.",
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
      "The record, the gate and the incarnation's memory of the start each prevent it. The start would also have to fall into the few milliseconds between the owner's report and the master's next assignment. `holdsNone` relies on these checks when it trusts the record.",
  },
  "clean-before-the-return": {
    rule: "A host is readmitted only after it has destroyed every instance that the current placements do not give it.",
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
    rule: "A host that has reported itself clean is not readmitted if one of its VMs has been given to another host since.",
    edits: [STRAYS_COME_BACK],
    attempts: [seedsOf("machines-stale-claim", 60)],
  },
  "no-return-before-answer": {
    rule: "A master whose failover-actuator has restarted readmits a host only after the host has answered the new incarnation.",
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
    rule: "A master trusts that an instance was never given to another host only if its host has answered as a member of the current view.",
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
    rule: "The target of a live migration becomes the owner only after the source has confirmed that its gates are closed.",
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
        find: "otherHolder(context, vm, record, migration.to) === undefined",
        replace: "(otherHolder(context, vm, record, migration.to) ?? owner) === owner",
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
      // A proof that is stored would keep the host out of the view.
      {
        file: "packages/core-vm/src/master/relocator.ts",
        find: "  reviseStoredProofs(context);",
        replace: "",
      },
    ],
    attempts: [seedsOf("ungated-confirmed", 10)],
  },
  "ungated-instance-stays-ungated": {
    rule: "An ungated instance is ungated after a live migration too, whatever the VM's next definition is.",
    edits: [
      {
        file: "packages/core-vm/src/agent/instances.ts",
        find: "wasUngated && { gated: false }",
        replace: "{}",
      },
    ],
    attempts: [defaultSeed(9801691)],
  },
  "what-was-started-counts": {
    rule: "An expired lease fences a VM only if the running instance is gated, whatever the VM's next definition is.",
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
    rule: "An expired lease does not fence an ungated VM. That takes a proof that its host is off (ADR 18).",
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
    rule: "A host with an ungated VM feeds its watchdog only while it has a lease (ADR 21).",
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
    rule: "The master waits for T and three watchdog timeouts, because the last feed and the exit of the process may each come just before an expiry (ADR 21).",
    edits: [{ file: SURVEY, find: "tokenUs + 3 * (newest", replace: "tokenUs + 2 * (newest" }],
    attempts: [seedsOf("watchdog-on-time", 10)],
  },
  "a-late-watchdog-counts-twice": {
    rule: "A watchdog's timeout counts twice, unless its host has reported that it resets at the first expiry (ADR 21).",
    edits: [{ file: SURVEY, find: "const expiries = isOnTime ? 1 : 2;", replace: "const expiries = 1;" }],
    attempts: [seedsOf("watchdog-second-expiry", 10)],
  },
  "a-lost-watchdog-is-told-and-ends-its-machines": {
    rule: "A host whose watchdog has failed reports that, and destroys the VMs that rely on it while it still has a lease (ADR 21).",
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
    rule: "A VM whose guest writes to a snapshot file on its host is started only from that file and on that host.",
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
        find: "isEnded || isRemoved(context, node)",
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
        find: "ranWith !== record.definition || ",
        replace: "",
      },
    ],
    attempts: [seedsOf("changes-migrating-borrower", 10)],
  },
});
