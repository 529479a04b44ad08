import { createHash } from "node:crypto";
import { SEED } from "./series.ts";

/** Returns a generator of fractions in [0, 1) that depends only on the seed (mulberry32). */
export function seededRandom(seed: number): () => number {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4_294_967_296;
  };
}

/** Returns bytes that cannot be compressed or guessed from another name's, and that are the same in every run. */
export function seededBytes(length: number, name: string): Buffer {
  return createHash("shake256", { outputLength: length }).update(`${SEED} ${name}`).digest();
}
