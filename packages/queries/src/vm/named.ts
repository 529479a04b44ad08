import { QuorateError } from "@quorate/contracts";
import { nearestWord } from "@quorate/corosync-conf";
import { matchName } from "../configuration-file.ts";

/** Finds the exact name, or else the only one that differs just in case. Throws QuorateError MACHINE_UNKNOWN. */
export function vmNamed(names: readonly string[], wanted: string): string {
  const name = matchName(names, wanted);
  if (name !== undefined) return name;
  const near = nearestWord(wanted, names);
  const hint = `${near === undefined ? "" : `Did you mean ${near}? `}See: quorate vm list`;
  throw new QuorateError("MACHINE_UNKNOWN", `Quorate manages no VM ${wanted}.`, hint);
}
