import { editDistance } from "@quorate/corosync-conf";

/** Returns up to three known names that resemble `asked`, the closest first. */
export function closestNames(asked: string, known: readonly string[]): string[] {
  const ranked = known.map((name) => ({ name, distance: editDistance(asked, name) }));
  return ranked
    .filter(
      ({ name, distance }) => distance <= Math.max(2, Math.floor(name.length / 3)) || name.includes(asked),
    )
    .toSorted((left, right) => left.distance - right.distance || (left.name < right.name ? -1 : 1))
    .slice(0, 3)
    .map(({ name }) => name);
}
