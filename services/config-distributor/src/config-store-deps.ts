import { type NodeId, QuorateError } from "@quorate/contracts";
import type {
  RevisionTools,
  FetchResult,
  ProposalRequest,
  ProposalResult,
  ConfigStoreGiven,
  ConfigStoreState,
  ConfigStoreDeps,
  StoredRevision,
  WriteResult,
} from "@quorate/core-config";
import {
  type Bus,
  type InputRecorder,
  type Logger,
  type LoopClock,
  monotonicUs,
  RateLimit,
} from "@quorate/runtime";
import type { RevisionStore } from "./revision-store.ts";
import type { RecordsAndConfig } from "./records-and-config.ts";

const SERVICE = "config-distributor";

export interface ConfigStoreDepsOptions {
  bus: Bus;
  store: RevisionStore;
  withRecords: RecordsAndConfig;
  tools: RevisionTools;
  logger: Logger;
  clock: LoopClock;
  recorder: InputRecorder<ConfigStoreState, ConfigStoreGiven>;
  publishEvent: ConfigStoreDeps["publishEvent"];
  stepped: ConfigStoreDeps["stepped"];
  /** Counts a fetch, proposal or write by its outcome. */
  onOutcome: (what: "fetch" | "proposal" | "store", outcome: string) => void;
}

/** Implements the dependencies of the config store's loop with this node's disk and bus. */
export function createConfigStoreDeps(options: ConfigStoreDepsOptions): ConfigStoreDeps {
  const { bus, store, withRecords, tools, logger, clock, recorder, publishEvent, stepped, onOutcome } =
    options;
  // A revision that no peer has is requested again and again.
  const fetchFailureLimit = new RateLimit(60_000);

  async function write(revision: StoredRevision): Promise<WriteResult> {
    try {
      await withRecords.beforeStoring(revision);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      return { ok: false, surelyAbsent: true, reason: { code: error.code, message: error.message } };
    }
    const result = await store.write(revision);
    onOutcome("store", result.ok ? "ok" : "failed");
    if (result.ok) return result;
    const { error, surelyAbsent } = result;
    return {
      ok: false,
      surelyAbsent,
      reason: { code: error.code, message: `${error.message} ${error.hint}` },
    };
  }

  async function fetch(
    effect: Parameters<ConfigStoreDeps["fetch"]>[0],
    limitMs: number,
  ): Promise<FetchResult> {
    const { from, term, ref } = effect;
    try {
      const answer = await withRecords.fetch(from, { term, ref }, limitMs);
      onOutcome("fetch", "answered");
      return { ok: true, ref: answer.ref, text: answer.text, reason: answer.reason };
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      onOutcome("fetch", error.code);
      const suppressed = fetchFailureLimit.pass();
      if (suppressed !== null)
        logger.info({ from, ref, code: error.code, suppressed }, `fetch failed: ${error.message}`);
      return { ok: false, reason: { code: error.code, message: error.message } };
    }
  }

  async function forward(to: NodeId, request: ProposalRequest, limitMs: number): Promise<ProposalResult> {
    try {
      const { ref } = await bus.request(SERVICE, "propose", to, request, limitMs);
      return { ok: true, ref };
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      const { code, message, hint } = error;
      const isUnknown = code === "REQUEST_TIMEOUT";
      return {
        ok: false,
        code,
        message: isUnknown ? `${message} It is not known whether the change was made.` : message,
        hint: isUnknown ? "Check with `quorate config log` before you try again." : hint,
      };
    }
  }

  return {
    recorder,
    tools,
    nowUs: monotonicUs,
    wakeAfter: (delayUs, wake) => clock.wakeAfter(delayUs, wake),
    write: (revision, answer) => void write(revision).then(answer),
    announce({ ref, text, from }) {
      const stampUs = monotonicUs();
      bus.publishLocal("stored", { stampUs, ref, from, text });
      bus.publishLocal("config", { stampUs, ref, text });
    },
    fetch: (effect, limitMs, answer) => void fetch(effect, limitMs).then(answer),
    forward: (to, request, limitMs, answer) => void forward(to, request, limitMs).then(answer),
    publishEvent,
    stepped,
  };
}
