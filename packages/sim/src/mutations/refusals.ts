import { edit, guards, seedsOf } from "./mutation.ts";

const COMMANDS = "packages/core-vm/src/commands";
const DEFINE = `${COMMANDS}/define.ts`;
const PLAN = `${COMMANDS}/plan.ts`;
const RENAME = `${COMMANDS}/rename.ts`;
const START = `${COMMANDS}/start.ts`;
const TAKEN = `${COMMANDS}/taken.ts`;
const VIEW = `${COMMANDS}/view.ts`;

/** The master has guards of its own behind most of these, so seeds rarely reach a violation without them. */
const attempts = [seedsOf("refusal-cases", 22)];

/** The refusals of the commands for VMs (ADR 112). */
export const REFUSAL_GUARDS = guards({
  "start-beside-unmanaged": {
    rule: "`vm start` is refused while another program runs the stopped VM.",
    edits: edit(START, "    refuseSecondInstance(view, vm);\n", "    requireManaged(view, vm);\n"),
    attempts,
  },
  "held-vm-takes-no-command": {
    rule: "A VM whose disks are held is not started, forgotten or renamed.",
    edits: edit(PLAN, 'if (record.wanted !== "stopped") refuseHeld(record);', ""),
    attempts,
  },
  "forgotten-vm-takes-no-command": {
    rule: "A forgotten VM is not started.",
    edits: edit(VIEW, 'current?.record.wanted === "undefined" ? undefined : current', "current"),
    attempts,
  },
  "rename-needs-a-stop": {
    rule: "A VM that should run is not renamed.",
    edits: edit(RENAME, 'if (wanted === "running")', "if (false)"),
    attempts,
  },
  "rename-waits-for-the-shutdown": {
    rule: "A VM is not renamed while its host shuts it down.",
    edits: edit(RENAME, "if (isShuttingDown(view, stored))", "if (false)"),
    attempts,
  },
  "rename-beside-unmanaged": {
    rule: "A VM that another program runs is not renamed.",
    edits: edit(RENAME, "if (node === undefined) return;", "return;"),
    attempts,
  },
  "rename-in-doubt": {
    rule: "A VM whose image is in doubt is not renamed.",
    edits: edit(RENAME, "refuseInDoubt(old.record);", ""),
    attempts,
  },
  "rename-onto-a-domain": {
    rule: "A VM does not get the name of a domain that runs on this host.",
    edits: edit(RENAME, "facts.isNewNameInUseHere && !isTaken", "false"),
    attempts,
  },
  "rename-replaces-the-old-name": {
    rule: "A renamed VM starts only when its old name is fenced or gone.",
    edits: edit(RENAME, "[vm, ...refuseTaken(", "[...refuseTaken("),
    attempts,
  },
  "name-of-a-managed-vm": {
    rule: "No VM gets the name of a managed one.",
    edits: edit(TAKEN, 'if (record.wanted !== "undefined") {', "if (false) {"),
    attempts,
  },
  "name-of-an-unmanaged-vm": {
    rule: "No definition has the name of an unmanaged VM of another host.",
    edits: edit(TAKEN, "if (node === undefined) return;", "return;"),
    attempts,
  },
  "name-of-a-vm-that-shuts-down": {
    rule: "The name of a forgotten VM is not reused while its host shuts it down.",
    edits: edit(TAKEN, "if (isShuttingDown(view, current))", "if (false)"),
    attempts,
  },
  "name-of-a-released-vm": {
    rule: "The name of a released VM is not reused while it may run.",
    edits: edit(TAKEN, "if (runsReleased(view, current))", "if (false)"),
    attempts,
  },
  "name-of-an-awaited-vm": {
    rule: "The name of an ungated VM is not reused while its successor waits for it.",
    edits: edit(TAKEN, "if (successor !== undefined)", "if (false)"),
    attempts,
  },
  "disk-of-a-managed-vm": {
    rule: "No definition has the disk of a managed VM, even if its host is away.",
    edits: edit(TAKEN, 'other.record.wanted === "undefined" && ', ""),
    attempts,
  },
  "disk-of-a-vm-that-shuts-down": {
    rule: "No definition has the disk of a forgotten VM whose host is in the view.",
    edits: edit(TAKEN, " && !isInView(view, other.node)", ""),
    attempts,
  },
  "disk-of-a-released-vm": {
    rule: "No definition has the disk of a released VM that may run.",
    edits: edit(TAKEN, " && !runsReleased(view, other)", ""),
    attempts,
  },
  "disk-of-a-shadowed-vm": {
    rule: "No definition has the disk of a VM that may run although its name was reused.",
    edits: edit(TAKEN, "if (clashIfManaged !== null) throw", "if (false) throw"),
    attempts,
  },
  "unknown-disks-clash": {
    rule: "A new VM waits for a forgotten one whose definition is unavailable.",
    edits: edit(TAKEN, " || other.isUnknown", ""),
    attempts,
  },
  "edit-of-the-current-definition": {
    rule: "An edit is refused if the definition has changed since it was read.",
    edits: edit(DEFINE, " || basedOn !== definitionSerial(desired)", ""),
    attempts,
  },
  "restore-only-new-vms": {
    rule: "A backup does not replace a managed VM.",
    edits: edit(DEFINE, "if (restored !== undefined)", "if (false)"),
    attempts,
  },
  "definition-of-the-same-vm": {
    rule: "A definition is not replaced by another VM's, or by an outdated copy.",
    edits: edit(DEFINE, "if (objection !== null) throw objection;", ""),
    attempts,
  },
});
