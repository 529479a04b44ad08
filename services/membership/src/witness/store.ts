import { join } from "node:path";
import {
  type ClusterConfig,
  ConfigRefSchema,
  compareConfigRefs,
  type EvaluatorState,
  EvaluatorStateSchema,
} from "@quorate/contracts";
import { readClusterConfig } from "@quorate/corosync-conf";
import type { WitnessNote } from "@quorate/core-membership";
import { amnesicState } from "@quorate/core-quorum";
import { type Logger, TwoSlotStateFile, loadStateFile, writeStateFileSync } from "@quorate/runtime";
import { z } from "zod";

const NoteSchema = z.object({ node: z.int(), ref: ConfigRefSchema, text: z.string() });

const NOTE_FILE = "witness.state";
const VOTE_FILE = "evaluator.json";

/** The witness's stored state for one cluster. Each file is written atomically and durably. */
export class WitnessStore {
  readonly directory: string;
  readonly #votes: TwoSlotStateFile;

  constructor(directory: string) {
    this.directory = directory;
    this.#votes = new TwoSlotStateFile(join(directory, VOTE_FILE));
  }

  /**
   * Loads the state. Null when the excerpt of the configuration is missing or unreadable, so that the cluster is
   * unknown.
   */
  open(logger: Logger): { node: number; config: ClusterConfig; durable: EvaluatorState } | null {
    const { state: note, refused } = loadStateFile(join(this.directory, NOTE_FILE), NoteSchema);
    const config = note === null ? null : readNote(note);
    if (note === null || config === null) {
      const hint = "Add the witness again, on a host of the cluster: quorate invite --witness";
      logger.error(
        { folder: this.directory, hint },
        refused?.message ?? "The stored data about this cluster is lost.",
      );
      return null;
    }
    const votes = loadStateFile(join(this.directory, VOTE_FILE), EvaluatorStateSchema);
    // The excerpt is always written before the votes. If it is older, the files date from different times and cannot be
    // trusted.
    const isWhole = votes.state !== null && compareConfigRefs(note.ref, votes.state.stored) >= 0;
    if (!isWhole)
      logger.warn(
        { folder: this.directory },
        "The stored votes of this witness are lost. It has no vote until the master readmits it.",
      );
    const durable = isWhole && votes.state !== null ? votes.state : amnesicState(config, note.ref, note.node);
    return { node: note.node, config, durable };
  }

  /** Throws QuorateError DISK_FULL. */
  persistNote(node: number, note: WitnessNote): void {
    writeStateFileSync(join(this.directory, NOTE_FILE), { node, ...note });
  }

  /** Throws QuorateError DISK_FULL. */
  persist(state: EvaluatorState): void {
    this.#votes.write(state);
  }
}

export function readNote({ text }: Pick<WitnessNote, "text">): ClusterConfig | null {
  const read = readClusterConfig(text, "witness");
  return read.ok ? read.config : null;
}
