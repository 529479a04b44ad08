/** Caches `derive` for each key object, for that object's lifetime. Callers must not modify the key or the result. */
export function memoized<Key extends object, Value extends {}>(
  derive: (key: Key) => Value,
): (key: Key) => Value {
  const cache = new WeakMap<Key, Value>();
  // The same key usually comes many times in a row, and a comparison is cheaper than a WeakMap lookup.
  let lastKey: Key | undefined;
  let lastValue: Value | undefined;
  return (key) => {
    if (key === lastKey && lastValue !== undefined) return lastValue;
    let value = cache.get(key);
    if (value === undefined) {
      value = derive(key);
      cache.set(key, value);
    }
    lastKey = key;
    lastValue = value;
    return value;
  };
}
