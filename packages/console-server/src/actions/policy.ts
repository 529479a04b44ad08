/** The action `vm.policy`. Its fields are the options of `quorate vm policy`, which checks their values. */
import {
  PRIO_MAXIMUM,
  ruleFlag,
  VM_RULE_LIST,
  VmMoveSchema,
  type VmRule,
  type VmRuleKey,
  type VmCommand,
} from "@quorate/contracts";
import { parseRelocateAfter } from "@quorate/queries";
import { z } from "zod";
import { FlagField, isSet } from "./fields.ts";

/** Every field also takes text, because that is all that a query string and the page's forms deliver. */
const Text = z
  .string()
  .max(4096)
  .regex(/^[^\0]*$/);
const List = z.union([z.array(z.union([Text, z.int()])).max(1000), Text]);
const TIME = "Such as `30s`, or `default`.";

type FieldValue = string | number | boolean | (string | number)[];

function fieldOf({ type, description }: VmRule): z.ZodType<FieldValue> {
  switch (type.kind) {
    case "boolean":
      return z.union([z.boolean(), z.enum(["yes", "no", "default"])]).describe(description);
    case "integer":
      return z.union([z.int().min(type.minimum), Text]).describe(description);
    case "duration":
      return Text.describe(`${description} ${TIME}`);
    case "word":
      return z.enum([...type.words, "default"]).describe(description);
    case "probe":
      return Text.describe("`tcp://HOST:PORT`, an HTTP URL, `agent`, or `default` for none.");
    case "vms":
      return List.describe(description);
    case "nodes":
      return List.describe(`${description} By id, name or address.`);
  }
}

const RULE_FIELDS = {
  relocate_after: Text.describe(TIME),
  ...(Object.fromEntries(VM_RULE_LIST.map((rule) => [rule.key, fieldOf(rule)])) as Record<
    VmRuleKey,
    z.ZodType<FieldValue>
  >),
};

const FieldsSchema = z
  .strictObject({
    prio: z.coerce.number().int().min(0).max(PRIO_MAXIMUM),
    move: VmMoveSchema,
    ...RULE_FIELDS,
    clear_rules: FlagField.describe(
      "Resets the rules that are not given. `prio`, `move` and `relocate_after` stay.",
    ),
  })
  .partial();
type PolicyFields = z.infer<typeof FieldsSchema>;

/** A missing field stays as it is. */
export const POLICY_FIELDS = FieldsSchema.shape;

export function policyOptions(fields: PolicyFields): string[] {
  const { prio, move } = fields;
  return [
    ...(prio === undefined ? [] : ["--prio", String(prio)]),
    ...(move === undefined ? [] : ["--move", move]),
    ...rulesIn(fields).map(([key, text]) => `${ruleFlag(key)}=${text}`),
    ...(isSet(fields.clear_rules) ? ["--clear-rules"] : []),
  ];
}

/** The command that these options stand for. Throws QuorateError USAGE. */
export function policyCommand(vm: string, fields: PolicyFields): VmCommand {
  const { relocate_after: wait, ...rules } = Object.fromEntries(rulesIn(fields));
  return {
    kind: "policy",
    vm,
    prio: fields.prio,
    move: fields.move,
    relocateAfterMs: wait === undefined ? undefined : parseRelocateAfter(wait),
    rules,
    clearsRules: isSet(fields.clear_rules),
  };
}

function rulesIn(fields: PolicyFields): [key: string, text: string][] {
  return (Object.keys(RULE_FIELDS) as (keyof typeof RULE_FIELDS)[]).flatMap((key) => {
    const value = fields[key];
    return value === undefined ? [] : [[key, textOf(value)]];
  });
}

function textOf(value: FieldValue): string {
  if (typeof value === "boolean") return value ? "yes" : "no";
  // Alone, these two words would mean the empty list. A comma makes them names.
  return Array.isArray(value) ? value.join(",").replace(/^(?:none|default)$/i, "$&,") : String(value);
}
