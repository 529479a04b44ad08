import { rmSync } from "node:fs";
import { join } from "node:path";
import {
  type ClusterConfig,
  type EvaluatorState,
  EvaluatorStateSchema,
  QuorateError,
  type Reason,
} from "@quorate/contracts";
import { amnesicState, type BootState, withBootState } from "@quorate/core-quorum";
import { revisionDigest } from "@quorate/corosync-conf";
import { setAside, loadStateFile, writeStateFileSync } from "@quorate/runtime";

export const EVALUATOR_STATE_FILE = "evaluator.json";

/** This file is in the run directory, which a reboot empties. */
const BOOT_STATE_FILE = "evaluator.json";
const BootStateSchema = EvaluatorStateSchema.pick({
  bootId: true,
  term: true,
  follows: true,
  overTerm: true,
  successor: true,
  tried: true,
  stickyVersion: true,
  generation: true,
});

/**
 * Stores the boot state for the next process while the disk refuses writes. Null removes it, once the disk is up to
 * date. Throws QuorateError DISK_FULL.
 */
export function persistForBoot(runDir: string, state: BootState | null): void {
  const path = join(runDir, BOOT_STATE_FILE);
  if (state === null) rmSync(path, { force: true });
  else writeStateFileSync(path, state);
}

/** The state from disk, overlaid with any boot state that was stored while the disk refused writes. */
export function withStoredBootState(durable: EvaluatorState, runDir: string, bootId: string): EvaluatorState {
  const { state } = loadStateFile(join(runDir, BOOT_STATE_FILE), BootStateSchema);
  return withBootState(durable, state, bootId);
}

/**
 * Loads this node's durable state. A node whose state is missing or refused is not treated as new: it starts amnesic,
 * and `lost` gives the reason. A refused file is set aside for diagnosis.
 */
export function loadDurableState(
  stateDir: string,
  running: { config: ClusterConfig; text: string },
  node: number,
): { durable: EvaluatorState; lost: Reason | null } {
  const path = join(stateDir, EVALUATOR_STATE_FILE);
  let { state, refused } = loadStateFile(path, EvaluatorStateSchema);
  if (state !== null && state.node !== node) {
    const error = new QuorateError(
      "STATE_FOREIGN",
      `${path} belongs to node ${state.node}, this is node ${node}.`,
      "Give each node its own state directory, and never copy one.",
    );
    refused = setAside(path, error);
    state = null;
  }
  if (state !== null) return { durable: state, lost: null };
  const { config, text } = running;
  const ref = { term: 0, version: config.configVersion, digest: revisionDigest(text) };
  const durable = amnesicState(config, ref, node);
  const noVote = "This node has no vote until a master that was elected without it readmits it.";
  if (refused === null) {
    const message = `${path} is missing, and with it this node's stored votes. ${noVote}`;
    return { durable, lost: { code: "STATE_MISSING", message } };
  }
  const message = `${refused.message} ${noVote}`;
  return { durable, lost: { code: refused.code, message, facts: { remedy: refused.hint } } };
}
