import { expect } from "vitest";
import { doubleStarts } from "../../src/guest/double-starts.ts";
import type { GuestObservation, GuestWatch, StorageObservation } from "../../src/index.ts";

/** Asserts that the guests were watched throughout, that none ran twice, and that no acknowledged write was lost. */
export function expectNoHarm(
  guests: GuestWatch,
  answers: GuestObservation,
  traffic?: StorageObservation,
): void {
  const disks = guests.verify();
  expect(guests.failure).toBeNull();
  expect(doubleStarts(answers.report(), disks, traffic?.report() ?? [])).toEqual([]);
  expect(disks.flatMap(({ lost }) => lost)).toEqual([]);
}
