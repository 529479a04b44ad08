import { QuorateError } from "@quorate/contracts";
import type { ReferenceKey } from "../reference/types.ts";
import { spanMs } from "./durations.ts";
import { checkValue } from "./value-types.ts";

/**
 * Converts a value from the command line to the text of its key. Unlike the file, a command takes durations with a
 * unit and words in upper case. `label` names the value in messages. Throws QuorateError USAGE.
 */
export function valueForFile({ type }: Pick<ReferenceKey, "type">, label: string, typed: string): string {
  const refusal = (what: string, remedy: string) =>
    new QuorateError("USAGE", `${what}. Nothing was changed.`, asSentence(remedy));
  let text = typed.trim();
  if (text === "") throw refusal(`${label} has no value`, "give one, or default");
  if (type.kind === "word") text = text.toLowerCase();
  if (type.kind === "duration") {
    const isBare = /^\d+$/.test(text);
    const ms = isBare ? Number(text) : spanMs(text);
    // A small bare number usually means seconds.
    if (ms !== null && isBare && ms > 0 && ms < type.secondsBelow)
      throw refusal(`${label} is ${ms} without a unit`, `give one, as in ${ms}s`);
    if (ms === null || ms < type.minimum || ms > type.maximum) {
      const range = `from ${durationText(type.minimum)} to ${durationText(type.maximum)}`;
      throw refusal(`${label} cannot be "${text}"`, `give a time ${range}, such as 30s or 2m, or default`);
    }
    text = String(ms);
  }
  const checked = checkValue(type, label, text);
  if (!checked.ok) throw refusal(checked.what, checked.remedy);
  if (typeof checked.value === "boolean") return checked.value ? "yes" : "no";
  return String(checked.value);
}

/** In the largest unit that leaves a whole number. */
export function durationText(ms: number): string {
  if (ms > 0 && ms % 3_600_000 === 0) return `${ms / 3_600_000} h`;
  return ms > 0 && ms % 60_000 === 0 ? `${ms / 60_000} min` : `${ms / 1000} s`;
}

/** Makes a hint of a diagnostic's remedy. */
export function asSentence(remedy: string): string {
  return `${remedy.charAt(0).toUpperCase()}${remedy.slice(1)}${remedy.endsWith("?") ? "" : "."}`;
}
