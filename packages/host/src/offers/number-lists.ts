/** libvirt's own limit for a set of CPUs. */
const MAX_NUMBER = 16_384;

/** Parses a list of CPUs or NUMA nodes such as `0-3,^2,8`. */
export function numbersOf(list: string): Set<number> {
  const numbers = new Set<number>();
  for (const [, excluded, first, last] of list.matchAll(/(\^?)(\d+)(?:\s*-\s*(\d+))?/g)) {
    const end = Math.min(Number(last ?? first), MAX_NUMBER);
    for (let each = Math.min(Number(first), MAX_NUMBER); each <= end; each += 1) {
      if (excluded === "") numbers.add(each);
      else numbers.delete(each);
    }
  }
  return numbers;
}
