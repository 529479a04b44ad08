import type { ConfDocument, ConfSection } from "../syntax/document.ts";
import { keysOf, lastKey, sectionsNamed } from "../syntax/document.ts";
import { interfaceSections, linksOf, nodeSections } from "../members.ts";
import { referenceFor } from "../reference/reference.ts";
import { insertSection, sectionRemoval, type Splice, spliced } from "./edit.ts";
import { newKeyLine } from "./layout.ts";
import { numberIn, withNodelist } from "./prio.ts";

/** Removes a ring's addresses and its `interface` section. The rings after it move up by one. */
export function removeRing(document: ConfDocument, ring: number): ConfDocument {
  const link = linksOf(document.root)[ring];
  const addresses = nodeSections(document.root)
    .flatMap(keysOf)
    .filter(({ key }) => key === `ring${link}_addr`);
  return spliced(document, [
    ...addresses.map(({ start, end }) => ({ start, end, text: "" })),
    ...interfacesOf(document, link).map((section) => sectionRemoval(document, section)),
  ]);
}

/**
 * Puts nodes on a ring. `addresses` is by node id, and these nodes must have all earlier rings. The ring after the last
 * one is new, and gets `mcastport` unless the file has a section for it already.
 */
export function addToRing(
  document: ConfDocument,
  ring: number,
  addresses: ReadonlyMap<number, string>,
  mcastport: number,
): ConfDocument {
  const listed = withNodelist(document);
  const links = linksOf(listed.root);
  const link = links[ring] ?? Math.max(...links) + 1;
  const splices = nodeSections(listed.root).flatMap((section): Splice[] => {
    const address = addresses.get(numberIn(section, "nodeid"));
    const start = lastKey(section, `ring${links[ring - 1]}_addr`)?.end;
    if (address === undefined || start === undefined) return [];
    return [{ start, end: start, text: newKeyLine(listed, section, `ring${link}_addr`, address) }];
  });
  const totem = sectionsNamed(listed.root, "totem").at(-1);
  const isDefaultPort = mcastport === Number(referenceFor("totem.interface", "mcastport")?.default);
  if (
    totem !== undefined &&
    !isDefaultPort &&
    ring >= links.length &&
    interfacesOf(listed, link).length === 0
  )
    splices.push(
      insertSection(
        listed,
        totem,
        ["interface"],
        [
          ["ringnumber", String(link)],
          ["mcastport", String(mcastport)],
        ],
      ),
    );
  return spliced(listed, splices);
}

function interfacesOf({ root }: ConfDocument, link: number | undefined): ConfSection[] {
  return interfaceSections(root).filter(
    (section) =>
      Number((lastKey(section, "ringnumber") ?? lastKey(section, "linknumber"))?.value ?? 0) === link,
  );
}
