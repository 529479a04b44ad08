/** What each stored version of the configuration has changed, and what made it. */
import type { ReceivedReason } from "@quorate/contracts";
import {
  changesBetween,
  parseDocument,
  type SettingChange,
  type Settings,
  settingsOf,
} from "@quorate/corosync-conf";
import type { RevisionHistory } from "@quorate/queries";
import type { Configuration } from "./revocations.ts";

/** The way from one version that this node has to the next. It spans several if the node lacks those between. */
export interface Step {
  /** The last version of the step. */
  readonly version: number;
  /** Null if the node has no earlier version to compare with. */
  readonly changes: readonly SettingChange[] | null;
  /** One for each version. The reason is null if no host remembers it. */
  readonly origins: readonly Origin[];
}

export interface Origin {
  readonly version: number;
  readonly reason: ReceivedReason | null;
}

/** These versions change only what a file never undoes, or nothing. */
const CLUSTER_STATE_CODES: ReadonlySet<string> = new Set([
  "INIT",
  "MASTERSHIP_STICKS",
  "READMISSION",
  "VM_RECORDS_COMMITTED",
  "operator_drain",
  "operator_undrain",
  "operator_disarm",
  "operator_arm",
  "operator_keys",
]);

/** `node add` and the like also apply a file, but record their own command line. */
export function isTypedApply(command: unknown): boolean {
  return typeof command !== "string" || /\bconfig apply\b/.test(command);
}

/** Whether a command other than `config apply` has made the version, or may have. */
export function isByCommand({ reason }: Origin): boolean {
  if (reason === null) return true;
  if (reason.code === "operator_apply") return !isTypedApply(reason.facts?.["command"]);
  return !CLUSTER_STATE_CODES.has(reason.code);
}

/** Whether a change of priorities in this step counts as a new master's. */
export function isSwap({ origins }: Step): boolean {
  const codes = origins.map(({ reason }) => reason?.code ?? "MASTERSHIP_STICKS");
  return codes.includes("MASTERSHIP_STICKS") && !codes.includes("operator_prio");
}

/** Returns the steps from version `since` to the running one, newest first. */
export function stepsSince(since: number, history: RevisionHistory, running: Configuration): Step[] {
  const steps: Step[] = [];
  let [version, settings] = [running.config.configVersion, settingsOf(running.document)];
  const originsAfter = (before: number) =>
    Array.from({ length: version - before }, (_, index) => ({
      version: before + 1 + index,
      reason: history.reasons.get(before + 1 + index) ?? null,
    }));
  for (const earlier of history.revisions.toReversed()) {
    if (version <= since) return steps;
    const before = earlier.version < version ? settingsIn(earlier.text) : null;
    if (before === null) continue;
    const origins = originsAfter(Math.max(earlier.version, since));
    steps.push({ version, changes: changesBetween(before, settings), origins });
    [version, settings] = [earlier.version, before];
  }
  const oldest = Math.min(version, ...history.reasons.keys());
  const first = Math.max(since, history.reasons.get(oldest)?.code === "INIT" ? oldest : 0);
  if (version <= first) return steps;
  // A cluster may begin with any number, such as a date, and one unknown version is as good as many.
  const origins = originsAfter(Math.max(first, oldest - 2));
  return [...steps, { version, changes: null, origins }];
}

function settingsIn(text: string): Settings | null {
  const parsed = parseDocument(text, "history");
  return parsed.ok ? settingsOf(parsed.document) : null;
}
