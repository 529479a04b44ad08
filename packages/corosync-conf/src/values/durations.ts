import { type CheckedValue, clipped, quoted, refused } from "./checked-value.ts";

/**
 * Every duration in the file is a whole number of milliseconds without a unit. corosync reads its own durations that
 * way, and a node of an earlier version would reject the whole file because of one unit.
 */
export interface DurationType {
  readonly kind: "duration";
  readonly minimum: number;
  readonly maximum: number;
  /** A value below this makes no sense in milliseconds, so its author probably meant seconds. */
  readonly secondsBelow: number;
}

const UNITS_MS: ReadonlyMap<string, number> = new Map([
  ["ms", 1],
  ["msec", 1],
  ["millisecond", 1],
  ["s", 1000],
  ["sec", 1000],
  ["second", 1000],
  ["m", 60_000],
  ["min", 60_000],
  ["minute", 60_000],
  ["h", 3_600_000],
  ["hr", 3_600_000],
  ["hour", 3_600_000],
  ["d", 86_400_000],
  ["day", 86_400_000],
]);
const SPAN = /^(?:\d{1,9}(?:\.\d{1,3})?\s*[a-z]{1,12}[\s,]*)+$/i;
const PART = /(\d+(?:\.\d+)?)\s*([a-z]+)/gi;

/** Converts text such as `10s`, `10 sec`, `1.5 h` or `1h30m` to milliseconds. Returns null for anything else. */
export function spanMs(text: string): number | null {
  if (!SPAN.test(text)) return null;
  let sumMs = 0;
  for (const [, count, word = ""] of text.toLowerCase().matchAll(PART)) {
    const unitMs = UNITS_MS.get(word) ?? UNITS_MS.get(word.replace(/s$/, ""));
    if (unitMs === undefined) return null;
    sumMs += Number(count) * unitMs;
  }
  return Math.round(sumMs);
}

export function checkDuration(type: DurationType, key: string, text: string): CheckedValue {
  const expected = `write ${durationExpectation(type)}`;
  if (!/^\d+$/.test(text)) {
    const meantMs = spanMs(text);
    const what = `"${key}" must be a whole number, not ${quoted(text)}`;
    return refused(what, meantMs !== null && isWithin(type, meantMs) ? `write ${meantMs}` : expected);
  }
  const value = Number(text);
  const canBeSeconds = value > 0 && isWithin(type, value * 1000);
  const asSeconds = `write ${value * 1000} if seconds were meant`;
  if (!isWithin(type, value)) {
    const what = `"${key}" is ${clipped(text)}, outside ${type.minimum} to ${type.maximum}`;
    return refused(what, canBeSeconds ? asSeconds : expected);
  }
  if (value >= type.secondsBelow || !canBeSeconds) return { ok: true, value };
  return { ok: true, value, warning: { what: `"${key}" is ${value} milliseconds`, remedy: asSeconds } };
}

export function durationExpectation({ minimum, maximum }: Omit<DurationType, "kind">): string {
  return `a whole number of milliseconds from ${minimum} to ${maximum}`;
}

function isWithin({ minimum, maximum }: DurationType, valueMs: number): boolean {
  return valueMs >= minimum && valueMs <= maximum;
}
