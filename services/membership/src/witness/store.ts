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
import { type Logger, StateInSlots, takeStateFile, writeStateFileSync } from "@quorate/runtime";
import { z } from "zod";

const NoteSchema = z.object({ node: z.int(), ref: ConfigRefSchema, text: z.string() });

const NOTE_FILE = "witness.state";
const VOTE_FILE = "evaluator.json";

/** What a witness knows of one cluster, each file durable as a whole. */
export class WitnessStore {
  readonly folder: string;
  readonly #votes: StateInSlots;

  constructor(directory: string) {
    this.folder = directory;
    this.#votes = new StateInSlots(join(directory, VOTE_FILE));
  }

  /** Null: there is no cluster here, or nothing is left by which it could be found. */
  open(logger: Logger): { node: number; config: ClusterConfig; durable: EvaluatorState } | null {
    const { state: note, refused } = takeStateFile(join(this.folder, NOTE_FILE), NoteSchema);
    const config = note === null ? null : readNote(note);
    if (note === null || config === null) {
      const hint = "Add the witness again, on a host of the cluster: quorate invite --witness";
      logger.error(
        { folder: this.folder, hint },
        refused?.message ?? "The stored data about this cluster is lost.",
      );
      return null;
    }
    const votes = takeStateFile(join(this.folder, VOTE_FILE), EvaluatorStateSchema);
    // What is known of the configuration is written first: where it is older the folder was put together of two times.
    const isWhole = votes.state !== null && compareConfigRefs(note.ref, votes.state.stored) >= 0;
    if (!isWhole)
      logger.warn(
        { folder: this.folder },
        "The stored votes of this witness are lost. It has no vote until the master takes it back.",
      );
    const durable = isWhole && votes.state !== null ? votes.state : amnesicState(config, note.ref, note.node);
    return { node: note.node, config, durable };
  }

  /** Throws QuorateError DISK_FULL. */
  keep(node: number, note: WitnessNote): void {
    writeStateFileSync(join(this.folder, NOTE_FILE), { node, ...note });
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
