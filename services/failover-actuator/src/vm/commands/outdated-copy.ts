/** Keeps an older output of `vm dumpxml` from undoing what was changed since. */
import {
  type DefinitionCopy,
  type DesiredVm,
  printable,
  QuorateError,
  quotedForShell,
} from "@quorate/contracts";
import type { StoredRecord } from "@quorate/core-vm";
import { contentDigest, followDisks, isSameDefinition } from "@quorate/host";
import type { Definitions } from "../inventory/definitions.ts";

const LINES_LIMIT = 10;
const HALF = 16;

/** Names a definition by its text, and by its content, which outlasts a backup's snapshot. */
export function copyIdOf({ digest, xml }: { readonly digest: string; readonly xml: string }): string {
  return digest.slice(0, HALF) + contentDigest(xml).slice(0, HALF);
}

/**
 * Throws QuorateError UNSAFE unless the stored definition is the one that was copied, or has come from the same file.
 * So a file that is defined again after each edit keeps working.
 */
export async function refuseOutdatedCopy(
  definitions: Pick<Definitions, "get">,
  { xml, copy }: { xml: string; copy: DefinitionCopy | undefined },
  { node, record }: StoredRecord,
  last: DesiredVm["definedFrom"],
): Promise<void> {
  if (copy === undefined || copy.force) return;
  const ids = last?.source === copy.source ? [copy.of, last.definition] : [copy.of];
  if (ids.some((id) => record.definition.startsWith(id.slice(0, HALF)))) return;
  const stored = await definitions.get(record.definition, [node]).catch(() => null);
  if (stored !== null && isSameDefinition(stored.xml, xml)) return;
  const hasContent = stored !== null && ids.some((id) => id.slice(HALF) === copyIdOf(stored).slice(HALF));
  // The copy may name a backing image that has been merged since.
  if (hasContent && followDisks(xml, stored.xml, null) === null) return;
  const differences = [
    ...linesOnlyIn(stored?.xml ?? "", xml).map((line) => `remove ${line}`),
    ...linesOnlyIn(xml, stored?.xml ?? xml).map((line) => `add ${line}`),
  ];
  const more = differences.length - LINES_LIMIT;
  const listed = [...differences.slice(0, LINES_LIMIT), ...(more > 0 ? [`and ${more} more`] : [])];
  throw new QuorateError(
    "UNSAFE",
    `The definition of ${record.vm} has changed since this XML was copied, and defining it would undo that. Nothing was changed.${listed.map((line) => `\n  ${printable(line)}`).join("")}`,
    `Make your change in a current copy: quorate vm dumpxml ${quotedForShell(record.vm)}. To undo the later changes, add --force, or delete the comment at the end of the XML.`,
  );
}

/** A refusal may end up in a log, so a display's password is hidden. */
function linesOnlyIn(text: string, other: string): string[] {
  const linesOf = (each: string) => new Set(each.split("\n").map((line) => line.trim()));
  return [...linesOf(text).difference(linesOf(other))]
    .filter((line) => line !== "")
    .map((line) => line.replaceAll(/(passwd\s*=\s*)(["']).*?\2/g, "$1$2…$2").slice(0, 200));
}
