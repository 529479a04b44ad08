import { seriesLength } from "@quorate/testing";

/** The seeds from 1 on. */
export function seedsFor(lengths: { short: number; long: number }): number[] {
  return Array.from({ length: seriesLength(lengths) }, (_, index) => index + 1);
}

/** Every `step`th case in the short form of the simulations, and all of them in the long form. */
export function sampleOf<Case>(cases: readonly Case[], step: number): Case[] {
  return cases.filter((_, index) => index % seriesLength({ short: step, long: 1 }) === 0);
}
