/**
 * Encodes the cores' states and inputs as JSON, extended with Map, Set, bigint, undefined, and the numbers
 * that JSON lacks. A tag is an object whose only key is `$map`, `$set`, `$bigint`, `$number` or `$undefined`. An
 * ordinary object with a key that starts with `$` is written as `$object`. The encoding is deterministic, which replay
 * relies on to compare results. Undefined members are kept, because an input resets a field with one. Throws TypeError
 * for anything that is not plain data.
 */
export function encodeTagged(value: unknown): string {
  return JSON.stringify(tagged(value));
}

const UNDEFINED = { $undefined: true };

/** Copies only the containers that need a tag inside. A replacer for JSON.stringify would take three times as long. */
function tagged(value: unknown): unknown {
  switch (typeof value) {
    case "undefined":
      return UNDEFINED;
    case "bigint":
      return { $bigint: value.toString() };
    case "number":
      if (Number.isFinite(value) && !Object.is(value, -0)) return value;
      return { $number: Object.is(value, -0) ? "-0" : String(value) };
    case "function":
    case "symbol":
      throw new TypeError(`a ${typeof value} cannot be recorded`);
    case "object":
      if (value === null) return null;
      return Array.isArray(value) ? taggedList(value) : taggedObject(value);
    default:
      return value;
  }
}

function taggedList(items: readonly unknown[]): readonly unknown[] {
  let copy: unknown[] | undefined;
  for (let index = 0; index < items.length; index++) {
    const item = items[index];
    const written = tagged(item);
    if (written === item) continue;
    copy ??= [...items];
    copy[index] = written;
  }
  return copy ?? items;
}

function taggedObject(value: object): unknown {
  if (value instanceof Map) return { $map: taggedList([...value]) };
  if (value instanceof Set) return { $set: taggedList([...value]) };
  if (ArrayBuffer.isView(value)) throw new TypeError("bytes cannot be recorded");
  let copy: Record<string, unknown> | undefined;
  for (const key in value) {
    if (key[0] === "$") return { $object: taggedList(Object.entries(value)) };
    const member = (value as Record<string, unknown>)[key];
    const written = tagged(member);
    if (written === member) continue;
    copy ??= { ...value };
    copy[key] = written;
  }
  return copy ?? value;
}

/** Reverses `encodeTagged`. Throws SyntaxError for invalid JSON, and TypeError for an unknown tag. */
export function decodeTagged(text: string): unknown {
  return untag(JSON.parse(text));
}

function untag(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(untag);
  const entries = Object.entries(value);
  const [first] = entries;
  if (first?.[0].startsWith("$") === true) return untagOne(first[0], first[1]);
  return Object.fromEntries(entries.map(([key, member]) => [key, untag(member)]));
}

function untagOne(name: string, content: unknown): unknown {
  switch (name) {
    case "$map":
      return new Map(pairs(content));
    case "$set":
      return new Set(list(content));
    case "$object":
      return Object.fromEntries(pairs(content));
    case "$bigint":
      return BigInt(String(content));
    case "$number":
      return Number(content);
    case "$undefined":
      return undefined;
    default:
      throw new TypeError(`the tag ${name} is not known`);
  }
}

function list(content: unknown): unknown[] {
  if (!Array.isArray(content)) throw new TypeError("a tag without its list");
  return content.map(untag);
}

function pairs(content: unknown): Array<[string, unknown]> {
  return list(content).map((pair) => {
    if (!Array.isArray(pair) || pair.length !== 2) throw new TypeError("a tag without its pairs");
    return [pair[0] as string, pair[1]];
  });
}
