/** A VM's UUID, or a disk that it writes to. Two parts that share a key are the same. */
interface Part {
  readonly name: string;
  readonly keys: readonly string[];
}

/** Names the parts that a VM loses by a new definition. */
export function lostParts(before: readonly Part[], after: readonly Part[]): string[] {
  const remaining = new Set(after.flatMap(({ keys }) => keys));
  return before.flatMap(({ name, keys }) => (keys.some((key) => remaining.has(key)) ? [] : name));
}
