/** The console logins that were ended by a logout. Every host stores them, and hosts merge their lists (ADR 100). */
import { z } from "zod";

export const LOGIN_LIFETIME_MS = 12 * 3_600_000;
export const LOGOUTS_PER_TOKEN = 32;
/** A logout is kept this long after its login would have expired, in case a host's clock is wrong. */
const KEPT_MS = 7 * 86_400_000;

/** A login is identified by two of its signed fields, not by its signature, which can be altered and stay valid. */
export interface LoginId {
  /** The token's fingerprint, or null for a login by link. */
  readonly token: string | null;
  readonly untilMs: number;
}

/** The `untilMs` of the ended logins, newest first, by token. */
export const LogoutsSchema = z.record(z.string(), z.array(z.number()));
export type Logouts = z.infer<typeof LogoutsSchema>;

const keyOf = ({ token }: LoginId) => token ?? "link";

export function logoutOf(login: LoginId): Logouts {
  return { [keyOf(login)]: [login.untilMs] };
}

/** The result depends neither on the order of the lists nor on repeats. */
export function mergeLogouts(lists: readonly Logouts[], nowMs: number): Logouts {
  const keys = [...new Set(lists.flatMap((list) => Object.keys(list)))].sort();
  const merged = keys.map((key): [string, number[]] => [
    key,
    [...new Set(lists.flatMap((list) => list[key] ?? []))]
      .sort((left, right) => right - left)
      .slice(0, LOGOUTS_PER_TOKEN),
  ]);
  return Object.fromEntries(merged.filter(([, [newest = 0]]) => newest > nowMs - KEPT_MS));
}

/** A full list may have dropped older logouts, so it ends all logins of that token that are older than its last. */
export function isLoggedOut(logouts: Logouts, login: LoginId): boolean {
  const ended = logouts[keyOf(login)] ?? [];
  return ended.includes(login.untilMs) || login.untilMs < (ended[LOGOUTS_PER_TOKEN - 1] ?? 0);
}
