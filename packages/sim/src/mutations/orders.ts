import { edit, guards, seedsOf } from "./mutation.ts";

const CHECK = "packages/core-vm/src/master/restart-check.ts";
const MOVE = "packages/core-vm/src/commands/move.ts";
const RESTART = "packages/core-vm/src/commands/restart.ts";
const STATUS = "packages/core-vm/src/commands/status.ts";

/** No invariant forbids a restart or a move that the operator has asked for, so cases assert these refusals. */
const attempts = [seedsOf("order-cases", 13)];
const REPEATED = [seedsOf("restart-repeated", 5)];

/** The refusals of the commands that give the master an order (ADR 112). */
export const ORDER_GUARDS = guards({
  "repeated-restart-names-its-instance": {
    rule: "A repeated `vm restart` names the instance that it was first ordered for.",
    edits: edit(RESTART, "placement ?? running", "running"),
    breaks: "liveness",
    attempts: REPEATED,
  },
  "restart-is-for-one-instance": {
    rule: "The master restarts only the instance that the order names.",
    edits: edit(CHECK, "if (!samePlacement(entry.placement, placement))", "if (false)"),
    breaks: "liveness",
    attempts: REPEATED,
  },
  "restart-needs-a-running-vm": {
    rule: "A VM that is to stop, or does not run, is not restarted.",
    edits: edit(RESTART, 'wanted === "running" && (state === "running" || isStopping) && ', ""),
    attempts,
  },
  "restart-checks-all-vms-first": {
    rule: "No VM is restarted if a later one of the command does not run.",
    edits: edit(RESTART, "for (const other of others) requireRunning(other);", ""),
    attempts,
  },
  "restart-asks-the-master": {
    rule: "The master's objection refuses a restart.",
    edits: edit(RESTART, "why === null && state", "state"),
    attempts,
  },
  "restart-while-disarmed": {
    rule: "A VM is not restarted while the cluster is disarmed.",
    edits: edit(CHECK, "if (context.quorumStatus.disarmed)", "if (false)"),
    attempts,
  },
  "restart-of-an-unprotected-vm": {
    rule: "An unprotected VM is not restarted.",
    edits: edit(CHECK, "if (isLeftUnprotected(record))", "if (false)"),
    attempts,
  },
  "restart-on-a-stopping-host": {
    rule: "A VM is not restarted on a host that is stopping.",
    edits: edit(CHECK, "if (isLeaving(context, owner))", "if (false)"),
    attempts,
  },
  "restart-on-a-full-disk": {
    rule: "A VM is not restarted on a host whose disk is not writable.",
    edits: edit(CHECK, "if (lacksDisk(context, owner))", "if (false)"),
    attempts,
  },
  "restart-beside-a-possible-holder": {
    rule: "A VM is not restarted while its start would wait for another host.",
    edits: edit(CHECK, "if (holder !== undefined)", "if (false)"),
    attempts,
  },
  "restart-before-a-dependency": {
    rule: "A VM is not restarted while its start would wait for another VM.",
    edits: edit(CHECK, "if (needed !== undefined)", "if (false)"),
    attempts,
  },
  "restart-without-room": {
    rule: "A VM is not restarted if no host has room for it.",
    edits: edit(CHECK, "return reason === undefined ?", "return true ?"),
    attempts,
  },
  "force-on-an-older-host": {
    rule: "`--force` is refused for a VM whose host would ignore it.",
    edits: edit(STATUS, "if (status === undefined) return;", "return;"),
    attempts,
  },
  "move-without-a-host": {
    rule: "A VM without a host gets no order to move.",
    edits: edit(MOVE, "refuseWithoutHost(own);", "void own;"),
    attempts,
  },
  "move-during-a-migration": {
    rule: "A VM that is being migrated gets no second order to move.",
    edits: edit(MOVE, 'if (state.name === "migrating")', "if (false)"),
    attempts,
  },
  "move-to-an-unheard-host": {
    rule: "No VM is moved to a host that has not reported.",
    edits: edit(MOVE, "if (!reporting.includes(to))", "if (false)"),
    attempts,
  },
});
