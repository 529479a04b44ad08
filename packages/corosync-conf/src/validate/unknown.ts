import type { ConfKeyValue, ConfSection } from "../syntax/document.ts";
import type { Findings } from "./findings.ts";
import { FINDINGS_MAX } from "./findings.ts";
import { abbreviatedWord, nearestWord } from "../nearest-word.ts";
import {
  CONFIG_REFERENCE,
  REFERENCE_SECTIONS,
  referenceFor,
  referenceForSection,
} from "../reference/reference.ts";
import { CONSOLE_KEYS } from "../reference/console.ts";
import { FENCING_KEYS } from "../reference/fencing.ts";
import { OWN_KEYS } from "../reference/own.ts";
import { VM_RULE_KEYS } from "../reference/vm-rules.ts";
import { VM_KEYS } from "../reference/vms.ts";

const OWN_SECTIONS: ReadonlySet<string> = new Set(
  [...OWN_KEYS, ...VM_KEYS, ...VM_RULE_KEYS, ...FENCING_KEYS, ...CONSOLE_KEYS].map(({ section }) => section),
);

/**
 * Reports the keys and sections that have no effect because they are ignored, unknown or misspelt. All of them stay in
 * the file.
 */
export function reportWithoutEffect(root: ConfSection, findings: Findings): void {
  const walker = new Walker(findings);
  walker.walk(root, "");
}

/** The walk stops at `FINDINGS_MAX`, because finding spelling suggestions for a million keys would take minutes. */
class Walker {
  readonly #findings: Findings;
  #reported = 0;

  constructor(findings: Findings) {
    this.#findings = findings;
  }

  walk(section: ConfSection, path: string): void {
    for (const entry of section.entries) {
      if (this.#reported >= FINDINGS_MAX) return;
      if (entry.kind === "key") this.#reported += reportKey(entry, path, this.#findings) ? 1 : 0;
      else this.#section(entry, path === "" ? entry.name : `${path}.${entry.name}`, path);
    }
  }

  #section(section: ConfSection, path: string, parentPath: string): void {
    const row = referenceForSection(path);
    if (row?.use === "honoured") {
      this.walk(section, path);
      return;
    }
    this.#reported += 1;
    if (row === undefined) reportUnknownSection(section, path, parentPath, this.#findings);
    else if (row.use === "ignored") {
      this.#findings.note(
        section,
        `the section "${path}" is kept and has no effect`,
        lowered(row.description),
      );
    }
  }
}

/** Returns whether a finding was reported. */
function reportKey(entry: ConfKeyValue, path: string, findings: Findings): boolean {
  const row = referenceFor(path, entry.key);
  if (row !== undefined) {
    if (row.use !== "ignored" || isSilent(entry, path)) return false;
    findings.note(entry, `"${entry.key}" is kept and has no effect`, lowered(row.description));
    return true;
  }
  reportUnknownKey(entry, path, findings);
  return true;
}

function reportUnknownKey(entry: ConfKeyValue, path: string, findings: Findings): void {
  if (path === "nodelist.node" && /^ring[0-9]+_addr$/.test(entry.key)) {
    findings.warning(entry, `the key "${entry.key}" has no effect`, "rings are numbered 0 to 7");
    return;
  }
  const known = CONFIG_REFERENCE.filter((other) => other.section === path).flatMap((other) =>
    other.family === undefined ? [other.key, ...(other.also ?? [])] : (other.numbered ?? []),
  );
  const elsewhere = CONFIG_REFERENCE.find(
    (other) => other.use === "honoured" && other.key === entry.key && other.section !== path,
  );
  const near = nearestWord(entry.key, known) ?? (elsewhere ? undefined : abbreviatedWord(entry.key, known));
  if (near !== undefined) {
    findings.warning(entry, `the key "${entry.key}" is unknown and has no effect`, `did you mean "${near}"?`);
  } else if (elsewhere !== undefined) {
    findings.warning(
      entry,
      `the key "${entry.key}" has no effect here`,
      `it belongs in the section ${elsewhere.section}`,
    );
  } else if (isOurs(path)) {
    findings.warning(
      entry,
      `the key "${entry.key}" is unknown and has no effect`,
      `${path} knows ${known.join(", ")}`,
    );
  } else {
    findings.note(entry, `the key "${entry.key}" is unknown`, "it is kept and has no effect");
  }
}

/** No other program reads these sections, so an unknown entry in them was meant for Quorate. */
function isOurs(path: string): boolean {
  return OWN_SECTIONS.has(path);
}

/** These ignored keys get no note, because corosync requires them and every file has them. */
function isSilent(entry: ConfKeyValue, path: string): boolean {
  if (path === "totem" && entry.key === "version") return entry.value === "2";
  return path === "quorum" && entry.key === "provider" && entry.value === "corosync_votequorum";
}

function reportUnknownSection(
  section: ConfSection,
  path: string,
  parentPath: string,
  findings: Findings,
): void {
  const siblings = REFERENCE_SECTIONS.map((other) => other.section).filter(
    (other) => other !== "" && parentOf(other) === parentPath,
  );
  const names = siblings.map(lastName);
  const elsewhere = REFERENCE_SECTIONS.find(
    (other) => other.use === "honoured" && lastName(other.section) === section.name,
  );
  const near =
    nearestWord(section.name, names) ?? (elsewhere ? undefined : abbreviatedWord(section.name, names));
  if (near !== undefined) {
    findings.warning(
      section,
      `the section "${path}" is unknown and has no effect`,
      `did you mean "${near}"?`,
    );
  } else if (elsewhere !== undefined && elsewhere.section !== "") {
    const parent = parentOf(elsewhere.section);
    const where = parent === "" ? "at the top level" : `inside the section ${parent}`;
    findings.warning(section, `the section "${path}" has no effect here`, `it belongs ${where}`);
  } else if (isOurs(parentPath)) {
    const known = names.length === 0 ? "no sections" : names.join(", ");
    findings.warning(
      section,
      `the section "${path}" is unknown and has no effect`,
      `${parentPath} knows ${known}`,
    );
  } else {
    findings.note(section, `the section "${path}" is unknown`, "it is kept and has no effect");
  }
}

function parentOf(path: string): string {
  const dot = path.lastIndexOf(".");
  return dot === -1 ? "" : path.slice(0, dot);
}

function lastName(path: string): string {
  return path.slice(path.lastIndexOf(".") + 1);
}

/** Turns a sentence from the reference table into the second half of a message. */
function lowered(sentence: string): string {
  const start = /^[A-Z][a-z]/.test(sentence) ? sentence.slice(0, 1).toLowerCase() : sentence.slice(0, 1);
  const end = sentence.endsWith(".") ? -1 : undefined;
  return `${start}${sentence.slice(1, end)}`;
}
