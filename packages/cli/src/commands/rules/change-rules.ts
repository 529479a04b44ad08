import type { Reason } from "@quorate/contracts";
import { type EditedRules, editRules, type NodeDirs, type RulesEdit, rulesRefusal } from "@quorate/queries";
import { type ChangeOptions, propose } from "../config/change.ts";

export interface ChangedRules extends EditedRules {
  readonly changed: boolean;
  readonly version: number;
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
      if (refusesWarnings && edited.warnings.length > 0) throw rulesRefusal(edited.warnings);
      return edited.document;
    },
    options,
  );
  return { ...edited, changed: json.changed, version: json.ref.version };
}
