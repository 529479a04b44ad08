import { assertNever, type Reason, type Stepped } from "@quorate/contracts";
import type { StepError } from "../step.ts";
import { copyEach, sortedKeys, sortedValues } from "../turn.ts";
import { backOffUs } from "../config.ts";

/** A storage that answers is asked again after this long: its loss is known some three seconds later. */
const CALM_US = 2_000_000;
/** A lost packet is sent anew by the kernel after a second: with less patience it would pass for a lost storage. */
export const STORAGE_LOOK_LIMIT_US = 1_200_000;
/** One look may fail by chance; so many in a row do not. */
const GONE_AFTER = 3;
const AGAIN_US = 250_000;
const BACK_OFF_FIRST_US = 500_000;
const BACK_OFF_MOST_US = 5_000_000;
/** By then every host that runs has noticed, and said, that a storage is gone for all, or back. */
export const STORAGE_KNOWN_US = 7_000_000;
/** Of a host with very many storages the looks take turns. */
const LOOKS_AT_ONCE = 16;

/** What one look said. `unknown`: the looking itself did not succeed, which says nothing about the storage. */
export type StorageLook =
  | { kind: "answers" }
  | { kind: "refused" | "silent"; message: string }
  | { kind: "unknown"; error: StepError };

export interface SeenStorage {
  looking: boolean;
  /** Looks in a row that failed, or told nothing. */
  failures: number;
  /** It does not answer this host. */
  gone: boolean;
  /** Why, in the words of the last look that failed; null while all is well. */
  trouble: StepError | null;
  lookAtUs: number;
}

type Storages = Record<string, SeenStorage>;

/** Which of the machines' storages answer this host. Plain data. */
export interface StorageWatchState {
  storages: Storages;
}

export type StorageWatchInput =
  | { kind: "tick" }
  /** All that machines need, by name; what is not named any more is forgotten. */
  | { kind: "storages"; names: readonly string[] }
  | { kind: "seen"; name: string; look: StorageLook };

/** To be looked at now; answered once, with `seen`. */
export type StorageWatchEffect = { kind: "look"; name: string };

export function createStorageWatch(): StorageWatchState {
  return { storages: {} };
}

/** One turn. The given state is not changed. A storage is gone after a few failures in a row, and back with one answer. */
export function stepStorageWatch(
  before: StorageWatchState,
  input: StorageWatchInput,
  nowUs: number,
): Stepped<StorageWatchState, StorageWatchEffect> {
  const storages = copyEach(before.storages);
  const reasons: Reason[] = [];
  take(storages, input, nowUs, reasons);
  const names = sortedKeys(storages);
  const idle = sortedValues(storages).filter(({ looking }) => !looking);
  const free = Math.max(0, LOOKS_AT_ONCE - (names.length - idle.length));
  // Who waited longest first, or the first names would be looked at for ever.
  idle.sort((left, right) => left.lookAtUs - right.lookAtUs);
  for (const seen of idle.slice(0, free)) seen.looking = seen.lookAtUs <= nowUs;
  const wakeAtUs = idle.find(({ lookAtUs }) => lookAtUs > nowUs)?.lookAtUs ?? Number.MAX_SAFE_INTEGER;
  const effects = names
    .filter((name) => storages[name]?.looking === true && before.storages[name]?.looking !== true)
    .map((name): StorageWatchEffect => ({ kind: "look", name }));
  return { state: { storages }, effects, reasons, wakeAtUs };
}

/** Those that do not answer this host, sorted. */
export function storagesGone({ storages }: StorageWatchState): string[] {
  return sortedKeys(storages).filter((name) => storages[name]?.gone === true);
}

function take(storages: Storages, input: StorageWatchInput, nowUs: number, reasons: Reason[]): void {
  switch (input.kind) {
    case "tick":
      return;
    case "storages": {
      const wanted = new Set(input.names);
      for (const name of Object.keys(storages)) if (!wanted.has(name)) delete storages[name];
      for (const name of wanted) storages[name] ??= newStorage(nowUs);
      return;
    }
    case "seen": {
      const seen = storages[input.name];
      if (seen?.looking !== true) return;
      seen.looking = false;
      return judge(seen, input.name, input.look, nowUs, reasons);
    }
    default:
      assertNever(input);
  }
}

function newStorage(nowUs: number): SeenStorage {
  return { looking: false, failures: 0, gone: false, trouble: null, lookAtUs: nowUs };
}

function judge(seen: SeenStorage, name: string, look: StorageLook, nowUs: number, reasons: Reason[]): void {
  if (look.kind === "answers") {
    if (seen.gone) {
      const message = `Storage ${name} answers this host again.`;
      reasons.push({ code: "STORAGE_BACK", message, facts: { storage: name } });
    }
    Object.assign(seen, { failures: 0, gone: false, trouble: null, lookAtUs: nowUs + CALM_US });
    return;
  }
  seen.failures += 1;
  const beyond = seen.failures - GONE_AFTER;
  seen.lookAtUs = nowUs + (beyond < 0 ? AGAIN_US : backOffUs(BACK_OFF_FIRST_US, BACK_OFF_MOST_US, beyond));
  if (look.kind === "unknown") {
    const facts = { storage: name, remedy: look.error.hint };
    if (seen.trouble?.code !== look.error.code)
      reasons.push({ code: look.error.code, message: look.error.message, facts });
    seen.trouble = look.error;
    return;
  }
  const message = `Storage ${name} does not answer this host: ${look.message}.`;
  const hint = "Check the storage and the network to it.";
  const isGone = seen.gone || seen.failures >= GONE_AFTER;
  if (isGone && !seen.gone)
    reasons.push({ code: "STORAGE_GONE", message, facts: { storage: name, remedy: hint } });
  seen.gone = isGone;
  if (isGone) seen.trouble = { code: "STORAGE_GONE", message, hint };
}
