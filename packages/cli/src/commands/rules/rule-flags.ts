/** Turns the flags of `quorate vm policy` into the keys of the VM's section in the configuration. */
import { type ClusterConfig, joinVmNames, QuorateError, rulesOf, splitVmNames } from "@quorate/contracts";
import { CONFIG_REFERENCE, type KeyChanges, valueForFile } from "@quorate/corosync-conf";
import { findNode, matchName } from "@quorate/queries";
import { vmNamed } from "../vm/vms.ts";

/** The text of each flag that was given, by its key. */
export type TypedRules = Readonly<Partial<Record<string, string>>>;

const ROWS = CONFIG_REFERENCE.filter(({ section, key }) => section === "machines.vm" && key !== "name");

export interface RulesRequest {
  readonly vm: string;
  readonly typed: TypedRules;
  /** The rules that were not given are removed. */
  readonly clears: boolean;
  /** The VMs that Quorate manages. */
  readonly vms: readonly string[];
}

export function flagOf(key: string): string {
  return `--${key.replaceAll("_", "-")}`;
}

/** Throws QuorateError USAGE, MACHINE_UNKNOWN or NODE_UNKNOWN. */
export function keyChangesOf(request: RulesRequest, config: ClusterConfig): KeyChanges {
  const changes: Record<string, string | null> = {};
  for (const row of ROWS) {
    const { key, type } = row;
    const text = request.typed[key]?.trim();
    if (text === undefined) {
      if (request.clears) changes[key] = null;
    } else if (type.kind === "vms") changes[key] = vmList(flagOf(key), text, request, config);
    else if (type.kind === "nodes") changes[key] = nodeList(flagOf(key), text, config);
    else if (/^default$/i.test(text) || (type.kind === "probe" && /^none$/i.test(text))) changes[key] = null;
    else changes[key] = valueForFile(row, flagOf(key), text);
  }
  return changes;
}

function vmList(flag: string, text: string, { vm, vms }: RulesRequest, config: ClusterConfig): string | null {
  // A VM that is in the list may stay there after it was forgotten.
  const names = [...vms, ...(rulesOf(config.machines?.rules, vm)?.after ?? [])];
  const found = wordsOf(flag, text, names).map((word) => vmNamed(names, word));
  return joinVmNames([...new Set(found)]) || null;
}

/** Ids are written, so that the rule outlasts the renaming of a node. */
function nodeList(flag: string, text: string, config: ClusterConfig): string | null {
  const names = config.nodes.flatMap(({ name }) => name ?? []);
  const ids = wordsOf(flag, text, names).map((word) => findNode(config, word).id);
  return [...new Set(ids)].join(" ") || null;
}

/** Commas separate the words, and so do blanks outside of a known name. `none` and `default` are the empty list. */
function wordsOf(flag: string, text: string, names: readonly string[]): string[] {
  if (/^(?:none|default)$/i.test(text)) {
    if (matchName(names, text) === undefined) return [];
    throw new QuorateError(
      "USAGE",
      `${flag} ${text} is ambiguous, because ${text} is also a name here. Nothing was changed.`,
      `Add a comma to mean the name (${flag} ${text},) or give an empty list (${flag} '').`,
    );
  }
  return text
    .split(",")
    .map((part) => part.trim())
    .flatMap((part) => (matchName(names, part) === undefined ? splitVmNames(part) : [part]));
}
