/** The rules of one VM: its section `machines.vm` in the configuration. A missing field means its default. */
import { z } from "zod";
import { VM_RULES, type VmRuleType } from "./rule-declarations.ts";

/** How a VM's host checks whether the guest works. An HTTP probe passes with a status from 200 to 399. */
export const ProbeSchema = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("tcp"), host: z.string(), port: z.int().min(1).max(65_535) }),
  z.object({ kind: z.literal("http"), url: z.string() }),
  z.object({ kind: z.literal("agent") }),
]);
export type Probe = z.infer<typeof ProbeSchema>;

type Values<Type> = {
  boolean: boolean;
  integer: number;
  duration: number;
  word: Type extends { words: readonly (infer Word)[] } ? Word : never;
  probe: Probe;
  vms: string[];
  nodes: number[];
};
type SchemaOf<Type extends VmRuleType> = z.ZodType<Values<Type>[Type["kind"]], Values<Type>[Type["kind"]]>;
type RuleSchemas = {
  -readonly [Field in keyof typeof VM_RULES]: z.ZodOptional<SchemaOf<(typeof VM_RULES)[Field]["type"]>>;
};

/** Only the configuration's validation checks the maximum, so that a later version may raise it. */
function schemaOf(type: VmRuleType): z.ZodType {
  switch (type.kind) {
    case "boolean":
      return z.boolean();
    case "integer":
    case "duration":
      return z.int().min(type.minimum);
    case "word":
      return z.enum(type.words);
    case "probe":
      return ProbeSchema;
    case "vms":
      return z.array(z.string());
    case "nodes":
      return z.array(z.int().min(1));
  }
}

const RULE_SCHEMAS = Object.fromEntries(
  Object.entries(VM_RULES).map(([field, { type }]) => [field, schemaOf(type).optional()]),
) as RuleSchemas;

export const VmRulesSchema = z.object({ vm: z.string(), ...RULE_SCHEMAS });
export type VmRules = z.infer<typeof VmRulesSchema>;

const indexes = new WeakMap<readonly VmRules[], ReadonlyMap<string, VmRules>>();

/** Returns the rules of a VM. The list is indexed once, because the cores look up thousands of VMs in each step. */
export function rulesOf(all: readonly VmRules[] | undefined, vm: string): VmRules | undefined {
  if (all === undefined) return undefined;
  let index = indexes.get(all);
  if (index === undefined) {
    index = new Map(all.map((rules) => [rules.vm, rules]));
    indexes.set(all, index);
  }
  return index.get(vm);
}
