import {
  type HostNames,
  probeText,
  ruleText,
  VM_RULE_DEFAULTS,
  VM_RULE_LIST,
  type VmRuleField,
  someNames,
} from "@quorate/contracts";
import { durationText } from "@quorate/corosync-conf";
import type { GroupLine, VmLine } from "@quorate/queries";

/** The rows of `vm show` for a VM's rules. */
export function ruleRows(rules: VmLine["rules"], hosts: HostNames): [string, string][] {
  if (rules === undefined) return [];
  const formats = { duration: durationText, node: (id: number) => hosts.short(id) };
  const combined = combinedRows(rules, hosts);
  return VM_RULE_LIST.flatMap((rule): [string, string][] => {
    const text = rule.field in combined ? combined[rule.field] : ruleText(rule, rules, formats);
    return text === undefined ? [] : [[rule.row ?? rule.key.replaceAll("_", " "), text]];
  });
}

/** The rules that share a row, or whose default depends on another. One that is undefined here has no row. */
function combinedRows(
  rules: NonNullable<VmLine["rules"]>,
  hosts: HostNames,
): Partial<Record<VmRuleField, string | undefined>> {
  const { after, probe, onFailure, prefer, failback } = rules;
  const time = (field: "afterTimeoutMs" | "probeGraceMs" | "probeTimeoutMs") =>
    durationText(rules[field] ?? VM_RULE_DEFAULTS[field]);
  const restarts = rules.maxRestarts ?? (onFailure === "restart" ? VM_RULE_DEFAULTS.maxRestarts : undefined);
  const preferred = prefer?.map((id) => hosts.short(id)).join(", ");
  return {
    after: after && `${after.join(", ")} (waits at most ${time("afterTimeoutMs")})`,
    afterTimeoutMs: undefined,
    probe: probe && `${probeText(probe)} (grace ${time("probeGraceMs")}, timeout ${time("probeTimeoutMs")})`,
    probeGraceMs: undefined,
    probeTimeoutMs: undefined,
    maxRestarts: restarts === undefined ? undefined : `at most ${restarts} in an hour`,
    prefer: failback === true ? `${preferred}, with failback` : preferred,
    failback: undefined,
  };
}

export function groupRows(vm: string, groups: readonly GroupLine[]): [string, string][] {
  return groups.map(({ placement, strict, members }) => {
    const others = someNames(members.filter((each) => each !== vm)) || "no other VM";
    return [
      "group",
      `${placement === "apart" ? "apart from" : "together with"} ${others}${strict ? "" : " (soft)"}`,
    ];
  });
}
