/** Decides what an applied file or a restored version changes, and which later changes that would undo. */
import { QuorateError } from "@quorate/contracts";
import { changesBetween, prioPath, type SettingChange, settingsOf } from "@quorate/corosync-conf";
import { parseConfiguration, type RevisionHistory } from "@quorate/queries";
import { withDrainsAndDisarm, withSwappedPriorities } from "./cluster-state.ts";
import { isByCommand, isSwap, type Origin, type Step, stepsSince } from "./revision-steps.ts";
import type { Configuration, Replacement } from "./revocations.ts";

export interface Change extends SettingChange {
  /** The later version that has made this setting, or has removed it. */
  readonly undoes?: number;
}

export interface Plan extends Replacement {
  readonly changes: readonly Change[];
  /** Each change that needs --force, with what it undoes. */
  readonly conflicts: readonly string[];
}

export interface PlanInput {
  readonly kind: "apply" | "restore";
  /** The file or the earlier version, with the tokens and keys that it may have. */
  readonly file: Configuration;
  readonly running: Configuration;
  readonly history: RevisionHistory;
  readonly wallMs: number;
}

export function planReplacement(input: PlanInput): Plan {
  const { kind, file, running, history, wallMs } = input;
  const { copiedAt, lastApply } = ageOf(input);
  const steps = stepsSince(copiedAt, history, running);
  const kept = withDrainsAndDisarm(file, running.config, wallMs);
  const swapped = withSwappedPriorities({ ...file, ...kept }, running.config, steps, lastApply);
  const { document } = parseConfiguration(swapped.document.text, "the changed configuration");
  const priorities = new Set(running.config.nodes.map(({ id }) => prioPath(id)));
  const known = kind === "apply" ? lastApply?.version : nextChange(steps);
  const later = steps.filter(({ version }) => version > (known ?? copiedAt));
  const conflicts: string[] = [];
  const changes = changesBetween(settingsOf(running.document), settingsOf(document)).map((change) => {
    const step = later.find((each) =>
      each.changes === null
        ? each.origins.some(isByCommand)
        : each.changes.some(({ path }) => path === change.path) &&
          !(priorities.has(change.path) && isSwap(each)),
    );
    if (step === undefined) return change;
    const commands = step.origins.filter(isByCommand);
    if (commands.length > 0) conflicts.push(`${changeText(change)}\n    ${undoneText(step, commands)}`);
    return step.changes === null ? change : { ...change, undoes: commands.at(-1)?.version ?? step.version };
  });
  return { document, warnings: [...kept.warnings, ...swapped.warnings], changes, conflicts };
}

/**
 * A file is a copy of the version that it names. One that is kept in git always names the same, so it also knows all
 * that was stored before it was last applied.
 */
function ageOf({ kind, file, running, history }: PlanInput): { copiedAt: number; lastApply?: Origin } {
  const named = file.config.configVersion;
  const applies = [...history.reasons].filter(([, { facts }]) => facts?.["fileVersion"] === named);
  const [last] = kind === "apply" ? applies.sort(([left], [right]) => right - left) : [];
  // Users of corosync raise the number by one with each edit. A number further ahead says nothing about the age.
  const isAhead = named > (last?.[0] ?? running.config.configVersion + 1);
  const copiedAt = isAhead ? 0 : named;
  return last === undefined ? { copiedAt } : { copiedAt, lastApply: { version: last[0], reason: last[1] } };
}

/** The administrator restores a version in order to undo the change that followed it. */
function nextChange(steps: readonly Step[]): number | undefined {
  const isEdit = (origin: Origin) => isByCommand(origin) || origin.reason?.code === "operator_apply";
  return steps
    .toReversed()
    .flatMap(({ origins }) => origins)
    .find(isEdit)?.version;
}

function undoneText({ version, changes }: Step, commands: readonly Origin[]): string {
  if (changes === null) return `may undo a change up to version ${version}, the oldest that this node has`;
  const [only] = commands;
  return commands.length === 1 && only?.reason != null
    ? `undoes version ${only.version}: ${only.reason.message}`
    : `undoes a change in the versions ${only?.version} to ${version}, of which this node has only the last`;
}

export function changeText({ path, from, to, undoes }: Change): string {
  const note = undoes === undefined ? "" : ` (undoes version ${undoes})`;
  if (from !== null && to !== null) return `change ${path}: ${from} -> ${to}${note}`;
  const value = to ?? from;
  return `${to === null ? "remove" : "add"} ${path}${value === "" ? "" : `: ${value}`}${note}`;
}

/** Throws QuorateError UNSAFE if the plan undoes what another command has stored. */
export function refuseConflicts({ conflicts }: Plan, source: string): void {
  if (conflicts.length === 0) return;
  throw new QuorateError(
    "UNSAFE",
    `Nothing was changed, because ${source} would undo later changes:\n${conflicts.map((line) => `  ${line}`).join("\n")}`,
    "Make your change in a current copy (quorate config show > FILE), and apply that. To undo those changes, add --force.",
  );
}
