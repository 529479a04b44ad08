/** Turns the flags of `quorate vm policy` into the keys of the VM's section in the configuration. */
import {
  type ClusterConfig,
  joinVmNames,
  QuorateError,
  ruleFlag,
  rulesOf,
  splitVmNames,
  VM_RULE_LIST,
  type VmRule,
} from "@quorate/contracts";
import { type KeyChanges, valueForFile } from "@quorate/corosync-conf";
import { findNode, matchName, vmNamed } from "@quorate/queries";

/** The text of each flag that was given, by its key. */
export type TypedRules = Readonly<Partial<Record<string, string>>>;

export interface RulesRequest {
  readonly vm: string;
  readonly typed: TypedRules;
  /** The rules that were not given are removed. */
  readonly clears: boolean;
  /** The VMs that Quorate manages. */
  readonly vms: readonly string[];
}

/** Whether a flag that takes the names of other VMs was given. */
export function namesOtherVms(typed: TypedRules): boolean {
  return VM_RULE_LIST.some(({ key, type }) => type.kind === "vms" && typed[key] !== undefined);
}

/** Throws QuorateError USAGE, MACHINE_UNKNOWN or NODE_UNKNOWN. */
export function keyChangesOf(request: RulesRequest, config: ClusterConfig): KeyChanges {
  const changes: Record<string, string | null> = {};
  for (const rule of VM_RULE_LIST) {
    const text = request.typed[rule.key]?.trim();
    if (text !== undefined) changes[rule.key] = valueOf(rule, text, request, config);
    else if (request.clears) changes[rule.key] = null;
  }
  return changes;
}

/** Returns null to reset the rule. */
function valueOf(rule: VmRule, text: string, request: RulesRequest, config: ClusterConfig): string | null {
  const [flag, { kind }] = [ruleFlag(rule.key), rule.type];
  if (kind === "nodes") return nodeList(flag, text, config);
  if (kind === "vms") {
    // A VM that is in the list may stay there after it was forgotten.
    const listed = rulesOf(config.machines?.rules, request.vm)?.[rule.field];
    return vmList(flag, text, [...request.vms, ...(Array.isArray(listed) ? listed.map(String) : [])]);
  }
  const isReset = /^default$/i.test(text) || (kind === "probe" && /^none$/i.test(text));
  return isReset ? null : valueForFile(rule, flag, text);
}

function vmList(flag: string, text: string, names: readonly string[]): string | null {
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
