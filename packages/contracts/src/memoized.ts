/** Derives once for each object, for as long as that lives. Neither the object nor the answer may be changed afterwards. */
export function memoized<Key extends object, Value extends {}>(
  derive: (key: Key) => Value,
): (key: Key) => Value {
  const known = new WeakMap<Key, Value>();
  return (key) => {
    let value = known.get(key);
    if (value === undefined) {
      value = derive(key);
      known.set(key, value);
    }
    return value;
  };
}
