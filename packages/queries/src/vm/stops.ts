/** How a guest is shown that is being asked to shut down. */
import { type InstanceReport, quotedForShell, type VmRecord } from "@quorate/contracts";

/** A VM that should run is being restarted, here or on another host. */
export function forceOffCommand({ vm, wanted }: Pick<VmRecord, "vm" | "wanted">): string {
  return `quorate vm ${wanted === "running" ? "restart" : "stop"} --force ${quotedForShell(vm)}`;
}

export function stopNotes(
  record: Pick<VmRecord, "vm" | "wanted">,
  stopping: InstanceReport["stopping"],
): string[] {
  if (stopping === undefined) return [];
  const text = "its guest has been asked to shut down, and still runs";
  return [
    stopping.hasLimit === true
      ? `${text}. It is forced off if it takes too long`
      : `${text}. To force it off: ${forceOffCommand(record)}`,
  ];
}
