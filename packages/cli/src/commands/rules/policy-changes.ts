/** What `quorate vm policy --dry-run` would change. */
import type { HostNames, PolicyChange } from "@quorate/contracts";
import { durationText } from "@quorate/corosync-conf";
import type { CommandResult } from "../../output.ts";
import { formatTable } from "../../table.ts";
import type { Policies } from "@quorate/core-vm";
import { ruleRows } from "./rule-rows.ts";

/** A value is null where the setting has its default. */
interface Change {
  readonly setting: string;
  readonly from: string | null;
  readonly to: string | null;
}

type Rows = readonly (readonly [string, string | null])[];

function policyChanges(now: Required<Policies>, policies: Policies): Change[] {
  const rows = ({ prio, move, relocateAfterMs }: typeof now): Rows => [
    ["priority", String(prio)],
    ["move", move],
    ["relocate after", relocateAfterMs === null ? null : durationText(relocateAfterMs)],
  ];
  return differences(rows(now), rows({ ...now, ...policies }));
}

function differences(before: Rows, after: Rows): Change[] {
  const [old, next] = [new Map(before), new Map(after)];
  return [...new Set([...old.keys(), ...next.keys()])]
    .map((setting) => ({ setting, from: old.get(setting) ?? null, to: next.get(setting) ?? null }))
    .filter(({ from, to }) => from !== to);
}

export function dryRunResult(
  vm: string,
  policies: Policies,
  { isChanged: changed, previous, rules }: PolicyChange,
  hosts: HostNames,
): CommandResult {
  const changes = [
    ...(previous === undefined ? [] : policyChanges(previous, policies)),
    ...differences(ruleRows(rules?.before, hosts), ruleRows(rules?.after, hosts)),
  ];
  const warnings = rules?.warnings ?? [];
  const rows = changes.map(({ setting, from, to }) => [
    "",
    setting,
    `${from ?? "default"} -> ${to ?? "default"}`,
  ]);
  const outcome =
    rows.length > 0
      ? `would change:\n${formatTable(rows)}`
      : changed
        ? "would change only in how its settings are stored, not in their effect.\n"
        : "would not change.\n";
  return {
    json: { vm, changed, changes, warnings },
    text: `${vm} ${outcome}${warnings.map((each) => `${each}\n`).join("")}Nothing was done (--dry-run).\n`,
  };
}
