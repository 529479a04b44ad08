import { defaultSeed, edit, guards, seedsOf } from "./mutation.ts";

const INSTANCES = "packages/core-vm/src/agent/instances.ts";
const PLACEMENT = "packages/core-vm/src/placement.ts";
const NEXT = "packages/core-vm/src/domains/next-change.ts";
const OUTCOMES = "packages/core-vm/src/domains/outcomes.ts";
const PHASES = "packages/core-maintenance/src/reboot-phases.ts";
const ORDER = "packages/core-maintenance/src/host-order.ts";
const STEP = "packages/core-maintenance/src/reboot-step.ts";

const UNMANAGED = [seedsOf("tools-unmanaged", 8)];
const HOLDS = [seedsOf("tools-holds", 40)];
const EDITS = [seedsOf("tools-edits", 8)];
const REBOOT = [seedsOf("maintenance-reboot", 8)];
const INTERRUPTED = [seedsOf("maintenance-interrupted", 8)];

/** The guards of unmanaged domains, holds, releases, edits, rolling reboots and shutdowns. */
export const TOOL_GUARDS = guards({
  "unmanaged-source-is-left-alone": {
    rule: "The source of another program's live migration is not removed like that of a managed VM.",
    edits: edit(
      "packages/core-vm/src/agent/unmanaged.ts",
      "else if (domain.identity === undefined",
      'else if (domain.state === "moved-out" || domain.identity === undefined',
    ),
    attempts: UNMANAGED,
  },
  "hold-boots-no-guest": {
    rule: "A placement for a hold never boots the guest.",
    edits: edit(INSTANCES, "(ordered.hold ?? record.hold)?.id", "undefined"),
    attempts: HOLDS,
  },
  "hold-has-its-own-instance": {
    rule: "An instance serves either the guest or one hold.",
    edits: edit(PLACEMENT, "started != null && started.hold !== hold?.id", "false"),
    breaks: "liveness",
    attempts: HOLDS,
  },
  "hold-needs-the-proofs": {
    rule: "A hold is placed only when no other host can have the disks.",
    edits: [
      ...edit(
        "packages/core-vm/src/master/place.ts",
        " || (state.owner !== null && !isFenced(context, state.owner))) return;",
        " || state.owner === node) return;",
      ),
      ...edit(
        "packages/core-vm/src/master/place.ts",
        "!mayBePlaced(context, entry, newest) || waitsForDisk(context, vm, false)",
        "false",
      ),
    ],
    attempts: HOLDS,
  },
  "held-vm-has-no-domain": {
    rule: "No host has the persistent domain while the disks are held.",
    edits: edit("packages/core-vm/src/domains/views.ts", "(hold ?? started?.hold) !== undefined", "false"),
    breaks: "liveness",
    attempts: HOLDS,
  },
  "unclaimed-placement-ends": {
    rule: "A placement ends if its VM is stopped before the host has claimed it.",
    edits: edit(
      "packages/core-vm/src/master/states/placement-end.ts",
      "&& hasAcceptedStop(context, entry)",
      "&& false",
    ),
    breaks: "liveness",
    attempts: HOLDS,
  },
  "released-process-is-not-stopped": {
    rule: "Neither the master nor the host stops the process with which a VM was released.",
    edits: [
      ...edit(
        PLACEMENT,
        "if (runsHandedBack(record)) return samePlacement(record.placement, placement);",
        "",
      ),
      ...edit("packages/core-vm/src/agent/guest-stop.ts", "if (runsHandedBack(facts.record)) return;", ""),
    ],
    attempts: UNMANAGED,
  },
  "released-process-needs-no-lease": {
    rule: "A released VM cannot be protected again.",
    edits: edit("packages/core-vm/src/agent/protection.ts", " || runsHandedBack(record))", ")"),
    breaks: "liveness",
    attempts: UNMANAGED,
  },
  "edit-before-define": {
    rule: "An edit is stored or kept before the definition is written again.",
    edits: edit(NEXT, "listed.definition.digest !== baseline?.digest", "baseline === null"),
    breaks: "any",
    attempts: EDITS,
  },
  "edit-before-undefine": {
    rule: "An edit is stored or kept before the domain is removed from a host.",
    edits: edit(NEXT, "if (seen !== baseline?.digest)", "if (false)"),
    attempts: EDITS,
  },
  "edit-before-hand-back": {
    rule: "An edit is kept before a released VM gets its plain definition.",
    edits: edit(NEXT, "&& found.digest !== baseline?.digest", "&& false"),
    attempts: EDITS,
  },
  "edit-is-based-on-the-baseline": {
    rule: "An edit is refused if a command has set the definition since the baseline.",
    edits: edit(NEXT, "isOvertaken ? null : baseline.serial", "stored.serial"),
    attempts: EDITS,
  },
  "unread-definition-has-no-serial": {
    rule: "An edit is refused if its baseline was written before the records were read.",
    edits: edit(NEXT, "isOfUnknownAge ? 0 : serial", "serial"),
    attempts: [defaultSeed(5_200_526)],
  },
  "edit-outlasts-an-outage": {
    rule: "An edit that cannot be committed is tried again for 10 s.",
    edits: edit(OUTCOMES, "nowUs < domain.refusedAtUs + EDIT_LIMIT_US", "false"),
    breaks: "liveness",
    attempts: EDITS,
  },
  "undone-edit-is-reported": {
    rule: "An edit that is undone is reported, with the file that keeps it.",
    edits: edit(OUTCOMES, "return keptReason(step, outcome.path)", "return null"),
    attempts: EDITS,
  },
  "saved-state-leaves-with-the-vm": {
    rule: "A saved state is discarded when another host has the VM.",
    edits: edit(NEXT, "if (listed.hasSavedState) return", "if (false) return"),
    breaks: "any",
    attempts: EDITS,
  },
  "reboot-after-the-drain": {
    rule: "A host is rebooted only after its VMs have left.",
    edits: edit(PHASES, "return notEmpty(situation) ?? enter(situation.run,", "return enter(situation.run,"),
    breaks: "liveness",
    attempts: REBOOT,
  },
  "reboot-is-for-one-boot": {
    rule: "A host carries out the order to reboot only in the boot for which it was given.",
    edits: [
      ...edit(ORDER, " || reboot.boots[node] !== bootId", ""),
      ...edit(ORDER, "boots[id] !== boot", "false"),
    ],
    breaks: "liveness",
    attempts: REBOOT,
  },
  "reboot-is-for-one-host": {
    rule: "Only the host whose turn it is reboots.",
    edits: edit(ORDER, " || reboot.step.node !== node", ""),
    breaks: "liveness",
    attempts: REBOOT,
  },
  "reboot-waits-for-the-new-boot": {
    rule: "A host counts as rebooted only when it is a member with another boot id.",
    edits: edit(PHASES, "boot === undefined || boot === run.boots[node]", "boot === undefined"),
    breaks: "liveness",
    attempts: REBOOT,
  },
  "reboot-stops-after-a-failure": {
    rule: "A rolling reboot goes no further once another host has restarted.",
    edits: [...edit(STEP, "restarted !== undefined", "false"), ...edit(ORDER, "boots[id] !== boot", "false")],
    breaks: "liveness",
    attempts: INTERRUPTED,
  },
  "stopped-reboot-ends-its-drain": {
    rule: "A rolling reboot that has stopped ends its drain.",
    edits: edit(STEP, "(host && undrain(run, host)) ?? ", ""),
    breaks: "liveness",
    attempts: INTERRUPTED,
  },
  "drain-ends-by-the-committed-configuration": {
    rule: "A rolling reboot takes its drain for ended only if the committed configuration says so.",
    edits: edit(STEP, "!view.isConfigCommitted", "false"),
    breaks: "liveness",
    attempts: [defaultSeed(1_001_182)],
    settled: "No seed is known to reach it. `core-maintenance/test/reboot.test.ts` fails without the guard.",
  },
  "release-is-for-one-placement": {
    rule: "A release hands back a process only under the placement that the VM had when it was ordered.",
    edits: edit("packages/core-vm/src/desired.ts", "settings.handedBack?.process != null", "false"),
    breaks: "liveness",
    attempts: [defaultSeed(1_001_312)],
    settled: "No seed is known to reach it. `core-vm/test/desired.test.ts` fails without the guard.",
  },
  "start-outlasts-a-shutdown": {
    rule: "A shutdown that Quorate has asked for does not undo a later start, even after a crash.",
    edits: edit("packages/core-vm/src/agent/observe.ts", " || isLate)", ")"),
    attempts: HOLDS,
  },
  "arrived-instance-allows-readmission": {
    rule: "The paused target of a complete live migration does not keep its host out of the view.",
    edits: edit(
      "packages/core-vm/src/agent/report.ts",
      "return isPaused &&",
      'return facts.instance?.state === "paused" &&',
    ),
    breaks: "liveness",
    attempts: [defaultSeed(1_100_474)],
  },
  "shutdown-waits-for-the-vms": {
    rule: "In a shutdown a host goes off only after its VMs, unless their time is over.",
    edits: edit("packages/core-maintenance/src/shutdown.ts", "(areVmsOff && ", "("),
    breaks: "liveness",
    attempts: INTERRUPTED,
  },
  "shutdown-is-for-one-boot": {
    rule: "A host that has booted again does not follow the shutdown.",
    edits: [
      ...edit(ORDER, " && !isShutdownOver(shutdown, boots)", ""),
      ...edit(ORDER, "shutdown.boots[node] === bootId", "true"),
    ],
    breaks: "liveness",
    attempts: INTERRUPTED,
  },
});
