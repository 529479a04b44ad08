/**
 * Whether two JSON values are deeply equal, ignoring the order of keys. Identical references are not descended into.
 */
export function isSameJson(left: unknown, right: unknown): boolean {
  return left === right || (isObject(left) && isObject(right) && haveSameMembers(left, right));
}

function haveSameMembers(left: Record<string, unknown>, right: Record<string, unknown>): boolean {
  if (Array.isArray(left) || Array.isArray(right)) {
    if (!Array.isArray(left) || !Array.isArray(right) || left.length !== right.length) return false;
    return left.every((item, index) => isSameJson(item, right[index]));
  }
  let keys = 0;
  for (const key in left) {
    const value = right[key];
    if (!isSameJson(left[key], value) || (value === undefined && !(key in right))) return false;
    keys += 1;
  }
  return keys === Object.keys(right).length;
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}
