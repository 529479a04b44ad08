import { edit, guards, seedsOf } from "./mutation.ts";

const AGENT = "packages/core-vm/src/agent";
const INHERITED = `${AGENT}/inherited-migration.ts`;
const RETIRE = `${AGENT}/retire.ts`;

/** The guards for the handover at the end of a live migration (ADR 97). */
export const MIGRATION_GUARDS = guards({
  "source-closes-its-gates-first": {
    rule: "The source of a live migration stores its release only when its gates are closed.",
    edits: edit(
      RETIRE,
      "facts.movedTo !== null && isGateClosed(facts, context.nowUs)",
      "facts.movedTo !== null",
    ),
    attempts: [seedsOf("migration-faults", 60)],
  },
  "gone-source-proves-nothing": {
    rule: "A source that is found gone has migrated only if virsh said so. Otherwise it may have run on after the target was complete.",
    edits: edit(INHERITED, 'if (result === "failed") {', 'if (result === "failed" && seen !== undefined) {'),
    attempts: [seedsOf("migration-unseen-end", 200)],
  },
  "completed-migration-is-inherited": {
    rule: "A restarted source hands over a VM whose migration libvirt has completed.",
    edits: edit(INHERITED, "{ movedTo: target, destroyed: false }", "{ destroyed: false }"),
    breaks: "liveness",
    attempts: [seedsOf("migration-crash", 100)],
  },
  "running-migration-is-awaited": {
    rule: "A restarted source waits for the result of a migration, even if the domain is gone already.",
    edits: edit(INHERITED, 'return { vm, state: "migrating" };', "return seen;"),
    breaks: "liveness",
    attempts: [seedsOf("migration-crash", 40)],
  },
  "complete-target-is-kept": {
    rule: "A restarted target keeps an instance that has all its memory.",
    edits: edit(`${AGENT}/arrivals.ts`, '    if (found === "incoming-complete") continue;\n', ""),
    breaks: "liveness",
    attempts: [seedsOf("migration-crash", 100)],
  },
  "stop-keeps-the-target": {
    rule: "The target of a VM that is to be stopped stays until the source has kept the guest, because the migration may be complete.",
    edits: edit(
      "packages/core-vm/src/master/states/migrating.ts",
      "if (entry.state.migration.cancelled && hasSourceKeptVm(context, entry)) {",
      "if (isToStop || (entry.state.migration.cancelled && hasSourceKeptVm(context, entry))) {",
    ),
    breaks: "liveness",
    attempts: [seedsOf("migration-stopped", 40)],
  },
});
