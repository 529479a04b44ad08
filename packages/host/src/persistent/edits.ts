import { QuorateError, quotedForShell } from "@quorate/contracts";
import { keepSnapshots } from "../definition/running-disks.ts";
import { isOnlyNewChain } from "./compare-definitions.ts";
import { editedDefinition } from "./persistent-definition.ts";

interface Edit {
  /** libvirt's persistent definition before and after it. */
  readonly before: string;
  readonly after: string;
  /** The XML of the running VM. */
  readonly live: string | undefined;
}

/** Returns an edit as `vm define` takes it, or null if the record follows it by itself. Throws QuorateError to refuse it. */
export function editToStore(vm: string, { before, after, live }: Edit): string | null {
  if (live !== undefined && isOnlyNewChain(before, after, live)) return null;
  if (live !== undefined || keepSnapshots(after, before) === null) return editedDefinition(after);
  // Nothing shows that the snapshot was merged, and `vm define` would silently put it back on top.
  const message = `It drops an external snapshot of a stopped VM. If that is merged: quorate vm forget ${quotedForShell(vm)}, and define the file.`;
  throw new QuorateError("UNSAFE", message, "");
}
