import { defaultSeed, edit, guards, seedsOf } from "./mutation.ts";

const CORE = "packages/core-vm/src";
const ANSWERS = `${CORE}/domains/start-answers.ts`;
const STARTS = `${CORE}/agent/tool-starts.ts`;
const CHANGES = `${CORE}/agent/live-changes.ts`;
const PLACE = `${CORE}/master/place.ts`;
const attempts = [seedsOf("tool-start-cases", 8)];

/** Guards that reserve a start for the tool that asks for it (ADR 93). */
export const TOOL_START_GUARDS = guards({
  "restore-is-reserved": {
    rule: "Quorate never boots a VM in place of its restore.",
    edits: edit(ANSWERS, 'purpose === "restore" ||', ""),
    attempts,
  },
  "start-with-snapshots-is-reserved": {
    rule: "Quorate never boots a stopped VM in place of a start that may be a revert or a merge.",
    edits: edit(ANSWERS, 'purpose === "unknown" &&', "false &&"),
    attempts,
  },
  "other-images-are-reserved": {
    rule: "A start with other images than the record's is reserved for its tool.",
    edits: edit(ANSWERS, "start.hasOtherImages &&", "false &&"),
    attempts,
  },
  "reserved-before-the-release": {
    rule: "The record has the reservation before the master learns that the old instance has ended.",
    edits: edit(STARTS, "if (onlyByTool &&", "if (false &&"),
    attempts,
  },
  "reserved-start-stays-on-its-host": {
    rule: "A VM that only a tool may start is placed on its host or nowhere.",
    edits: edit(PLACE, " || record.onlyByTool === true", ""),
    attempts,
  },
  "reserved-start-waits-for-its-host": {
    rule: "A VM that only a tool may start waits for its lost host, and the master says so.",
    edits: edit(PLACE, "newest.record.onlyByTool === true && isAway", "false"),
    attempts,
  },
  "abandoned-start-is-a-stop": {
    rule: "A VM that only a tool may start is stopped once it has neither a waiting tool nor an instance.",
    edits: edit(STARTS, "record?.onlyByTool !== true", "true"),
    attempts,
  },
  "late-order-stays-reserved": {
    rule: "A placement for a tool that has given up boots no guest.",
    edits: edit(`${CORE}/agent/instances.ts`, "ordered.onlyByTool === true", "false"),
    attempts,
  },
  "reserved-until-compared": {
    rule: "The comparison of an earlier instance does not end the reservation.",
    edits: edit(CHANGES, "samePlacement(toolStart, record.placement)", "true"),
    attempts,
  },
  "stale-save-is-refused": {
    rule: "A managed save is not restored after `vm start`, which may have booted the guest unreported.",
    edits: edit(ANSWERS, "mayHaveBooted !== true ||", "true ||"),
    attempts: [defaultSeed(1_310_001)],
    settled: "No seed is known to reach it. `core-vm/test/libvirt-tools.test.ts` fails without the guard.",
  },
  "new-save-is-restored": {
    rule: "A managed save can be restored again once a later instance of the VM has ended.",
    edits: edit(`${CORE}/agent/observe.ts`, "facts.record?.mayHaveBooted === true &&", "false &&"),
    attempts,
  },
  "command-ends-the-reservation": {
    rule: "A command that sets the desired state ends the reservation.",
    edits: edit(`${CORE}/desired.ts`, '"wanted" in command.settings &&', "false &&"),
    attempts,
  },
});
