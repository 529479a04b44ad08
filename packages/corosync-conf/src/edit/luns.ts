import type { ConfDocument } from "../syntax/document.ts";
import { spliced } from "./edit.ts";
import { newInMachines } from "./vm-sections.ts";

/** Adds a section `machines.lun` for each WWID. The rest of the file is unchanged. */
export function addLuns(document: ConfDocument, wwids: readonly string[]): ConfDocument {
  return wwids.reduce(
    (before, wwid) => spliced(before, [newInMachines(before, "lun", [["wwid", wwid]])]),
    document,
  );
}
