import { createHash } from "node:crypto";
import type { StepResult } from "@quorate/contracts";
import { replayTools, stepConfigStore, type ToolAnswer } from "@quorate/core-config";
import { step } from "@quorate/core-failover";
import { stepDomains, stepRelocator, stepReplication, stepStorageWatch, stepVmHost } from "@quorate/core-vm";
import { stepMembership } from "@quorate/core-membership";
import { stepQuorum } from "@quorate/core-quorum";
import { encodeTagged, type VmCore, type RecordedService } from "@quorate/runtime";
import type { ServiceRecording } from "./recording-file.ts";

type Step = (state: never, input: never, nowUs: number) => StepResult<unknown, unknown>;
type Given = { readonly input: never; readonly nowUs: number; readonly answers?: readonly ToolAnswer[] };

/**
 * The same cores that the services run. They wrote the recorded inputs and states, which a digest protects, so those
 * are not validated again.
 */
const CORES: Record<RecordedService | VmCore, (given: Given) => Step> = {
  membership: () => stepMembership,
  "quorum-evaluator": () => stepQuorum,
  "failover-actuator": () => step,
  "config-distributor": ({ answers = [] }) => {
    const tools = replayTools(answers);
    return (state, input, nowUs) => stepConfigStore(state, input, nowUs, tools);
  },
  "vm-host": () => stepVmHost,
  "vm-master": () => stepRelocator,
  "vm-storage": () => stepStorageWatch,
  "vm-replication": () => stepReplication,
  "vm-domains": () => stepDomains,
};

interface Replayed {
  state: unknown;
  decided: unknown;
}

/** The first point at which the replay differs from the recording. */
export interface Difference {
  /** The number of the step, counted from 1 across all segments. */
  step: number;
  /** `state` if the decisions are equal but the resulting state is not, and otherwise `decision`. */
  what: "decision" | "state";
  /** The input of that step. Null for a difference in state. */
  input: unknown;
  /** The path within the decision or the state, such as `effects.0.ballot.term`. */
  place: string;
  expected: unknown;
  got: unknown;
}

export interface ServiceReplay {
  service: RecordedService;
  /** The core, if the service has more than one. */
  core?: VmCore;
  node: number;
  build: string;
  steps: number;
  decisions: number;
  /** The digest of the replayed decisions, up to the difference. */
  digest: string;
  difference: Difference | null;
  /** The error that the last step threw, both when recorded and when replayed. Null if it did not throw. */
  thrown: string | null;
}

/** Feeds the recorded inputs to the core, and compares every decision and the state at the end of each segment. */
export function replayService({ head, segments, end }: ServiceRecording): ServiceReplay {
  const digest = createHash("sha256");
  const core = CORES[head.core ?? head.service];
  let steps = 0;
  let decisions = 0;
  let thrown: string | null = null;
  const answer = (difference: Difference | null): ServiceReplay => ({
    service: head.service,
    ...(head.core === undefined ? {} : { core: head.core }),
    node: head.node,
    build: head.build,
    steps,
    decisions,
    digest: digest.digest("hex"),
    difference,
    thrown,
  });
  const differ = (what: Difference["what"], input: unknown, wanted: unknown, seen: unknown) =>
    answer({ step: steps, what, input, ...firstDifference(wanted, seen) });
  for (const [index, segment] of segments.entries()) {
    let { state } = segment;
    for (const { input, decided } of segment.steps) {
      steps += 1;
      const replayed = attempt(core, state, input as Given);
      const text = encodeTagged(replayed.decided);
      if (text !== encodeTagged(decided)) return differ("decision", input, decided, replayed.decided);
      digest.update(text).update("\n");
      decisions += decisionsIn(replayed.decided);
      thrown = thrownIn(replayed.decided);
      state = replayed.state;
    }
    const wanted = segments[index + 1]?.state ?? end.state;
    if (encodeTagged(state) !== encodeTagged(wanted)) return differ("state", null, wanted, state);
  }
  return answer(null);
}

function attempt(core: (typeof CORES)[VmCore], before: unknown, given: Given): Replayed {
  try {
    const { state, ...decided } = core(given)(before as never, given.input, given.nowUs);
    return { state, decided };
  } catch (error) {
    return { state: before, decided: { thrown: String(error) } };
  }
}

function decisionsIn(decided: unknown): number {
  return (decided as { reasons?: unknown[] }).reasons?.length ?? 0;
}

function thrownIn(decided: unknown): string | null {
  const { thrown } = decided as { thrown?: unknown };
  return typeof thrown === "string" ? thrown : null;
}

function firstDifference(
  expected: unknown,
  got: unknown,
  place: readonly string[] = [],
): { place: string; expected: unknown; got: unknown } {
  const [left, right] = [membersOf(expected), membersOf(got)];
  if (left !== null && right !== null) {
    for (const key of new Set([...left.keys(), ...right.keys()])) {
      const [one, other] = [left.get(key), right.get(key)];
      if (encodeTagged(one) !== encodeTagged(other)) return firstDifference(one, other, [...place, key]);
    }
  }
  return { place: place.join("."), expected, got };
}

function membersOf(value: unknown): Map<string, unknown> | null {
  if (value instanceof Map) return new Map([...value].map(([key, member]) => [String(key), member]));
  if (typeof value !== "object" || value === null || value instanceof Set) return null;
  return new Map(Object.entries(value));
}
