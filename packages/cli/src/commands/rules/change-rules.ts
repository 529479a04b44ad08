import { type ClusterConfig, QuorateError, type Reason } from "@quorate/contracts";
import {
  asSentence,
  type ConfDocument,
  printDocument,
  type ReadConfig,
  readHostConfig,
} from "@quorate/corosync-conf";
import { type NodeDirs, vmsOff } from "@quorate/queries";
import { type ChangeOptions, propose } from "../config/change.ts";

export type RulesEdit = (document: ConfDocument, config: ClusterConfig) => ConfDocument;

export interface EditedRules {
  readonly document: ConfDocument;
  readonly config: ClusterConfig;
  /** The warnings that the edit has added to the configuration. */
  readonly warnings: readonly { readonly what: string; readonly remedy: string }[];
}

export interface ChangedRules extends EditedRules {
  readonly changed: boolean;
  readonly version: number;
}

/** Applies an edit to the text of a configuration. Throws QuorateError CONFIG_INVALID if the result is invalid. */
export function editRules(text: string, edit: RulesEdit): EditedRules {
  const before = validated(text);
  if (before.config.machines === undefined) throw vmsOff();
  const edited = edit(before.document, before.config);
  const { document, config, warnings } =
    edited === before.document ? before : validated(printDocument(edited));
  const known = new Set(before.warnings.map(({ what }) => what));
  const added = warnings.filter(({ severity, what }) => severity === "warning" && !known.has(what));
  return { document, config, warnings: added.map(({ what, remedy }) => ({ what, remedy })) };
}

/** Commits an edit. After a concurrent change it is applied and validated again, so neither of the two is lost. */
export async function changeRules(
  paths: NodeDirs,
  reason: Reason,
  edit: RulesEdit,
  { refusesWarnings = false, ...options }: ChangeOptions & { readonly refusesWarnings?: boolean } = {},
): Promise<ChangedRules> {
  let edited!: EditedRules;
  const { json } = await propose(
    paths,
    reason,
    ({ text }) => {
      edited = editRules(text, edit);
      if (refusesWarnings && edited.warnings.length > 0) throw refusal(edited.warnings);
      return edited.document;
    },
    options,
  );
  return { ...edited, changed: json.changed, version: json.ref.version };
}

export function warningLines({ warnings }: Pick<EditedRules, "warnings">): string[] {
  return warnings.map(({ what, remedy }) => `warning: ${what}; ${remedy}`);
}

function validated(text: string): ReadConfig {
  const read = readHostConfig(text, "the configuration");
  if (read.ok) return read;
  throw refusal(read.diagnostics.filter(({ severity }) => severity === "error"));
}

/** Line numbers are left out, because the user never sees the text that they refer to. */
function refusal(problems: EditedRules["warnings"]): QuorateError {
  const remedies = new Set(problems.map(({ remedy }) => asSentence(remedy)));
  return new QuorateError(
    "CONFIG_INVALID",
    `Nothing was changed, because ${problems.map(({ what }) => what).join(", and ")}.`,
    [...remedies].join(" "),
  );
}
