import { QuorateError } from "@quorate/contracts";
import { CHANGED_MEANWHILE, type Hosts } from "@quorate/setup";
import { failedOn } from "./host-set.ts";
import type { ShellResult } from "./ssh.ts";

/** Steps that run concurrently, on one host or on several. */
export interface Part<Step> {
  steps: readonly Step[];
  act(step: Step): Promise<ShellResult>;
}

/** The progress and error texts for each kind of step. */
export type StepWords<Kind extends string> = Readonly<
  Record<Kind, { begin: string; done: string; failed: string }>
>;

export interface Work<Step, Kind extends string> {
  /**
   * Returns the next batch for the inspected state, or null if nothing is left. Throws QuorateError if the plan cannot
   * continue.
   */
  next(hosts: Hosts): Part<Step> | null;
  look(): Promise<Hosts>;
  words: StepWords<Kind>;
  tell(text: string): void;
  /** A limit above what the plan needs. Reaching it means that someone else is changing the hosts at the same time. */
  partsMax?: number;
}

const PARTS_MAX = 16;

/**
 * Runs a plan batch by batch. The hosts are inspected after each batch, so that the next one depends on their real
 * state and not on what was requested. Returns the last inspection.
 */
export async function carryOut<Kind extends string, Step extends { kind: Kind; host: string }>(
  seen: Hosts,
  { next, look, words, tell, partsMax = PARTS_MAX }: Work<Step, Kind>,
): Promise<Hosts> {
  let hosts = seen;
  for (let parts = 0; parts < partsMax; parts += 1) {
    const part = next(hosts);
    if (part === null) return hosts;
    for (const kind of new Set(part.steps.map((step) => step.kind))) tell(`${words[kind].begin}…`);
    let underWay = part.steps.length;
    const ends = await Promise.allSettled(
      part.steps.map(async (step) => {
        const result = await part.act(step);
        underWay -= 1;
        if (result.code === CHANGED_MEANWHILE) return;
        if (result.code !== 0) {
          const failure = failedOn(step.host, words[step.kind].failed, result);
          // The failure is reported now, because an installation on another host may take minutes more.
          if (underWay > 0) tell(`${failure.message} The other hosts finish their current step…`);
          throw failure;
        }
        tell(`${step.host}: ${words[step.kind].done}`);
      }),
    );
    const failures = ends.flatMap((end) => (end.status === "rejected" ? [end.reason as unknown] : []));
    if (failures.length > 0) throw together(failures);
    hosts = await look();
  }
  throw new QuorateError(
    "TOOL_FAILED",
    "The hosts are being changed by somebody else at the same time.",
    "Wait until that is finished, then run the same command again.",
  );
}

/** Combines the failures of all hosts into one error. */
function together(failures: readonly unknown[]): unknown {
  const [first] = failures;
  const expected = failures.filter((failure) => failure instanceof QuorateError);
  if (!(first instanceof QuorateError) || expected.length < failures.length) return first;
  return new QuorateError(first.code, expected.map(({ message }) => message).join("\n"), first.hint);
}
