/** What follows from the declarations of a VM's rules. The console's page bundles this file, so it has no schema. */
import { VM_RULES, type VmRuleDeclaration } from "./rule-declarations.ts";
import type { Probe, VmRules } from "./rules.ts";

type Declarations = typeof VM_RULES;
export type VmRuleField = keyof Declarations;
export type VmRuleKey = Declarations[VmRuleField]["key"];
export type VmRule = VmRuleDeclaration & { readonly field: VmRuleField };

export const VM_RULE_LIST: readonly VmRule[] = Object.entries(VM_RULES).map(([field, declaration]) => ({
  ...declaration,
  field: field as VmRuleField,
}));

export const VM_RULE_DEFAULTS = Object.fromEntries(
  VM_RULE_LIST.map((rule) => [rule.field, rule.default]),
) as {
  readonly [Field in VmRuleField]: Declarations[Field] extends { default: infer Value } ? Value : undefined;
};

/** The flag of `quorate vm policy` that sets a key. */
export function ruleFlag(key: string): string {
  return `--${key.replaceAll("_", "-")}`;
}

/** How a page or a command shows the values that have more than one spelling. */
export interface RuleFormats {
  readonly duration: (ms: number) => string;
  readonly node: (id: number) => string;
}

/** A rule's value as text, or undefined if it is not set. */
export function ruleText(
  { field, type }: VmRule,
  rules: Omit<VmRules, "vm">,
  formats: RuleFormats,
): string | undefined {
  const value = rules[field];
  if (value === undefined || typeof value === "string") return value;
  if (typeof value === "boolean") return value ? "yes" : "no";
  if (typeof value === "number") return type.kind === "duration" ? formats.duration(value) : String(value);
  if (!Array.isArray(value)) return probeText(value);
  return value.map((each) => (typeof each === "number" ? formats.node(each) : each)).join(", ");
}

/** The time within which `maxRestarts` counts. */
export const RESTART_WINDOW_MS = 3_600_000;

/** The probe as it is written in the configuration. */
export function probeText(probe: Probe): string {
  if (probe.kind === "agent") return "agent";
  if (probe.kind === "http") return probe.url;
  return `tcp://${probe.host.includes(":") ? `[${probe.host}]` : probe.host}:${probe.port}`;
}
