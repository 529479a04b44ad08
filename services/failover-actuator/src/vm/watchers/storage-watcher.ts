import { isIP } from "node:net";
import {
  type ReceivedReason,
  type StepArguments,
  type NodeId,
  isSameJson,
  QuorateError,
  type StorageProbes,
} from "@quorate/contracts";
import {
  createStorageWatch,
  STORAGE_PROBE_TIMEOUT_US,
  stepStorageWatch,
  storagesGone,
  type StorageProbeResult,
  type StorageWatchInput,
  type StorageWatchState,
} from "@quorate/core-vm";
import type { HostStorage, StorageEndpoint, StorageProbe } from "@quorate/host";
import type { InputRecorder } from "@quorate/runtime";
import { recorderFor } from "../recorder.ts";

export interface StorageWatcherOptions {
  readonly node: NodeId;
  readonly probe: StorageProbe;
  /** Probes the storages whose names are no endpoints. */
  readonly kinds: Pick<HostStorage, "canProbe" | "probe">;
  /** The names of the storages that VMs need. It is called every second. */
  names(): readonly string[];
  nowUs(): number;
  goneChanged(gone: readonly string[]): void;
  onReasons(reasons: readonly ReceivedReason[]): void;
}

/** The storages of new VMs are noticed within this time. */
const REFRESH_MS = 1000;
/** An answer counts for this long. Probes queue when many storages are silent, so the last one can be much older. */
const ANSWER_VALID_US = 15_000_000;
/** A probe of some kinds of storage starts a process. */
const CONCURRENT_PROBES = 16;
/** A step of the core visits every storage, so a result waits this long for those of the probes that still run. */
const BATCH_MS = 100;

/**
 * The shell of the core that tracks which storages this host can reach. Local paths are not probed.
 */
export class StorageWatcher {
  readonly recorder: InputRecorder<StorageWatchState, StepArguments<StorageWatchInput>>;
  readonly #options: StorageWatcherOptions;
  #state: StorageWatchState = createStorageWatch();
  /** The last probe of each storage. The core keeps only what decides whether a storage is gone. */
  readonly #latest = new Map<string, { result: StorageProbeResult; atUs: number }>();
  #names: readonly string[] = [];
  /** The probes that the core has ordered and that have not begun, oldest first. */
  readonly #queue: string[] = [];
  #runningProbes = 0;
  #results: { name: string; result: StorageProbeResult }[] = [];
  #gone = "";
  #namesTimer: NodeJS.Timeout | undefined;
  #batchTimer: NodeJS.Timeout | undefined;
  #timer: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(options: StorageWatcherOptions) {
    this.#options = options;
    this.recorder = recorderFor(options.node, "vm-storage");
  }

  start(): void {
    this.#namesTimer = setInterval(() => this.#followNames(), REFRESH_MS);
    this.#followNames();
  }

  #followNames(): void {
    const { kinds } = this.#options;
    const needed = this.#options.names();
    if (isSameJson(needed, this.#names)) return;
    this.#names = needed;
    this.#input({
      kind: "storages",
      names: needed.filter((name) => endpointOf(name) !== null || kinds.canProbe(name)),
    });
    for (const name of this.#latest.keys()) if (!(name in this.#state.storages)) this.#latest.delete(name);
  }

  get reached(): [storage: string, answers: boolean][] {
    return Object.entries(this.#state.storages).map(([storage, { gone }]) => [storage, !gone]);
  }

  /** Unlike `reached`, this leaves out a storage that has not answered yet, or whose failed probe is being repeated. */
  get probes(): StorageProbes {
    const probes: StorageProbes = { answering: [], failing: [] };
    const nowUs = this.#options.nowUs();
    for (const [name, { gone }] of Object.entries(this.#state.storages)) {
      const { result, atUs = 0 } = this.#latest.get(name) ?? {};
      if (result?.kind === "unknown") probes.failing.push({ name, isGone: false, why: result.error.message });
      else if (result?.kind === "answers") {
        if (nowUs - atUs < ANSWER_VALID_US) probes.answering.push(name);
      } else if (result !== undefined && gone)
        probes.failing.push({ name, isGone: true, why: result.message });
    }
    return probes;
  }

  /** The failures of storages or of their probes, sorted by storage name. */
  get problems(): ReceivedReason[] {
    return Object.entries(this.#state.storages)
      .sort(([left], [right]) => (left < right ? -1 : 1))
      .flatMap(([storage, { problem, failures }]) =>
        problem === null
          ? []
          : [
              {
                code: problem.code,
                message: `${problem.message} ${problem.hint}`,
                facts: { subject: `storage:${storage}`, failures },
              },
            ],
      );
  }

  async close(): Promise<void> {
    this.#closed = true;
    for (const timer of [this.#timer, this.#namesTimer, this.#batchTimer]) clearTimeout(timer);
    this.recorder.forget();
    await this.#options.probe.close();
  }

  #input(input: StorageWatchInput): void {
    if (this.#closed) return;
    const nowUs = this.#options.nowUs();
    const { state, effects, reasons, wakeAtUs } = this.recorder.run(this.#state, { input, nowUs }, () =>
      stepStorageWatch(this.#state, input, nowUs),
    );
    this.#state = state;
    for (const { names } of effects) this.#queue.push(...names);
    while (this.#runningProbes < CONCURRENT_PROBES && this.#queue.length > 0) void this.#probeQueued();
    if (reasons.length > 0) this.#options.onReasons(reasons);
    const gone = storagesGone(state);
    if (gone.join(" ") !== this.#gone) {
      this.#gone = gone.join(" ");
      this.#options.goneChanged(gone);
    }
    clearTimeout(this.#timer);
    if (wakeAtUs === Number.MAX_SAFE_INTEGER) return;
    const delayMs = Math.max(1, Math.ceil((wakeAtUs - nowUs) / 1000));
    this.#timer = setTimeout(() => this.#input({ kind: "tick" }), delayMs);
  }

  /** Probes one storage after the other, until none is queued. */
  async #probeQueued(): Promise<void> {
    this.#runningProbes += 1;
    for (let name = this.#queue.shift(); name !== undefined; name = this.#queue.shift()) {
      const result = await this.#probe(name);
      if (this.#closed) return;
      this.#latest.set(name, { result, atUs: this.#options.nowUs() });
      this.#results.push({ name, result });
      this.#batchTimer ??= setTimeout(() => this.#passResults(), BATCH_MS);
    }
    this.#runningProbes -= 1;
    if (this.#runningProbes === 0) this.#passResults();
  }

  #passResults(): void {
    clearTimeout(this.#batchTimer);
    this.#batchTimer = undefined;
    const results = this.#results;
    this.#results = [];
    if (results.length > 0) this.#input({ kind: "results", results });
  }

  async #probe(name: string): Promise<StorageProbeResult> {
    const endpoint = endpointOf(name);
    try {
      const { probe, kinds } = this.#options;
      const timeoutMs = STORAGE_PROBE_TIMEOUT_US / 1000;
      return await (endpoint === null ? kinds.probe(name, timeoutMs) : probe.check(endpoint, timeoutMs));
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      const { code, message, hint } = error;
      return { kind: "unknown", error: { code, message, hint } };
    }
  }
}

/**
 * Parses a storage name such as `10.0.9.1:10809`. Returns null for a name that is no address, such as a path or a Ceph
 * pool.
 */
export function endpointOf(name: string): StorageEndpoint | null {
  const [, address = "", port] = /^(.+):(\d+)$/.exec(name) ?? [];
  return isIP(address) === 0 ? null : { address, port: Number(port) };
}
