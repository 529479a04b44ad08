import { QuorateError } from "@quorate/contracts";
import { refusedHalfway } from "../plan/finding-text.ts";
import { CHANGED_MEANWHILE } from "../plan/scripts/shell.ts";
import type { Hosts } from "../plan/spec.ts";
import { scriptError } from "./host-set.ts";
import type { ShellResult } from "./ssh.ts";

/** Steps that run concurrently, on one host or on several. */
export interface Batch<Step> {
  steps: readonly Step[];
  act(step: Step): Promise<ShellResult>;
}

/** The progress and error texts for each kind of step. */
export type StepLabels<Kind extends string> = Readonly<
  Record<Kind, { begin: string; done: string; failed: string }>
>;

export interface PlanRunner<Step, Kind extends string> {
  /**
   * Returns the next batch for the inspected state, or null if nothing is left. Throws QuorateError if the plan cannot
   * continue.
   */
  next(hosts: Hosts): Batch<Step> | null;
  inspect(): Promise<Hosts>;
  labels: StepLabels<Kind>;
  progress(text: string): void;
  /** A limit above what the plan needs. Reaching it means that someone else is changing the hosts at the same time. */
  maxBatches?: number;
}

const MAX_BATCHES = 16;

/**
 * Runs a plan batch by batch. The hosts are inspected after each batch, so that the next one depends on their real
 * state and not on what was requested. Returns the last inspection.
 */
export async function executePlan<Kind extends string, Step extends { kind: Kind; host: string }>(
  seen: Hosts,
  { next, inspect, labels, progress, maxBatches = MAX_BATCHES }: PlanRunner<Step, Kind>,
): Promise<Hosts> {
  let hosts = seen;
  for (let batches = 0; batches < maxBatches; batches += 1) {
    let batch: Batch<Step> | null;
    try {
      batch = next(hosts);
    } catch (error) {
      throw batches === 0 ? error : refusedHalfway(error);
    }
    if (batch === null) return hosts;
    for (const kind of new Set(batch.steps.map((step) => step.kind))) progress(`${labels[kind].begin}…`);
    let inFlight = batch.steps.length;
    const outcomes = await Promise.allSettled(
      batch.steps.map(async (step) => {
        const result = await batch.act(step);
        inFlight -= 1;
        if (result.code === CHANGED_MEANWHILE) return;
        if (result.code !== 0) {
          const failure = scriptError(step.host, labels[step.kind].failed, result);
          // The failure is reported now, because an installation on another host may take minutes more.
          if (inFlight > 0) progress(`${failure.message} The other hosts finish their current step…`);
          throw failure;
        }
        progress(`${step.host}: ${labels[step.kind].done}`);
      }),
    );
    const failures = outcomes.flatMap((outcome) =>
      outcome.status === "rejected" ? [outcome.reason as unknown] : [],
    );
    if (failures.length > 0) throw combineFailures(failures);
    hosts = await inspect();
  }
  throw new QuorateError(
    "TOOL_FAILED",
    "The hosts are being changed by somebody else at the same time.",
    "Wait until that is finished, then run the same command again.",
  );
}

/** Combines the failures of all hosts into one error. */
function combineFailures(failures: readonly unknown[]): unknown {
  const [first] = failures;
  const expected = failures.filter((failure) => failure instanceof QuorateError);
  if (!(first instanceof QuorateError) || expected.length < failures.length) return first;
  return new QuorateError(first.code, expected.map(({ message }) => message).join("\n"), first.hint);
}
