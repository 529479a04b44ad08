import { type NodeDirs, type Status, statusOf, takeSnapshot } from "@quorate/queries";
import { printable } from "@quorate/contracts";
import type { CommandResult } from "../../output.ts";

/** The states of a monitoring plug-in, by exit code: https://www.monitoring-plugins.org/doc/guidelines.html */
const STATES = ["OK", "WARNING", "CRITICAL", "UNKNOWN"] as const;

/** `quorate status --nagios`: one line with performance data after the `|`, and a plug-in's exit code. Never throws. */
export async function showNagiosStatus(paths: NodeDirs): Promise<CommandResult> {
  try {
    return nagiosResult(statusOf(await takeSnapshot(paths)));
  } catch (error) {
    const text = `QUORATE UNKNOWN - ${oneLine((error as Error).message)}\n`;
    return { json: { state: "UNKNOWN", text }, text, exit: 3 };
  }
}

export function nagiosResult(status: Status): CommandResult {
  const { quorate, leader, degraded, votes, machines, summary } = status;
  const isUnknown = quorate === "unknown";
  const isDown = quorate === "no" || leader === null || (machines?.waiting.length ?? 0) > 0;
  const exit = isUnknown ? 3 : isDown ? 2 : degraded.length > 0 ? 1 : 0;
  const reasons = degraded.map(({ message }) => message).join(" ");
  const figures = [
    ...(votes === null ? [] : [`votes=${votes.present};;;0;${votes.total}`]),
    `degraded=${degraded.length}`,
    ...(machines === null
      ? []
      : [`vms_running=${machines.running}`, `vms_waiting=${machines.waiting.length}`]),
  ].join(" ");
  const line = oneLine(`${summary} ${reasons}`);
  const text = `QUORATE ${STATES[exit]} - ${line} | ${figures}\n`;
  return { json: { state: STATES[exit], text }, text, exit };
}

/** Joins the text into one line and replaces `|`, which would start the performance data. */
function oneLine(text: string): string {
  return printable(text).replaceAll(/\s+/g, " ").replaceAll("|", "/").trim();
}
