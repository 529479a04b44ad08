/** Derives once for each object, for as long as that lives. Neither the object nor the answer may be changed afterwards. */
export function memoized<Key extends object, Value extends {}>(
  derive: (key: Key) => Value,
): (key: Key) => Value {
  const known = new WeakMap<Key, Value>();
  // Mostly the same one is asked for many times in a row, and to compare costs less than to look it up.
  let lastKey: Key | undefined;
  let lastValue: Value | undefined;
  return (key) => {
    if (key === lastKey && lastValue !== undefined) return lastValue;
    let value = known.get(key);
    if (value === undefined) {
      value = derive(key);
      known.set(key, value);
    }
    lastKey = key;
    lastValue = value;
    return value;
  };
}
