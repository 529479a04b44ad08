import { QuorateError, type Reason } from "@quorate/contracts";
import {
  type RevisionTools,
  evaluateOperatorFile,
  type OperatorFileContent,
  type ConfigStoreState,
  sameContent,
} from "@quorate/core-config";
import { parseDocument, printDocument, withHostKeysOf } from "@quorate/corosync-conf";
import { type Logger, monotonicUs } from "@quorate/runtime";
import type { RevisionStore } from "./revision-store.ts";
import type { OperatorFile } from "./operator-file.ts";

/** The delay before a failed write of the file is retried. */
const WRITE_RETRY_US = 10_000_000;

export interface OperatorFileLoopOptions {
  file: OperatorFile;
  store: RevisionStore;
  tools: RevisionTools;
  logger: Logger;
  state: () => ConfigStoreState;
  onNote: (note: Reason | null) => void;
}

/** Keeps the operator's file equal to the committed revision, unless the operator has edited it. */
export class OperatorFileLoop {
  readonly #options: OperatorFileLoopOptions;
  #note: Reason | null = null;
  #writeProblem: Reason | null = null;
  #isWriting = false;
  #notBeforeUs = Number.NEGATIVE_INFINITY;

  constructor(options: OperatorFileLoopOptions) {
    this.#options = options;
  }

  /** The problem with the file that `status` shows, or null if there is none. */
  get note(): Reason | null {
    return this.#note ?? this.#writeProblem;
  }

  /** Compares the file with the stored revision and updates it if needed. It is safe to call at any time. */
  check(): void {
    if (this.#isWriting) return;
    const { file, store, tools, onNote } = this.#options;
    const state = this.#options.state();
    const { ref, text } = state.stored;
    const committed = state.quorum?.committed ?? null;
    file.restrict();
    const content = file.read();
    const verdict = evaluateOperatorFile(
      {
        fileName: file.path,
        content: this.#withKeys(content),
        ref,
        text,
        isCommitted: committed !== null && sameContent(committed, ref),
        isKnownDigest: (digest) => store.hasDigest(digest),
      },
      tools,
    );
    this.#note = verdict.note;
    if (!verdict.write) {
      this.#writeProblem = null;
      onNote(this.note);
      return;
    }
    onNote(this.note);
    if (monotonicUs() < this.#notBeforeUs) return;
    void this.#write(content, text, ref.version);
  }

  /**
   * Adds the host keys before the comparison. Operators do not write keys, so a file that only lacks them is unchanged.
   */
  #withKeys(content: OperatorFileContent): OperatorFileContent {
    if (content.kind !== "text" || content.text === this.#options.state().stored.text) return content;
    const { store, tools } = this.#options;
    // An unedited earlier revision must keep the keys that it had, or its digest would not be recognised.
    if (store.hasDigest(tools.digest(content.text))) return content;
    const parsed = parseDocument(content.text, "file");
    if (!parsed.ok) return content;
    try {
      const text = printDocument(withHostKeysOf(parsed.document, this.#options.state().config.nodes));
      return { kind: "text", text };
    } catch (error) {
      // The file has another error, which `evaluateOperatorFile` will report.
      if (error instanceof QuorateError) return content;
      throw error;
    }
  }

  async #write(content: OperatorFileContent, text: string, version: number): Promise<void> {
    const { file, logger, onNote } = this.#options;
    this.#isWriting = true;
    try {
      const isWritten = await file.replace(content, text);
      this.#writeProblem = null;
      if (isWritten) logger.info({ file: file.path, version }, "the operator's file was brought up to date");
    } catch (error) {
      this.#notBeforeUs = monotonicUs() + WRITE_RETRY_US;
      const message =
        `${file.path} could not be brought up to version ${version}: ${String(error)}. The running ` +
        "configuration is not affected. Make the file writable for root, and free some space.";
      this.#writeProblem = { code: "FILE_NOT_WRITTEN", message };
      onNote(this.note);
    } finally {
      this.#isWriting = false;
    }
  }
}
