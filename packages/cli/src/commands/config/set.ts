import { QuorateError } from "@quorate/contracts";
import {
  CONFIG_REFERENCE,
  durationText,
  type KeyChanges,
  nearestWord,
  setMachinesKeys,
  valueForFile,
} from "@quorate/corosync-conf";
import { type NodeDirs, warningLines } from "@quorate/queries";
import type { CommandResult } from "../../output.ts";
import { changeRules } from "../rules/change-rules.ts";

const ROWS = CONFIG_REFERENCE.filter(({ section }) => section === "machines");

/** `quorate config set`: changes keys of the section `machines`, all in one version. */
export async function setKeys(paths: NodeDirs, typed: readonly string[]): Promise<CommandResult> {
  const changes = changesOf(typed);
  const message = `The operator set ${settingsText(changes)}.`;
  const committed = await changeRules(paths, { code: "operator_set", message }, (document) =>
    setMachinesKeys(document, changes),
  );
  const { changed, version } = committed;
  const warnings = warningLines(committed);
  const outcome = changed
    ? `${message} Committed as version ${version}.`
    : `Nothing to change: version ${version} is the same.`;
  return {
    json: { machines: changes, changed, version, warnings },
    text: `${[...warnings, outcome].join("\n")}\n`,
  };
}

/** The file has durations as bare milliseconds, so they get a unit here. */
export function settingsText(changes: KeyChanges): string {
  const settings = Object.entries(changes).map(([key, value]) => {
    const isDuration = value !== null && rowOf(key).type.kind === "duration";
    return `machines.${key} to ${isDuration ? durationText(Number(value)) : (value ?? "its default")}`;
  });
  return settings.join(", ");
}

/** Reads `KEY=VALUE…`, or a single `KEY VALUE`. Throws QuorateError USAGE. */
function changesOf(typed: readonly string[]): KeyChanges {
  const isPair = typed.length === 2 && typed[0]?.includes("=") === false;
  const changes: Record<string, string | null> = {};
  for (const setting of isPair ? [typed.join("=")] : typed) {
    const [, path = "", value] = /^([^=]*)(?:=(.*))?$/s.exec(setting) ?? [];
    const row = rowOf(path.trim());
    const label = `machines.${row.key}`;
    if (value === undefined)
      throw new QuorateError("USAGE", `${label} has no value.`, `Write ${label}=VALUE.`);
    if (row.key in changes) throw new QuorateError("USAGE", `${label} is given twice.`, "Give it once.");
    changes[row.key] = /^\s*default\s*$/i.test(value) ? null : valueForFile(row, label, value);
  }
  return changes;
}

function rowOf(path: string) {
  const key = path.replace(/^machines\./, "").replaceAll("-", "_");
  const row = ROWS.find((each) => each.key === key);
  if (row !== undefined) return row;
  const near = nearestWord(
    key,
    ROWS.map((each) => each.key),
  );
  throw new QuorateError(
    "USAGE",
    `"${path}" is not a key of the section machines, and this command sets no others.`,
    near === undefined
      ? "Edit the output of `quorate config show`, and put it in force with `quorate config apply FILE`."
      : `Did you mean machines.${near}?`,
  );
}
