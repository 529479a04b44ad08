/** Sends a command to this host's failover-actuator, which decides it and carries it out (ADR 112). */
import {
  COMMAND_BATCH_SIZE,
  FILE_SURVEY_LIMIT_MS,
  type PlanSentences,
  REPLICATION_LIMIT_MS,
  type VmCommand,
  QuorateError,
} from "@quorate/contracts";
import { type Bus, issuer } from "@quorate/runtime";
import { linesText } from "../replication/dialogue.ts";
import { COMMAND_LIMIT_MS } from "./pending.ts";

export async function sendCommand(bus: Bus, command: VmCommand, { isDryRun = false } = {}) {
  const request = { command, isDryRun, by: issuer() };
  const limitMs =
    commitsOf(command) * COMMAND_LIMIT_MS +
    (command.kind === "release" ? REPLICATION_LIMIT_MS : 0) +
    ("withDisks" in command && command.withDisks !== undefined ? 2 * FILE_SURVEY_LIMIT_MS : 0);
  try {
    return await bus.request("failover-actuator", "machine-command", bus.nodeId, request, limitMs);
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code !== "BUS_UNREACHABLE") throw error;
    // The bus does not tell a process that is down from one of 1.1.0, which does not know the request.
    const hint = `${error.hint} After an upgrade, this host's processes have to be replaced first: quorate status -v`;
    throw new QuorateError(error.code, error.message, hint, { cause: error });
  }
}

/** The most commits that the command may wait for, one after the other. */
function commitsOf(command: VmCommand): number {
  if ("vms" in command) return Math.ceil(command.vms.length / COMMAND_BATCH_SIZE);
  // A VM is unprotected before its release, and protected again after a refusal.
  if (command.kind === "release") return 3;
  // A change of the rules may have to be repeated and taken back.
  if (command.kind === "policy") return 3;
  return ["forget", "rename", "protect"].includes(command.kind) ? 2 : 1;
}

/** `pending` says which hosts have not confirmed the command yet. */
export function outcomeText({ outcome, notes }: PlanSentences, pending = ""): string {
  return linesText(outcome) + pending + linesText(notes);
}
