/** What `quorate vm policy --dry-run` would change. */
import type { HostNames } from "@quorate/contracts";
import { durationText } from "@quorate/corosync-conf";
import type { VmLine } from "@quorate/queries";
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

/** The policies in a VM's record. */
export function policiesOf({ prio, move = "live", relocateAfterMs }: VmLine): Required<Policies> {
  return { prio, move, relocateAfterMs: relocateAfterMs ?? null };
}

export function policyChanges(line: VmLine, policies: Policies): Change[] {
  const now = policiesOf(line);
  const rows = ({ prio, move, relocateAfterMs }: typeof now): Rows => [
    ["priority", String(prio)],
    ["move", move],
    ["relocate after", relocateAfterMs === null ? null : durationText(relocateAfterMs)],
  ];
  return differences(rows(now), rows({ ...now, ...policies }));
}

export function ruleChanges(before: VmLine["rules"], after: VmLine["rules"], hosts: HostNames): Change[] {
  return differences(ruleRows(before, hosts), ruleRows(after, hosts));
}

function differences(before: Rows, after: Rows): Change[] {
  const [old, next] = [new Map(before), new Map(after)];
  return [...new Set([...old.keys(), ...next.keys()])]
    .map((setting) => ({ setting, from: old.get(setting) ?? null, to: next.get(setting) ?? null }))
    .filter(({ from, to }) => from !== to);
}

export function dryRunResult(
  vm: string,
  changed: boolean,
  changes: readonly Change[],
  warnings: readonly string[],
): CommandResult {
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
