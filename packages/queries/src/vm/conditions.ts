/** How the states that libvirt has beyond running and paused are shown. */
import { type InstanceCondition, type InstanceReport, quotedForShell } from "@quorate/contracts";

/** A paused instance is shown as paused, whatever its condition. */
const RUNNING_STATES: ReadonlyMap<string, string> = new Map<InstanceCondition, string>([
  ["suspended", "suspended"],
  ["shutting-down", "shutting down"],
  ["stalled", "stalled"],
]);

/** Returns the state to show instead of `running`, or null. */
export function conditionState({ state, condition }: InstanceReport): string | null {
  if (state !== "running" || condition === undefined) return null;
  return RUNNING_STATES.get(condition) ?? "unknown";
}

export function conditionNote({ vm, condition }: InstanceReport): string | null {
  const name = quotedForShell(vm);
  switch (condition) {
    case undefined:
    case "shutting-down":
      return null;
    case "suspended":
      return `its guest sleeps. To wake it, run on its host: virsh dompmwakeup ${name}`;
    case "post-copy":
      return "it is the source of a post-copy migration that Quorate has not begun, and must not be resumed";
    case "stalled":
      return "it waits for the rest of its memory after a failed post-copy migration that Quorate has not begun";
    default:
      return `libvirt reports a state or reason that Quorate does not know. To see it, run on its host: virsh domstate ${name} --reason`;
  }
}
