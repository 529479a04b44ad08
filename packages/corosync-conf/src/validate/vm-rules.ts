import {
  type NodeConfig,
  type NodeId,
  splitVmNames,
  VM_RULE_LIST,
  type VmRule,
  type VmRules,
  VmRulesSchema,
} from "@quorate/contracts";
import { nearestWord } from "../nearest-word.ts";
import { type ConfSection, sectionsNamed } from "../syntax/document.ts";
import { quoted } from "../values/checked-value.ts";
import { parseProbe } from "../values/probe.ts";
import type { Findings } from "./findings.ts";
import { TypedSection } from "./typed-section.ts";

export interface LocatedRules {
  readonly rules: VmRules;
  readonly typed: TypedSection;
}

/** Reads the sections `machines.vm` by VM. `nodes` is null if the node list has errors, so that hosts cannot be checked. */
export function readVmRules(
  machines: readonly ConfSection[],
  nodes: readonly NodeConfig[] | null,
  findings: Findings,
): Map<string, LocatedRules> {
  const byVm = new Map<string, LocatedRules>();
  for (const section of machines.flatMap((each) => sectionsNamed(each, "vm"))) {
    const typed = new TypedSection("machines.vm", [section], findings, section);
    typed.require(["name"], findings);
    const vm = typed.string("name")?.value;
    if (vm === undefined) continue;
    const earlier = byVm.get(vm)?.typed.position;
    if (earlier !== undefined) {
      const what = `there is already a section for ${vm}, in line ${earlier.line}`;
      findings.error(typed.positionOf("name"), what, "put all its rules into one");
      continue;
    }
    const located = { rules: rulesIn(vm, typed, nodes, findings), typed };
    checkCombinations(located, findings);
    byVm.set(vm, located);
  }
  return byVm;
}

/** The nodes that an entry of `hosts` or `prefer` can mean. An id counts before a name. */
function nodesCalled(word: string, nodes: readonly NodeConfig[]): NodeConfig[] {
  const byId = /^\d+$/.test(word) ? nodes.filter(({ id }) => id === Number(word)) : [];
  return byId.length > 0 ? byId : nodes.filter(({ name }) => name === word);
}

function rulesIn(
  vm: string,
  typed: TypedSection,
  nodes: readonly NodeConfig[] | null,
  findings: Findings,
): VmRules {
  const valueOf = ({ key, type }: VmRule) => {
    const value = typed.get(key)?.value;
    if (typeof value !== "string") return value;
    if (type.kind === "vms") return splitVmNames(value);
    if (type.kind === "probe") return parseProbe(key, value);
    if (type.kind !== "nodes") return value;
    const ids = readNodeList(typed, key, nodes, findings);
    return type.isOrdered ? ids : ids?.sort((a, b) => a - b);
  };
  const fields = VM_RULE_LIST.map((rule) => [rule.field, valueOf(rule)] as const);
  return VmRulesSchema.parse({
    vm,
    ...Object.fromEntries(fields.filter(([, value]) => value !== undefined)),
  });
}

function readNodeList(
  typed: TypedSection,
  key: string,
  nodes: readonly NodeConfig[] | null,
  findings: Findings,
): NodeId[] | undefined {
  const text = typed.string(key)?.value;
  if (text === undefined || nodes === null) return undefined;
  const ids = new Set<NodeId>();
  for (const word of splitVmNames(text)) {
    const [node, other] = nodesCalled(word, nodes);
    if (node !== undefined && other === undefined) {
      ids.add(node.id);
      continue;
    }
    const is = node === undefined ? "is not a node of this cluster" : "is the name of several nodes";
    const remedy = node === undefined ? suggestNode(word, nodes) : "write the node's id";
    findings.error(typed.positionOf(key), `"${key}" has ${quoted(word)}, which ${is}`, remedy);
    return undefined;
  }
  return [...ids];
}

function suggestNode(word: string, nodes: readonly NodeConfig[]): string {
  const names = nodes.flatMap(({ name }) => name ?? []);
  const near = nearestWord(word, names);
  if (near !== undefined) return `did you mean "${near}"?`;
  const all = nodes.map(({ id, name }) => (name === undefined ? `${id}` : `${id} (${name})`));
  return `the nodes are ${all.join(", ")}`;
}

function checkCombinations({ rules, typed }: LocatedRules, findings: Findings): void {
  const { vm, hosts, prefer = [] } = rules;
  if (rules.probe !== undefined && rules.readyAfterMs !== undefined) {
    const what = `${vm} has both a probe and ready_after, but only one can say when it is ready`;
    findings.error(typed.positionOf("ready_after"), what, "remove one of them");
  }
  const outside = prefer.find((node) => hosts?.includes(node) === false);
  if (outside !== undefined) {
    const what = `${vm} prefers node ${outside}, which is not among its hosts (${hosts?.join(", ")})`;
    findings.error(typed.positionOf("prefer"), what, "add the node to hosts, or remove it from prefer");
  }
  if (rules.failback === true && !typed.isWritten("prefer")) {
    const what = `${vm} has failback, but prefers no host to return to`;
    findings.error(typed.positionOf("failback"), what, "set prefer, or turn failback off");
  }
  for (const { key, needs: needed } of VM_RULE_LIST) {
    if (needed === undefined || !typed.isWritten(key) || typed.isWritten(needed)) continue;
    const what = `${key} of ${vm} has no effect without ${needed}`;
    findings.warning(typed.positionOf(key), what, `set ${needed}, or remove ${key}`);
  }
}
