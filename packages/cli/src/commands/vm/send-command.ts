/** Sends a command to this host's failover-actuator, which decides it and carries it out (ADR 112). */
import { COMMAND_BATCH_SIZE, type PlanSentences, type VmCommand } from "@quorate/contracts";
import { type Bus, issuer } from "@quorate/runtime";
import { linesText } from "../replication/dialogue.ts";
import { COMMAND_LIMIT_MS } from "./pending.ts";

export function sendCommand(bus: Bus, command: VmCommand, { isDryRun = false } = {}) {
  const request = { command, isDryRun, by: issuer() };
  return bus.request(
    "failover-actuator",
    "machine-command",
    bus.nodeId,
    request,
    commitsOf(command) * COMMAND_LIMIT_MS,
  );
}

/** The most commits that the command may wait for, one after the other. */
function commitsOf(command: VmCommand): number {
  if ("vms" in command) return Math.ceil(command.vms.length / COMMAND_BATCH_SIZE);
  return command.kind === "forget" || command.kind === "rename" ? 2 : 1;
}

/** `pending` says which hosts have not confirmed the command yet. */
export function outcomeText({ outcome, notes }: PlanSentences, pending = ""): string {
  return linesText(outcome) + pending + linesText(notes);
}
