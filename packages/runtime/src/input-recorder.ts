import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";
import { QuorateError } from "@quorate/contracts";
import { PackedList } from "./packed-list.ts";
import { RECORDING_FORMAT } from "./sealed-recording.ts";
import { encodeTagged } from "./tagged-json.ts";
import { QUORATE_VERSION } from "./version.ts";

/** What one segment may hold; two are kept. With three nodes a segment is 20 seconds or more. */
const SEGMENT_STEPS = 1024;
const SEGMENT_BYTES = 700_000;
/** Steps written between two turns of the event loop while a recording is made. */
const WRITE_BATCH = 32;

type Step = readonly [input: unknown, decided: unknown];

interface Segment<Steps = PackedList<Step>> {
  /** Before the first step. */
  state: unknown;
  steps: Steps;
}

export interface RecordingSource {
  service: string;
  node: number;
  /** Where a service has more than one core: which. */
  core?: string;
}

/** Of this process: what they have is written down when it ends by an error that nobody expected. */
const recorders = new Set<{ lastWords(): string }>();

/** Everything that the cores of this process were given, as lines; empty when they were given nothing. */
export function lastWordsOfAll(): string {
  return [...recorders].map((recorder) => recorder.lastWords()).join("");
}

/**
 * Keeps what a core was given and what it decided, so that the same core can be asked again (`quorate replay`).
 * States, inputs and decisions are plain data that nobody changes, and steps are kept as their text. Bounded in steps
 * and in bytes: the older of two segments is dropped when the younger is full.
 * Holds nothing but what cores see; no key and no password is among that.
 */
export class InputRecorder<State, Input> {
  readonly #source: RecordingSource;
  readonly #limits: { steps: number; bytes: number };
  #failure: string | null = null;
  #older: Segment | null = null;
  #younger: Segment | null = null;
  #last: State | null = null;

  /** `limits`: what one segment may hold. */
  constructor(source: RecordingSource, limits: { steps?: number; bytes?: number } = {}) {
    this.#source = source;
    this.#limits = { steps: SEGMENT_STEPS, bytes: SEGMENT_BYTES, ...limits };
    recorders.add(this);
  }

  /**
   * Takes `step`, which applies `input` to `state`, and answers what it answers; an error is recorded and thrown on.
   * Recording itself never throws: `dump` says what could not be recorded.
   */
  run<Result extends { state: State }>(state: State, input: Input, step: () => Result): Result {
    if (this.#failure !== null) return step();
    this.#last = state;
    try {
      const result = step();
      this.#last = result.state;
      // What is undefined is not written; a rest pattern would cost more than many a step.
      this.#keep(state, [input, { ...result, state: undefined }]);
      return result;
    } catch (error) {
      this.#keep(state, [input, { thrown: String(error) }]);
      throw error;
    }
  }

  /** Steps that are kept at present. */
  get steps(): number {
    return (this.#older?.steps.length ?? 0) + (this.#younger?.steps.length ?? 0);
  }

  /** The core is gone, and nobody will ask for what it did. */
  forget(): void {
    recorders.delete(this);
  }

  /**
   * The recording up to now, compressed. Written in small pieces, so that the service goes on meanwhile. Throws QuorateError
   * RECORDING_INVALID when something could not be recorded.
   */
  async dump(): Promise<Uint8Array> {
    const lines: string[] = [];
    for (const line of this.#lines()) {
      lines.push(line);
      if (lines.length % WRITE_BATCH === 0) await new Promise((resolve) => setImmediate(resolve));
    }
    // Loaded only now: most processes are never asked.
    const { gzip } = process.getBuiltinModule("node:zlib");
    return promisify(gzip)(`${lines.join("\n")}\n`, { level: 1 });
  }

  /** The same lines at once, for a process that is about to end. Throws as `dump`; empty when there was no step. */
  lastWords(): string {
    return this.#last === null ? "" : `${[...this.#lines()].join("\n")}\n`;
  }

  /** What was given until now; steps taken while the lines are read are not among them. */
  *#lines(): Generator<string> {
    if (this.#failure !== null) throw this.#invalid(this.#failure);
    const segments = [this.#older, this.#younger].flatMap((segment) =>
      segment === null ? [] : [{ state: segment.state, steps: segment.steps.snapshot() }],
    );
    try {
      // After the last step, or before it when that one threw.
      yield* linesOf(this.#source, segments, this.#last);
    } catch (error) {
      throw this.#invalid(String(error));
    }
  }

  #invalid(why: string): QuorateError {
    const { service, node } = this.#source;
    const what = `${service} of node ${node} could not be recorded: ${why}.`;
    return new QuorateError("RECORDING_INVALID", what, "Please report it; nothing else is affected.");
  }

  #keep(before: State, step: Step): void {
    try {
      this.#segmentFor(before).steps.push(step);
    } catch (error) {
      this.#failure = String(error);
    }
  }

  #segmentFor(state: State): Segment {
    const younger = this.#younger;
    const limits = this.#limits;
    if (younger !== null && younger.steps.length < limits.steps && younger.steps.bytes < limits.bytes)
      return younger;
    const steps = this.#older?.steps ?? new PackedList<Step>(limits.bytes);
    steps.clear();
    this.#older = younger;
    this.#younger = { state, steps };
    return this.#younger;
  }
}

function* linesOf(
  source: RecordingSource,
  segments: readonly Segment<Iterable<Step>>[],
  last: unknown,
): Generator<string> {
  const header = {
    kind: "service",
    format: RECORDING_FORMAT,
    version: QUORATE_VERSION,
    build: programDigest(process.argv[1] ?? ""),
    ...source,
    recordedAt: new Date().toISOString(),
  };
  yield JSON.stringify(header);
  const digest = createHash("sha256");
  let steps = 0;
  for (const segment of segments) {
    yield `{"kind":"segment","state":${encodeTagged(segment.state)}}`;
    for (const [input, decision] of segment.steps) {
      const decided = encodeTagged(decision);
      digest.update(decided).update("\n");
      yield `{"kind":"step","input":${encodeTagged(input)},"decided":${decided}}`;
      steps += 1;
    }
  }
  yield `{"kind":"end","steps":${steps},"decisions":"${digest.digest("hex")}","state":${encodeTagged(last)}}`;
}

/** Tells two builds of one version apart: the digest of a program's one file; "unknown" when it cannot be read. */
export function programDigest(path: string): string {
  try {
    return createHash("sha256").update(readFileSync(path)).digest("hex").slice(0, 12);
  } catch {
    return "unknown";
  }
}
