import { type HostNames, probeText, VM_RULE_DEFAULTS } from "@quorate/contracts";
import { durationText } from "@quorate/corosync-conf";
import type { GroupLine, VmLine } from "@quorate/queries";

const NAMES_MAX = 10;

/** The rows of `vm show` for a VM's rules. Defaults are filled in where they belong to a rule that is set. */
export function ruleRows(rules: VmLine["rules"], hosts: HostNames): [string, string][] {
  if (rules === undefined) return [];
  const { after, probe, readyAfterMs, onFailure, onShutdown, prefer } = rules;
  const time = (key: "afterTimeoutMs" | "probeGraceMs" | "probeTimeoutMs") =>
    durationText(rules[key] ?? VM_RULE_DEFAULTS[key]);
  const restarts = rules.maxRestarts ?? (onFailure === "restart" ? VM_RULE_DEFAULTS.maxRestarts : undefined);
  const nodes = (ids: readonly number[]) => ids.map((id) => hosts.short(id)).join(", ");
  const rows: Record<string, string | undefined> = {
    after: after && `${after.join(", ")} (waits at most ${time("afterTimeoutMs")})`,
    probe: probe && `${probeText(probe)} (grace ${time("probeGraceMs")}, timeout ${time("probeTimeoutMs")})`,
    "ready after": readyAfterMs === undefined ? undefined : durationText(readyAfterMs),
    "on failure": onFailure,
    restarts: restarts === undefined ? undefined : `at most ${restarts} in an hour`,
    "on shutdown": onShutdown,
    "only on": rules.hosts && nodes(rules.hosts),
    prefers: prefer && `${nodes(prefer)}${rules.failback === true ? ", with failback" : ""}`,
  };
  return Object.entries(rows).flatMap(([name, text]): [string, string][] =>
    text === undefined ? [] : [[name, text]],
  );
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

export function someNames(names: readonly string[]): string {
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : "";
  return `${names.slice(0, NAMES_MAX).join(", ")}${more}`;
}
