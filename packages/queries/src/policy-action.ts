/** The action `vm.policy`. Its fields are the options of `quorate vm policy`, which checks their values. */
import { PRIO_MAXIMUM, VmMoveSchema } from "@quorate/contracts";
import { z } from "zod";

/** Every field also takes text, because that is all that a query string and the page's forms deliver. */
const Text = z
  .string()
  .max(4096)
  .regex(/^[^\0]*$/);
const Time = Text.describe("Such as `30s`, or `default`.");
const List = z.union([z.array(z.union([Text, z.int()])).max(1000), Text]);

const RULE_FIELDS = {
  relocate_after: Time,
  after: List.describe("The VMs that must be ready before it starts."),
  after_timeout: Time,
  probe: Text.describe("`tcp://HOST:PORT`, an HTTP URL, `agent`, or `default` for none."),
  probe_grace: Time,
  probe_timeout: Time,
  ready_after: Time,
  on_failure: z.enum(["report", "restart", "default"]),
  max_restarts: z.union([z.int().min(0), Text]),
  on_shutdown: z.enum(["restart", "stay-off", "default"]),
  hosts: List.describe("The only hosts on which it may run, by id, name or address."),
  prefer: List.describe("The hosts that it prefers, the best first."),
  failback: z.union([z.boolean(), z.enum(["yes", "no", "default"])]),
};

const FieldsSchema = z
  .strictObject({
    prio: z.coerce.number().int().min(0).max(PRIO_MAXIMUM),
    move: VmMoveSchema,
    ...RULE_FIELDS,
    clear_rules: z
      .union([z.boolean(), z.enum(["yes", "no"])])
      .describe("Resets the rules from `after` to `failback` that are not given."),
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
    ...rulesIn(fields).map(([key, text]) => `--${key.replaceAll("_", "-")}=${text}`),
    ...(clearsRules(fields) ? ["--clear-rules"] : []),
  ];
}

const MOVES = {
  live: "It is only live-migrated.",
  restart: "It is moved by shutting it down and starting it on the other host.",
  "live-or-restart": "It is live-migrated, and moved by a restart where that fails.",
} as const;

export function policyText(vm: string, fields: PolicyFields): string {
  const { prio, move } = fields;
  const rules = rulesIn(fields).map(([key, text]) => `${key}: ${text === "" ? "none" : text}`);
  return [
    ...(prio === undefined
      ? []
      : [`${vm} gets the priority ${prio}: after a failure, higher ones start first.`]),
    ...(move === undefined ? [] : [MOVES[move]]),
    ...(rules.length === 0 ? [] : [`${vm} gets these rules: ${rules.join("; ")}.`]),
    ...(clearsRules(fields) ? [`Any other rule of ${vm} is reset.`] : []),
  ].join(" ");
}

function rulesIn(fields: PolicyFields): [key: string, text: string][] {
  return (Object.keys(RULE_FIELDS) as (keyof typeof RULE_FIELDS)[]).flatMap((key) => {
    const value = fields[key];
    return value === undefined ? [] : [[key, textOf(value)]];
  });
}

function textOf(value: string | number | boolean | (string | number)[]): string {
  if (typeof value === "boolean") return value ? "yes" : "no";
  // Alone, these two words would mean the empty list. A comma makes them names.
  return Array.isArray(value) ? value.join(",").replace(/^(?:none|default)$/i, "$&,") : String(value);
}

function clearsRules({ clear_rules: clears }: PolicyFields): boolean {
  return clears === true || clears === "yes";
}
