import { assertNever, type ReceivedReason, type StepResult } from "@quorate/contracts";
import { type StepError, backOffUs } from "@quorate/core-step";

/**
 * The interval between probes of a storage that answers. Its loss is known some three seconds after the next probe
 * begins.
 */
const PROBE_EVERY_US = 2_000_000;
/**
 * The kernel retransmits a lost packet after a second. With a shorter timeout, one lost packet would fail the probe.
 */
export const STORAGE_PROBE_TIMEOUT_US = 1_200_000;
/** A storage counts as gone after this many consecutive failed probes, since a single one may fail by chance. */
const GONE_AFTER = 3;
const RETRY_US = 250_000;
const BACK_OFF_FIRST_US = 500_000;
const BACK_OFF_MOST_US = 5_000_000;
/** Within this time every running host has noticed and reported that a storage is gone, or back. */
export const STORAGE_KNOWN_US = 7_000_000;

/**
 * The result of one probe. `unknown` means that the probe itself could not run, which says nothing about the storage.
 */
export type StorageProbeResult =
  | { kind: "answers" }
  | { kind: "refused" | "silent"; message: string }
  | { kind: "unknown"; error: StepError };

export interface SeenStorage {
  probing: boolean;
  /** The number of consecutive probes that failed or were inconclusive. */
  failures: number;
  /** The storage does not answer this host. */
  gone: boolean;
  /** The error of the last probe that was inconclusive or found the storage gone. Null again once it answers. */
  problem: StepError | null;
  probeAtUs: number;
}

/** An entry is replaced and never modified, so the states before and after a step share those that it leaves alone. */
type Storages = Record<string, Readonly<SeenStorage>>;

/** Tracks which of the VMs' storages answer this host. It is plain data. */
export interface StorageWatchState {
  storages: Storages;
}

export type StorageWatchInput =
  | { kind: "tick" }
  /** The names of all storages that VMs need. Any other storage is forgotten. */
  | { kind: "storages"; names: readonly string[] }
  | { kind: "results"; results: readonly { name: string; result: StorageProbeResult }[] };

/** Probes these storages in this order. The shell answers each exactly once, in any of its `results` inputs. */
export type StorageWatchEffect = { kind: "probe"; names: string[] };

export function createStorageWatch(): StorageWatchState {
  return { storages: {} };
}

/**
 * The core that probes storages. It does not modify `before`. A storage is gone after several consecutive failures, and
 * back after one answer.
 */
export function stepStorageWatch(
  before: StorageWatchState,
  input: StorageWatchInput,
  nowUs: number,
): StepResult<StorageWatchState, StorageWatchEffect> {
  const storages = { ...before.storages };
  const reasons: ReceivedReason[] = [];
  take(storages, input, nowUs, reasons);
  const idle = Object.entries(storages).filter(([, { probing }]) => !probing);
  // The storage that has waited longest goes first, because the shell may have to queue the probes.
  const due = idle
    .filter(([, { probeAtUs }]) => probeAtUs <= nowUs)
    .sort(([, left], [, right]) => left.probeAtUs - right.probeAtUs);
  for (const [name, seen] of due) storages[name] = { ...seen, probing: true };
  let wakeAtUs = Number.MAX_SAFE_INTEGER;
  for (const [, { probeAtUs }] of idle) if (probeAtUs > nowUs) wakeAtUs = Math.min(wakeAtUs, probeAtUs);
  const effects: StorageWatchEffect[] =
    due.length === 0 ? [] : [{ kind: "probe", names: due.map(([name]) => name) }];
  return { state: { storages }, effects, reasons, wakeAtUs };
}

/** Returns the storages that do not answer this host, sorted. */
export function storagesGone({ storages }: StorageWatchState): string[] {
  return Object.keys(storages)
    .filter((name) => storages[name]?.gone === true)
    .sort();
}

function take(storages: Storages, input: StorageWatchInput, nowUs: number, reasons: ReceivedReason[]): void {
  switch (input.kind) {
    case "tick":
      return;
    case "storages": {
      const wanted = new Set(input.names);
      for (const name of Object.keys(storages)) if (!wanted.has(name)) delete storages[name];
      for (const name of wanted) storages[name] ??= newStorage(nowUs);
      return;
    }
    case "results":
      for (const { name, result } of input.results) {
        const known = storages[name];
        if (known?.probing !== true) continue;
        const seen = { ...known, probing: false };
        applyProbe(seen, name, result, nowUs, reasons);
        storages[name] = seen;
      }
      return;
    default:
      assertNever(input);
  }
}

function newStorage(nowUs: number): SeenStorage {
  return { probing: false, failures: 0, gone: false, problem: null, probeAtUs: nowUs };
}

function applyProbe(
  seen: SeenStorage,
  name: string,
  probe: StorageProbeResult,
  nowUs: number,
  reasons: ReceivedReason[],
): void {
  if (probe.kind === "answers") {
    if (seen.gone) {
      const message = `Storage ${name} is reachable from this host again.`;
      reasons.push({ code: "STORAGE_BACK", message, facts: { storage: name } });
    }
    Object.assign(seen, { failures: 0, gone: false, problem: null, probeAtUs: nowUs + PROBE_EVERY_US });
    return;
  }
  seen.failures += 1;
  const beyond = seen.failures - GONE_AFTER;
  seen.probeAtUs = nowUs + (beyond < 0 ? RETRY_US : backOffUs(BACK_OFF_FIRST_US, BACK_OFF_MOST_US, beyond));
  if (probe.kind === "unknown") {
    const facts = { storage: name, remedy: probe.error.hint };
    if (seen.problem?.code !== probe.error.code)
      reasons.push({ code: probe.error.code, message: probe.error.message, facts });
    seen.problem = probe.error;
    return;
  }
  const message = `Storage ${name} does not answer this host: ${probe.message}.`;
  const hint = "Check the storage and the network to it.";
  const isGone = seen.gone || seen.failures >= GONE_AFTER;
  if (isGone && !seen.gone)
    reasons.push({ code: "STORAGE_GONE", message, facts: { storage: name, remedy: hint } });
  seen.gone = isGone;
  if (isGone) seen.problem = { code: "STORAGE_GONE", message, hint };
}
