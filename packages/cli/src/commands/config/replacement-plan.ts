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
  /** The host and path of an applied file. */
  readonly place?: string | undefined;
  readonly running: Configuration;
  readonly history: RevisionHistory;
  readonly wallMs: number;
}

export function planReplacement(input: PlanInput): Plan {
  const { kind, file, running, history, wallMs } = input;
  const { copiedAt, lastApply, lastOwnApply } = ageOf(input);
  const steps = stepsSince(copiedAt, history, running);
  const kept = withDrainsAndDisarm(file, running.config, wallMs);
  const swapped = withSwappedPriorities({ ...file, ...kept }, running.config, steps, lastApply);
  const { document } = parseConfiguration(swapped.document.text, "the changed configuration");
  const priorities = new Set(running.config.nodes.map(({ id }) => prioPath(id)));
  const known = kind === "apply" ? lastOwnApply?.version : nextChange(steps);
  const later = steps
    .filter(({ version }) => version > (known ?? copiedAt))
    .flatMap((step) => (step.version > (lastApply?.version ?? 0) ? step : rememberedPart(step)));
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

interface Age {
  readonly copiedAt: number;
  /** The last apply of a file that names the same version. That may be a colleague's copy, or another clone in git. */
  readonly lastApply: Origin | undefined;
  /** The last of those from the same host and path. The file knows all that was stored before it. */
  readonly lastOwnApply: Origin | undefined;
}

/** A file is a copy of the version that it names, and one that is kept in git always names the same. */
function ageOf({ kind, file, place, running, history }: PlanInput): Age {
  const named = file.config.configVersion;
  const applies = [...history.reasons]
    .filter(([, { facts }]) => kind === "apply" && facts?.["fileVersion"] === named)
    .map(([version, reason]) => ({ version, reason }))
    .sort((left, right) => right.version - left.version);
  const [lastApply] = applies;
  // Users of corosync raise the number by one with each edit. A number further ahead says nothing about the age.
  const isAhead = named > (lastApply?.version ?? running.config.configVersion + 1);
  const lastOwnApply = applies.find(({ reason }) => reason.facts?.["filePlace"] === place);
  return { copiedAt: isAhead ? 0 : named, lastApply, lastOwnApply };
}

/** A file in git may be applied from a new path each time, so versions that were pruned before then refuse nothing. */
function rememberedPart(step: Step): Step[] {
  const origins = step.origins.filter(({ reason }) => reason !== null);
  return step.changes === null ? [] : [{ ...step, origins }];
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
    "To undo those changes, add --force. To keep them, edit a current copy (quorate config show > FILE), and apply that.",
  );
}
