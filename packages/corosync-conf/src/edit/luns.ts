import { type ConfDocument, sectionsNamed } from "../syntax/document.ts";
import { insertSection, spliced } from "./edit.ts";

/** Adds a section `machines.lun` for each WWID. The rest of the file is unchanged. */
export function addLuns(document: ConfDocument, wwids: readonly string[]): ConfDocument {
  return wwids.reduce((before, wwid) => {
    const machines = sectionsNamed(before.root, "machines").at(-1);
    const names = machines === undefined ? ["machines", "lun"] : ["lun"];
    return spliced(before, [insertSection(before, machines ?? before.root, names, [["wwid", wwid]])]);
  }, document);
}
