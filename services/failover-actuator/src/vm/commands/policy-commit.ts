/** Commits a VM's rules to the configuration and its policies to its record: both, or neither (ADR 74). */
import {
  isOutcomeUnknown,
  type Issuer,
  NOTHING_CHANGED,
  QuorateError,
  quotedForShell,
} from "@quorate/contracts";
import { type ConfDocument, setVmRules, vmRuleTexts } from "@quorate/corosync-conf";
import type { RulesEdit } from "@quorate/queries";
import { type Bus, repeatIfUnanswered, retryTransient } from "@quorate/runtime";
import { commitRules } from "./configured-rules.ts";

const POLICIES = "--prio, --move and --relocate-after";

interface Sender {
  readonly bus: Bus;
  readonly by: Issuer | null;
}

interface CommittedRules {
  /** The version that has the change, and the edit that takes it back. Both are null if the VM had these rules already. */
  readonly version: number | null;
  readonly undo: RulesEdit | null;
}

/**
 * The configuration goes first. It is validated as a whole and so refuses more, and it can be taken back without
 * overwriting somebody else's change. Throws QuorateError. PARTLY_DONE and REQUEST_TIMEOUT say what is known; after any
 * other, nothing has changed. Returns the version of the configuration, or null if its rules have stayed as they were.
 */
export async function commitPolicy(
  sender: Sender,
  vm: string,
  edit: RulesEdit | null,
  commitRecord: (() => Promise<unknown>) | null,
): Promise<number | null> {
  const unchanged: CommittedRules = { version: null, undo: null };
  const { version, undo } =
    edit === null
      ? unchanged
      : await commitEdit(sender, vm, edit).catch((error: unknown) => {
          if (commitRecord === null || !isOutcomeUnknown(error)) throw error;
          const known = `It is not known whether the rules of ${vm} were changed. ${POLICIES} were not.`;
          throw unfinished("REQUEST_TIMEOUT", vm, `${known} ${error.message}`);
        });
  if (commitRecord === null) return version;
  const commit = () => repeatIfUnanswered(commitRecord);
  if (undo === null) {
    await commit();
    return version;
  }
  try {
    // Waiting for an election is better than taking the rules back, which would have to wait for it too.
    await retryTransient(commit);
    return version;
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    if (!isOutcomeUnknown(error)) throw await takeBack(sender, vm, undo, error);
    // The record may have the policies, and then taking the rules back would itself leave half of the command.
    const known = `The rules of ${vm} were changed. It is not known whether ${POLICIES} were.`;
    throw unfinished("REQUEST_TIMEOUT", vm, `${known} ${error.message}`);
  }
}

async function commitEdit({ bus, by }: Sender, vm: string, edit: RulesEdit): Promise<CommittedRules> {
  const reason = { code: "operator_rules", message: `The operator changed the rules of ${vm}.` } as const;
  let undo: RulesEdit | null = null;
  const editAndRemember: RulesEdit = (document, config) => {
    const edited = edit(document, config);
    if (edited !== document) undo = undoOf(vm, document, edited);
    return edited;
  };
  return repeatIfUnanswered(async (isRepeated) => {
    const { isChanged, version } = await commitRules(bus, reason, by, editAndRemember);
    // A repeated request finds nothing to change if the first one was committed.
    return isChanged || (isRepeated && undo !== null) ? { version, undo } : { version: null, undo: null };
  });
}

/** Restores the keys that differ between the two documents, except those that somebody else has changed since. */
function undoOf(vm: string, before: ConfDocument, after: ConfDocument): RulesEdit {
  const [old, written] = [vmRuleTexts(before, vm), vmRuleTexts(after, vm)];
  return (document) => {
    const now = vmRuleTexts(document, vm);
    const ours = Object.entries(old).filter(
      ([key, text]) => text !== written[key] && now[key] === written[key],
    );
    return setVmRules(document, vm, Object.fromEntries(ours));
  };
}

/** Takes the rules back after the record has refused the policies. Returns the error with which the command ends. */
async function takeBack(
  { bus, by }: Sender,
  vm: string,
  undo: RulesEdit,
  refusal: QuorateError,
): Promise<QuorateError> {
  const message = `The operator's change of the rules of ${vm} was taken back, because the rest of the command was refused.`;
  const reason = { code: "operator_rules", message } as const;
  try {
    await repeatIfUnanswered(() => commitRules(bus, reason, by, undo));
    const text = `${refusal.message} The change of the rules was taken back.`;
    return new QuorateError(refusal.code, text, refusal.hint, { cause: refusal });
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    // The refusal may say that nothing was changed, which holds only for the record.
    const why = refusal.message.replace(` ${NOTHING_CHANGED}`, "");
    const half =
      `The rules of ${vm} were changed, but ${POLICIES} were refused (${refusal.code}). ${why}`.trimEnd();
    return isOutcomeUnknown(error)
      ? unfinished("REQUEST_TIMEOUT", vm, `${half} It is not known whether the rules were taken back.`)
      : unfinished("PARTLY_DONE", vm, `${half} The rules could not be taken back (${error.code}).`);
  }
}

function unfinished(code: "PARTLY_DONE" | "REQUEST_TIMEOUT", vm: string, message: string): QuorateError {
  const hint = `Repeat the command to finish it. To see what is set: quorate vm show ${quotedForShell(vm)}`;
  return new QuorateError(code, message, hint);
}
