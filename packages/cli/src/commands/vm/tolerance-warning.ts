/** The warning of `vm define` that fewer hosts may fail than before. */
import { QuorateError } from "@quorate/contracts";
import { type NodeDirs, statusOf, takeSnapshot, type Tolerance, toleranceOf } from "@quorate/queries";
import type { CommandResult } from "../../output.ts";
import { withBus } from "../config/change.ts";

/** Runs `define`, and adds a warning if `quorate plan` gives a lower number afterwards. */
export async function withToleranceWarning(
  paths: NodeDirs,
  define: () => Promise<CommandResult>,
): Promise<CommandResult> {
  const before = await toleranceNow(paths);
  const result = await define();
  const after = before === null || before.hosts === 0 ? null : await toleranceNow(paths);
  // Another end means that a host has failed or joined meanwhile, which is not the VM's doing.
  if (before === null || after?.end !== "machines" || after.hosts >= before.hosts) return result;
  const warning = `The cluster survived the failure of ${before.hosts === 1 ? "any one host" : `any ${before.hosts} hosts`}, and no longer does. ${after.sentence}`;
  return {
    ...result,
    json: { ...(result.json as object), tolerance: { before: before.hosts, after: after.hosts } },
    text: `${result.text}warning: ${warning} See: quorate plan\n`,
  };
}

/** Returns null if the number is not known. The definition has its own errors, and must not fail for want of a warning. */
async function toleranceNow(paths: NodeDirs): Promise<Tolerance | null> {
  try {
    const status = statusOf(await takeSnapshot(paths));
    return status.machines === null ? null : await withBus(paths, (bus) => toleranceOf(bus, status));
  } catch (error) {
    if (error instanceof QuorateError) return null;
    throw error;
  }
}
