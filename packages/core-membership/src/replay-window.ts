/**
 * The datagram counters that were accepted from one sender, incarnation and ring. A counter below the window cannot be
 * distinguished from a replay and is refused, so reordering by `WINDOW_SIZE` datagrams or more counts as loss.
 */
export interface ReplayWindow {
  /** The highest counter accepted, or 0 if none was. Counters start at 1. */
  readonly highest: number;
  /** The lowest counter accepted. Datagrams from before it do not count as lost. */
  readonly first: number;
  /** Bit n is set if `highest - n` was accepted. */
  readonly bits: bigint;
}

export const WINDOW_SIZE = 128;
const WINDOW_MASK = (1n << BigInt(WINDOW_SIZE)) - 1n;

export const EMPTY_WINDOW: ReplayWindow = { highest: 0, first: 0, bits: 0n };

/** Whether the counter has never been accepted and is not below the window. */
export function isFresh(window: ReplayWindow, counter: number): boolean {
  if (!Number.isSafeInteger(counter) || counter < 1) return false;
  if (counter > window.highest) return true;
  const back = window.highest - counter;
  return back < WINDOW_SIZE && ((window.bits >> BigInt(back)) & 1n) === 0n;
}

/** The window after accepting a fresh counter. */
export function accept(window: ReplayWindow, counter: number): ReplayWindow {
  const first = window.first === 0 ? counter : Math.min(window.first, counter);
  if (counter <= window.highest) {
    return { highest: window.highest, first, bits: window.bits | (1n << BigInt(window.highest - counter)) };
  }
  const shift = counter - window.highest;
  const shifted = shift >= WINDOW_SIZE ? 0n : (window.bits << BigInt(shift)) & WINDOW_MASK;
  return { highest: counter, first, bits: shifted | 1n };
}

/** Share of the last (at most) 100 datagrams sent that did not arrive, in percent with one decimal. */
export function lossPercent(window: ReplayWindow): number {
  if (window.highest === 0) return 0;
  const span = Math.min(100, window.highest - window.first + 1);
  const arrived = countBits(BigInt.asUintN(span, window.bits));
  return Math.round(((span - arrived) * 1000) / span) / 10;
}

/** Counts the set bits 32 at a time ("Hacker's Delight", 5-1), because going bit by bit allocates a bigint for each. */
function countBits(bits: bigint): number {
  let count = 0;
  for (let rest = bits; rest > 0n; rest >>= 32n) {
    let chunk = Number(BigInt.asUintN(32, rest));
    chunk -= (chunk >>> 1) & 0x55555555;
    chunk = (chunk & 0x33333333) + ((chunk >>> 2) & 0x33333333);
    count += Math.imul((chunk + (chunk >>> 4)) & 0x0f0f0f0f, 0x01010101) >>> 24;
  }
  return count;
}
