import type { HostNames } from "@quorate/contracts/host-names";
import { ruleText, VM_RULE_DEFAULTS, VM_RULE_LIST, type VmRule } from "@quorate/contracts/rule-values";
import type { VmLine } from "@quorate/queries";
import type { Field } from "../field.ts";
import { timeText } from "../format.ts";

type RuledVm = Pick<VmLine, "rules" | "followsTools" | "leavesNetworks">;

/** Adds the one default that depends on the cluster's configuration. */
export function rulesInForce({ rules, followsTools, leavesNetworks }: RuledVm): NonNullable<VmLine["rules"]> {
  return {
    ...(followsTools === true && { onShutdown: "stay-off" }),
    ...(leavesNetworks && { leaveNetwork: true }),
    ...rules,
  };
}

/** The rules that a VM's page can change, with their present values. */
export function ruleFields(line: RuledVm, hosts: HostNames): Field[] {
  const rules = rulesInForce(line);
  const formats = { duration: timeText, node: (id: number) => hosts.short(id) };
  return VM_RULE_LIST.flatMap((rule): Field[] => {
    const { key: name, label, form = {} } = rule;
    if (form === false) return [];
    const value = ruleText(rule, rules, formats);
    const fallback = ruleText(rule, VM_RULE_DEFAULTS, formats);
    const words = wordsOf(rule);
    if (words === null) {
      // Alone, these two words would mean the empty list. A comma makes them names.
      const first = (value ?? "").replace(/^(?:none|default)$/i, "$&,");
      return [{ name, label, form: "line", first, example: form.example ?? fallback ?? "", isRule: true }];
    }
    const choices = fallback === undefined ? ["default", ...words] : words;
    const options = choices.map((word) => ({ value: word, text: form.choices?.[word] ?? word }));
    return [{ name, label, form: options, first: value ?? fallback ?? "default", isRule: true }];
  });
}

function wordsOf({ type }: VmRule): readonly string[] | null {
  if (type.kind === "boolean") return ["no", "yes"];
  return type.kind === "word" ? type.words : null;
}
