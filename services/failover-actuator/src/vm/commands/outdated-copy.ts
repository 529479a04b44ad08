/** Keeps an older output of `vm dumpxml` from undoing what was changed since. */
import {
  type DefinitionCopy,
  type DesiredVm,
  printable,
  QuorateError,
  quotedForShell,
} from "@quorate/contracts";
import type { StoredRecord } from "@quorate/core-vm";
import { isSameDefinition } from "@quorate/host";
import type { Definitions } from "../inventory/definitions.ts";

const LINES_LIMIT = 10;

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
  if (copy === undefined || copy.force || record.definition.startsWith(copy.of)) return;
  if (last?.source === copy.source && last.definition === record.definition) return;
  const stored = await definitions.get(record.definition, [node]).catch(() => null);
  if (stored !== null && isSameDefinition(stored.xml, xml)) return;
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
