import { createHash } from "node:crypto";
import type { Stepped } from "@quorate/contracts";
import { replayTools, stepConfigStore, type ToolAnswer } from "@quorate/core-config";
import { step, stepRelocator, stepStorageWatch, stepVmHost } from "@quorate/core-failover";
import { stepMembership } from "@quorate/core-membership";
import { stepQuorum } from "@quorate/core-quorum";
import { encodeTagged, type VmCore, type RecordedService } from "@quorate/runtime";
import type { ServiceRecording } from "./recording-file.ts";

type Step = (state: never, input: never, nowUs: number) => Stepped<unknown, unknown>;
type Given = { readonly input: never; readonly nowUs: number; readonly answers?: readonly ToolAnswer[] };

/**
 * The same cores as in the services. What stands in a recording was written by them and is sealed by a digest, so its
 * form is not checked again.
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
};

interface Replayed {
  state: unknown;
  decided: unknown;
}

/** Where replay and recording part for the first time. */
export interface Difference {
  /** From 1, over all segments. */
  step: number;
  /** `decision`, or `state` when the decisions are equal and what is remembered is not. */
  what: "decision" | "state";
  /** The input of that step; null for a state. */
  input: unknown;
  /** The place within the decision or the state, as `effects.0.ballot.term`. */
  place: string;
  expected: unknown;
  got: unknown;
}

export interface ServiceReplay {
  service: RecordedService;
  /** Where the service has more than one. */
  core?: VmCore;
  node: number;
  build: string;
  steps: number;
  decisions: number;
  /** Of the replayed decisions, up to the difference. */
  digest: string;
  difference: Difference | null;
  /** What the last step threw when it was recorded, and throws again; null when it ended well. */
  thrown: string | null;
}

/** Gives the inputs to the core again and compares every decision, and the state at the end of each segment. */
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
      if (text(one) !== text(other)) return firstDifference(one, other, [...place, key]);
    }
  }
  return { place: place.join("."), expected, got };
}

function text(value: unknown): string {
  return value === undefined ? "" : encodeTagged(value);
}

function membersOf(value: unknown): Map<string, unknown> | null {
  if (value instanceof Map) return new Map([...value].map(([key, member]) => [String(key), member]));
  if (typeof value !== "object" || value === null || value instanceof Set) return null;
  return new Map(Object.entries(value));
}
