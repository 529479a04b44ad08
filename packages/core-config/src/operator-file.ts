import type { ConfigRef, Reason } from "@quorate/contracts";
import type { RevisionTools } from "./revisions.ts";

export type OperatorFileContent =
  | { readonly kind: "missing" }
  | { readonly kind: "unreadable"; readonly message: string }
  | { readonly kind: "text"; readonly text: string };

export interface OperatorFileVerdict {
  /** Whether to replace the file's content with the running revision. */
  readonly write: boolean;
  /** What `quorate status` reports about the file. Null when there is nothing to report. */
  readonly note: Reason | null;
}

export interface OperatorFileQuestion {
  readonly fileName: string;
  readonly content: OperatorFileContent;
  /** The running revision. */
  readonly ref: ConfigRef;
  readonly text: string;
  /** Whether the running revision is known to be committed. Only a committed revision is written to the file. */
  readonly isCommitted: boolean;
  /** Whether a revision in the history has this digest. Such a file is outdated, not edited. */
  readonly isKnownDigest: (digest: string) => boolean;
}

/**
 * Decides what to do with the operator's copy of the configuration. A file that equals a revision in the history was
 * not edited, and is kept up to date. Any other file was edited by hand and is never overwritten, with one exception:
 * an edit that is saved between the last check and the rename is lost.
 */
export function evaluateOperatorFile(
  question: OperatorFileQuestion,
  tools: RevisionTools,
): OperatorFileVerdict {
  const { fileName, content, ref, text, isCommitted } = question;
  if (content.kind === "missing") return { write: isCommitted, note: null };
  if (content.kind === "unreadable") {
    const message = `${fileName} cannot be read: ${content.message}. The running configuration stays in force. Make it a readable file.`;
    return { write: false, note: { code: "FILE_UNREADABLE", message } };
  }
  if (content.text === text) return { write: false, note: null };
  if (question.isKnownDigest(tools.digest(content.text))) return { write: isCommitted, note: null };
  // The file was applied with `config apply`, and differs from the running revision only in its version number.
  const numbered = tools.withVersion(content.text, ref.version);
  if (numbered.ok && numbered.text === text) return { write: isCommitted, note: null };
  const verdict = tools.read(content.text, fileName);
  if (!verdict.ok) {
    const message =
      `${verdict.reason.message} The running configuration (version ${ref.version}) stays in force. ` +
      `Correct ${fileName}, or replace it by the running one: quorate config show > ${fileName}`;
    return { write: false, note: { code: "FILE_BROKEN", message } };
  }
  const message =
    `${fileName} was edited and differs from the running configuration (version ${ref.version}), which stays in force. ` +
    `Put it in force with \`quorate config apply ${fileName}\`, or discard the changes: quorate config show > ${fileName}`;
  return { write: false, note: { code: "FILE_OFFERED", message, facts: { runningVersion: ref.version } } };
}
