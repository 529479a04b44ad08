/** Parses a domain's XML safely, and locates errors in it. */
import {
  DEFINITION_LIMIT_BYTES,
  DEFINITION_LIMIT_NAMESPACES,
  DEFINITION_LIMIT_TAGS,
  printable,
  QuorateError,
} from "@quorate/contracts";
import { DOMParser, type Document, type Element, XMLSerializer } from "@xmldom/xmldom";
import { child } from "./disk-layers.ts";

const PARSER_MESSAGE_LIMIT = 120;
/** The context that the XML parser passes to its error handler. */
interface Located {
  readonly locator?: { readonly lineNumber?: number; readonly columnNumber?: number };
}

/** Returns the `<domain>` element. Throws like `readDefinition`. */
export function parseDomain(xml: string, fileName: string): Element {
  refuseTooLarge(xml, fileName);
  const faults: { position: string; detail: string }[] = [];
  let document: Document | undefined;
  try {
    document = new DOMParser({
      onError: (level, message, context) => {
        if (level === "warning") return;
        const { lineNumber, columnNumber } = (context as Located).locator ?? {};
        // The parser reports line 0 if it fails before the first element.
        faults.push({ position: `:${Math.max(1, lineNumber ?? 1)}:${columnNumber ?? 1}`, detail: message });
      },
    }).parseFromString(xml, "text/xml");
  } catch (error) {
    const detail = error instanceof Error ? error.message : String(error);
    if (faults.length === 0) faults.push({ position: ":1:1", detail });
  }
  const second = faults.length === 0 ? null : /<\/domain>\s*<domain[\s>]/.exec(xml);
  if (second !== null) {
    const line = xml.slice(0, second.index).split("\n").length + 1;
    throw definitionError(
      `${fileName}:${line}:1`,
      "a second <domain> begins here",
      "Keep only one of them. virt-install --print-xml prints one for the installation and one for afterwards; with --print-xml 2 only the latter.",
    );
  }
  const [fault] = faults;
  const hint = "Correct the XML at that place. virsh dumpxml NAME prints libvirt's own version.";
  if (fault !== undefined)
    throw definitionError(fileName + fault.position, cleanParserMessage(fault.detail), hint);
  const domain = document?.documentElement ?? null;
  if (domain === null || domain.tagName !== "domain") {
    throw definitionError(
      `${fileName}:1:1`,
      "this is not a <domain> of libvirt",
      "virsh dumpxml NAME prints an existing one; virt-install --import … --print-xml creates one.",
    );
  }
  return domain;
}

export function domainText(domain: Element): string {
  return new XMLSerializer().serializeToString(domain);
}

/** Parsing time grows with the square of the nesting depth, so XML beyond these limits never reaches the parser. */
function refuseTooLarge(xml: string, fileName: string): void {
  const hint = "Remove what libvirt does not need: metadata, comments.";
  const bytes = Buffer.byteLength(xml);
  if (bytes > DEFINITION_LIMIT_BYTES) {
    const limit = `${DEFINITION_LIMIT_BYTES / 1024} KiB`;
    throw definitionError(
      fileName,
      `it has ${Math.ceil(bytes / 1024)} KiB; a definition may have ${limit} at most`,
      hint,
    );
  }
  const counted = [
    { limit: DEFINITION_LIMIT_TAGS, mark: "<", what: "tags" },
    { limit: DEFINITION_LIMIT_NAMESPACES, mark: "xmlns", what: "declarations of namespaces" },
  ];
  for (const { limit, mark, what } of counted) {
    if (xml.split(mark, limit + 2).length - 1 > limit)
      throw definitionError(
        fileName,
        `it has more than ${limit} ${what}, which is more than any VM needs`,
        hint,
      );
  }
}

function cleanParserMessage(detail: string): string {
  const [first = detail] = detail.split("\n");
  const bare = first
    .replace(/^\[xmldom \w+\]\s*/, "")
    .replace(/@?#?\[line:.*$/, "")
    .trim();
  // The parser quotes the offending input, however long it is.
  return printable(bare.length > PARSER_MESSAGE_LIMIT ? `${bare.slice(0, PARSER_MESSAGE_LIMIT)}…` : bare);
}

export function definitionError(where: string, what: string, hint: string): QuorateError {
  return new QuorateError("DEFINITION_BROKEN", `${where}: ${what}.`, hint);
}

export function positionOf(element: Element, fileName: string): string {
  return `${fileName}:${element.lineNumber ?? 1}:${element.columnNumber ?? 1}`;
}

export function textOf(parent: Element, tag: string): string | null {
  return child(parent, tag)?.textContent?.trim() ?? null;
}
