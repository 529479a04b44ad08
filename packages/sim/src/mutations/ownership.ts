import { edit, guards, seedsOf } from "./mutation.ts";

const AGENT = "packages/core-vm/src/agent";
const UNMANAGED = `${AGENT}/unmanaged.ts`;
const attempts = [seedsOf("unmanaged-cases", 12)];

/** Guards that keep the agent from changing a domain that Quorate was not given (ADR 89). */
export const OWNERSHIP_GUARDS = guards({
  "second-instance-has-the-uuid": {
    rule: "Only a domain with the VM's UUID is a second instance.",
    edits: edit(UNMANAGED, "domain.identity === undefined && ", ""),
    attempts: [seedsOf("tools-taken-names", 2), ...attempts],
  },
  "second-instance-needs-an-order": {
    rule: "A domain becomes a second instance only by the master's order.",
    edits: edit(UNMANAGED, " && isOrderedAway(state, domain.name)", ""),
    attempts,
  },
  "forgetting-destroys-nothing": {
    rule: "An order to drop an outdated record does not make a domain a second instance.",
    edits: edit(UNMANAGED, "!order.forget", "true"),
    attempts,
  },
  "second-instance-is-reprieved": {
    rule: "A second instance whose order is withdrawn is unmanaged again.",
    edits: edit(UNMANAGED, "reprieve(state, facts);", "void 0;"),
    attempts,
  },
  "name-alone-is-no-instance": {
    rule: "A domain with another UUID is not the instance of a placement.",
    edits: edit(UNMANAGED, 'if (identity === "other") return false;', ""),
    attempts,
  },
  "unknown-uuid-ends-nothing": {
    rule: "A placed instance whose UUID is not known keeps its placement.",
    edits: edit(
      UNMANAGED,
      'if (identity === "other") return false;',
      "if (identity !== undefined) return false;",
    ),
    attempts,
  },
  "name-alone-is-not-reported": {
    rule: "A domain with another UUID is not reported as an instance of the VM.",
    edits: edit(UNMANAGED, "mayRunUnplaced(state, name) && state.vms", "state.vms"),
    attempts,
  },
  "no-start-under-a-taken-name": {
    rule: "A VM is not prepared for a start while another domain has its name.",
    edits: edit(`${AGENT}/instances.ts`, "facts.record !== null && isNameTaken", "false && isNameTaken"),
    attempts,
  },
  "no-destroy-under-a-taken-name": {
    rule: "The end of an instance destroys no domain that has taken its name.",
    edits: edit(`${AGENT}/retire.ts`, "isNameTaken(context.state, facts.vm)", "false"),
    attempts,
  },
  "disputed-domain-is-not-clean": {
    rule: "A host is not readmitted while it may have a second instance.",
    edits: edit(`${AGENT}/report.ts`, "hasDisputedDomain(state) ||", ""),
    attempts,
  },
  "released-source-is-left-alone": {
    rule: "The migration of a released VM is neither cancelled nor ended on its source.",
    edits: edit(`${AGENT}/observe.ts`, "runsHandedBack(facts.record) &&", "false &&"),
    attempts,
  },
  "released-target-is-left-alone": {
    rule: "The target of a released VM's migration is not a second instance.",
    edits: edit(UNMANAGED, "!isPlaced && record?.handedBack !== undefined", "false"),
    attempts,
  },
  "forgotten-uuid-proves-nothing": {
    rule: "A forgotten VM's UUID does not make a domain managed.",
    edits: edit(UNMANAGED, " || isGivenUp(record)", ""),
    attempts,
  },
  "no-watchdog-for-unmanaged": {
    rule: "An unmanaged domain keeps only an earlier incarnation's watchdog armed.",
    edits: edit(`${AGENT}/watchdog.ts`, "state.coversWatchdog || ", ""),
    attempts,
  },
});
