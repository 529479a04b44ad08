import { QuorateError } from "@quorate/contracts";
import { spanMs } from "@quorate/corosync-conf";

const SHORTEST_MS = 1000;
const LONGEST_MS = 7 * 86_400_000;

/** The unit to suggest for a bare number. A UPS reports its remaining time in seconds, and minutes would outlast its battery. */
const LIKELY_UNITS = { "--for": "m", "--within": "s" };

/** Parses a duration such as `30m`, `90 s` or `1h30m`, as used to disarm or drain. Throws QuorateError USAGE. */
export function parseDuration(text: string, flag: keyof typeof LIKELY_UNITS = "--for"): number {
  const ms = spanMs(text.trim());
  if (ms !== null && ms >= SHORTEST_MS && ms <= LONGEST_MS) return ms;
  const example = /^\s*\d{1,4}\s*$/.test(text) ? `${text.trim()}${LIKELY_UNITS[flag]}` : "30m";
  throw new QuorateError(
    "USAGE",
    `${text} is not a time from 1 s to 7 d.`,
    `Write numbers with s, m, h or d: ${flag} ${example}`,
  );
}

/**
 * Parses a point in time: `2026-11-22T10:15:03`, `2026-11-22 10:15`, `10:15`, `10:15:03.4`, `5m ago` or `90s`. A time
 * of day means today, or yesterday if it is still in the future. The default time zone is the host's.
 * Returns null if the text does not resemble a time. Throws QuorateError USAGE if it resembles one but is invalid.
 */
export function parseMoment(text: string, nowMs: number): number | null {
  const agoMs = spanMs(text.trim().replace(/\s*ago$/i, ""));
  if (agoMs !== null) return nowMs - agoMs;
  const clock = /^(\d{1,2}):(\d{2})(?::(\d{2})(\.\d{1,3})?)?$/.exec(text.trim());
  if (clock !== null) return todayOrYesterday(text, clock, nowMs);
  if (!/^\d{4}-\d{2}-\d{2}/.test(text)) return null;
  const at = Date.parse(/^\d{4}-\d{2}-\d{2}$/.test(text) ? `${text}T00:00` : text.replace(" ", "T"));
  if (Number.isNaN(at)) throw notATime(text);
  return at;
}

function todayOrYesterday(text: string, clock: RegExpExecArray, nowMs: number): number {
  const [hours, minutes, seconds] = [clock[1], clock[2], clock[3] ?? "0"].map(Number);
  if ((hours ?? 24) > 23 || (minutes ?? 60) > 59 || (seconds ?? 60) > 59) throw notATime(text);
  const at = new Date(nowMs);
  at.setHours(hours ?? 0, minutes ?? 0, seconds ?? 0, Math.round(Number(`0${clock[4] ?? ""}`) * 1000));
  if (at.getTime() > nowMs) at.setDate(at.getDate() - 1);
  return at.getTime();
}

function notATime(text: string): QuorateError {
  return new QuorateError(
    "USAGE",
    `${text} is not a time.`,
    "A time is 10:15, 10:15:03, 2026-11-22T10:15:03Z or `5m ago`; without a time zone it is this host's.",
  );
}
