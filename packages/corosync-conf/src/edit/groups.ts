import { joinVmNames, splitVmNames } from "@quorate/contracts";
import { type ConfDocument, keysOf, sectionsNamed } from "../syntax/document.ts";
import { spliced } from "./edit.ts";

/** Gives a VM its new name in every group. Everything else stays byte for byte. */
export function renameGroupMember(document: ConfDocument, from: string, to: string): ConfDocument {
  const lists = sectionsNamed(document.root, "machines")
    .flatMap((machines) => sectionsNamed(machines, "group"))
    .flatMap(keysOf)
    .filter(({ key, value }) => key === "members" && splitVmNames(value).includes(from));
  const splices = lists.map(({ value, valueStart: start, valueEnd: end }) => {
    const names = new Set(splitVmNames(value).map((name) => (name === from ? to : name)));
    return { start, end, text: joinVmNames([...names]) };
  });
  return spliced(document, splices);
}
