import type { ClusterConfig, ConfigRef, NodeId, Reason, ReceivedReason } from "@quorate/contracts";

/** The result of parsing a revision: the configuration, or why it is unusable (`file:line:column: problem; remedy`). */
export type RevisionVerdict = { ok: true; config: ClusterConfig } | { ok: false; reason: Reason };

export type EditedText = { ok: true; text: string } | { ok: false; reason: Reason };

/**
 * The parser and the hash function, which are injected because this core imports neither. They have no side effects.
 * Parsing may depend on the host's table of names, which is why `RecordedTools` records the results.
 */
export interface RevisionTools {
  /** The SHA-256 of the text's bytes, in hex. */
  digest(text: string): string;
  /** `fileName` is used only in error messages. */
  read(text: string, fileName: string): RevisionVerdict;
  withVersion(text: string, version: number): EditedText;
  /** Edits the text so that `node` ranks first by priority and id. Returns the same text if it does already. */
  swapPrioWithHighest(text: string, node: NodeId): EditedText;
}

/** One config revision as it is stored on disk. */
export interface StoredRevision {
  readonly ref: ConfigRef;
  readonly text: string;
  /**
   * The master of `ref.term` that it came from, or this node if it created the revision. Null if it came from `quorate
   * init`, a repair, or a fetch while no master was known.
   */
  readonly from: NodeId | null;
  readonly reason: ReceivedReason;
  /**
   * This node stamped the revision as the first of a mastership that it won, and has not yet taken the highest
   * priority. The flag is stored with the revision, so that a restart neither skips the swap nor repeats it. Repeating
   * it would undo what an operator decided in between.
   */
  readonly stickinessDue: boolean;
}

/** Whether both refs name the same content, whatever term they are stamped with. */
export function sameContent(left: ConfigRef, right: ConfigRef): boolean {
  return left.version === right.version && left.digest === right.digest;
}

export function sameRef(left: ConfigRef, right: ConfigRef): boolean {
  return left.term === right.term && sameContent(left, right);
}

/** Formats a ref for messages. */
export function formatRef(ref: ConfigRef): string {
  return `version ${ref.version} of term ${ref.term} (${ref.digest.slice(0, 12)})`;
}
