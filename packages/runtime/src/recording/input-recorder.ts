import { createHash } from "node:crypto";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { promisify } from "node:util";
import { QuorateError } from "@quorate/contracts";
import { PackedList } from "./packed-list.ts";
import { RECORDING_FORMAT } from "./sealed-recording.ts";
import { encodeTagged } from "./tagged-json.ts";
import { QUORATE_VERSION } from "../version.ts";

/** The limits of one segment, of which two are retained. With three nodes, a segment covers 20 seconds or more. */
const SEGMENT_STEPS = 1024;
const SEGMENT_BYTES = 700_000;
/** While a dump is made, the recorder yields to the event loop after this many lines. */
const WRITE_BATCH = 32;

type Step = readonly [input: unknown, decided: { state?: null; thrown?: string }];

interface Segment<Steps = PackedList<Step>> {
  /** The state before the segment's first step. */
  state: unknown;
  steps: Steps;
}

export interface RecordingSource {
  service: string;
  node: number;
  /** The name of the core, if the service has more than one. */
  core?: string;
}

/** All recorders of this process. Their content is saved if it dies of an unexpected error. */
const recorders = new Set<{ dumpSync(): string }>();

/** Returns the recordings of all cores in this process as JSON lines, or an empty string if none has taken a step. */
export function dumpAllRecordersSync(): string {
  return [...recorders].map((recorder) => recorder.dumpSync()).join("");
}

/**
 * Records a core's inputs and results, so that `quorate replay` can run them again. States, inputs and results are
 * immutable plain data, and steps are stored as text. Memory is bounded in steps and bytes: when the newer of two
 * segments is full, the older one is dropped. A recording holds only what cores see, which includes no keys or
 * passwords.
 */
export class InputRecorder<State, Input> {
  readonly #source: RecordingSource;
  readonly #limits: { steps: number; bytes: number };
  #failure: string | null = null;
  #older: Segment | null = null;
  #newer: Segment | null = null;
  #lastState: State | null = null;

  /** `limits` overrides the size of one segment. */
  constructor(source: RecordingSource, limits: { steps?: number; bytes?: number } = {}) {
    this.#source = source;
    this.#limits = { steps: SEGMENT_STEPS, bytes: SEGMENT_BYTES, ...limits };
    recorders.add(this);
  }

  /**
   * Runs `step`, which applies `input` to `state`, and returns its result. An error from the step is recorded and
   * rethrown. Recording itself never throws; `dump` reports a failure to record.
   */
  run<Result extends { state: State }>(state: State, input: Input, step: () => Result): Result {
    if (this.#failure !== null) return step();
    this.#lastState = state;
    try {
      const result = step();
      this.#lastState = result.state;
      // The member is dropped only for a dump. A rest pattern here would cost more than many steps do.
      this.#append(state, [input, { ...result, state: null }]);
      return result;
    } catch (error) {
      this.#append(state, [input, { thrown: String(error) }]);
      throw error;
    }
  }

  /** The number of steps that are currently retained. */
  get steps(): number {
    return (this.#older?.steps.length ?? 0) + (this.#newer?.steps.length ?? 0);
  }

  /** Excludes this recorder from crash recordings. Call it when the core is discarded. */
  forget(): void {
    recorders.delete(this);
  }

  /**
   * Returns the recording so far, gzipped. It yields to the event loop between batches, so the service keeps running.
   * Throws QuorateError RECORDING_INVALID if something could not be recorded.
   */
  async dump(): Promise<Uint8Array> {
    const lines: string[] = [];
    for (const line of this.#lines()) {
      lines.push(line);
      if (lines.length % WRITE_BATCH === 0) await yieldToEventLoop();
    }
    // zlib is loaded lazily, because most processes are never asked for a dump.
    const { gzip } = process.getBuiltinModule("node:zlib");
    return promisify(gzip)(`${lines.join("\n")}\n`, { level: 1 });
  }

  /**
   * Like `dump`, but synchronous and uncompressed, for a process that is about to exit. It is empty if there was no
   * step.
   */
  dumpSync(): string {
    return this.#lastState === null ? "" : `${[...this.#lines()].join("\n")}\n`;
  }

  /** Yields a snapshot of the recording. Steps that are taken while the lines are being read are not included. */
  *#lines(): Generator<string> {
    if (this.#failure !== null) throw this.#invalid(this.#failure);
    const segments = [this.#older, this.#newer].flatMap((segment) =>
      segment === null ? [] : [{ state: segment.state, steps: segment.steps.snapshot() }],
    );
    try {
      // The final state is the one after the last step, or before it if that step threw.
      yield* linesOf(this.#source, segments, this.#lastState);
    } catch (error) {
      throw this.#invalid(String(error));
    }
  }

  #invalid(why: string): QuorateError {
    const { service, node } = this.#source;
    const what = `${service} of node ${node} could not be recorded: ${why}.`;
    return new QuorateError("RECORDING_INVALID", what, "Please report it; nothing else is affected.");
  }

  #append(before: State, step: Step): void {
    try {
      this.#segmentFor(before).steps.push(step);
    } catch (error) {
      this.#failure = String(error);
    }
  }

  #segmentFor(state: State): Segment {
    const newer = this.#newer;
    const limits = this.#limits;
    if (newer !== null && newer.steps.length < limits.steps && newer.steps.bytes < limits.bytes) return newer;
    const steps = this.#older?.steps ?? new PackedList<Step>(limits.bytes);
    steps.clear();
    this.#older = newer;
    this.#newer = { state, steps };
    return this.#newer;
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
    build: QUORATE_VERSION,
    ...source,
    recordedAt: new Date().toISOString(),
  };
  yield JSON.stringify(header);
  const digest = createHash("sha256");
  let steps = 0;
  for (const segment of segments) {
    yield `{"kind":"segment","state":${encodeTagged(segment.state)}}`;
    for (const [input, { state: _placeholder, ...decision }] of segment.steps) {
      const decided = encodeTagged(decision);
      digest.update(decided).update("\n");
      yield `{"kind":"step","input":${encodeTagged(input)},"decided":${decided}}`;
      steps += 1;
    }
  }
  yield `{"kind":"end","steps":${steps},"decisions":"${digest.digest("hex")}","state":${encodeTagged(last)}}`;
}
