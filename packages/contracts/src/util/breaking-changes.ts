/** Checks that JSON output is backward compatible with that of an older release. Only tests use it. */

export type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json };

/**
 * Lists, by path, the parts of `old` that `now` lacks. Every key and element must still be there with the same value,
 * or with the same type if the key is in `varying`. Additions are ignored.
 */
export function breakingChanges(
  old: Json,
  now: Json | undefined,
  varying: ReadonlySet<string> = new Set(),
  at = "",
): string[] {
  if (now === undefined) return [`${at} is gone`];
  if (isList(old)) {
    if (!isList(now)) return [`${at} is no list any more`];
    return old.flatMap((element, index) => {
      // Lists may grow and change their order, so each element is compared with its best match.
      const candidates = now.map((candidate) =>
        breakingChanges(element, candidate, varying, `${at}[${index}]`),
      );
      return candidates.sort((one, other) => one.length - other.length)[0] ?? [`${at}[${index}] is gone`];
    });
  }
  if (typeof old === "object" && old !== null) {
    if (typeof now !== "object" || now === null || isList(now)) return [`${at} is no object any more`];
    return Object.entries(old).flatMap(([key, value]) => {
      const path = at === "" ? key : `${at}.${key}`;
      return varying.has(key)
        ? typeChanges(value, now[key], path)
        : breakingChanges(value, now[key], varying, path);
    });
  }
  return old === now ? [] : [`${at} was ${JSON.stringify(old)} and is ${JSON.stringify(now)}`];
}

/** Compares types only. An old value of null has no known type, so its key only has to exist. */
function typeChanges(old: Json, now: Json | undefined, at: string): string[] {
  if (now === undefined) return [`${at} is gone`];
  if (old === null || typeOf(old) === typeOf(now)) return [];
  return [`${at} was a ${typeOf(old)} and is a ${typeOf(now)}`];
}

function typeOf(value: Json): string {
  if (value === null) return "null";
  return isList(value) ? "list" : typeof value;
}

function isList(value: Json): value is readonly Json[] {
  return Array.isArray(value);
}
