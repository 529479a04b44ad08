import type { Timing } from "@quorate/core-step";
import type { AddressFacts, FailoverContext } from "./state.ts";

/**
 * Returns when announcement number `next` is due, counted from the start of the series. A quick burst comes first;
 * after it, announcements repeat for as long as this node holds the address.
 */
export function announceAfterUs({ announceAtUs, announceAgainUs }: Timing, next: number): number {
  const [lastUs = 0] = announceAtUs.slice(-1);
  return announceAtUs[next] ?? lastUs + (next - announceAtUs.length + 1) * announceAgainUs;
}

/** Whether the initial burst of announcements is over and the periodic ones have begun. */
export function isRepeating({ timing }: FailoverContext, facts: AddressFacts | undefined): boolean {
  return (facts?.announce?.next ?? 0) > timing.announceAtUs.length;
}

/** Makes the next periodic announcement due now. It has no effect during the initial burst. */
export function announceNow({ timing, nowUs }: FailoverContext, facts: AddressFacts): void {
  const { announce } = facts;
  if (announce === null || announce.next < timing.announceAtUs.length) return;
  announce.fromUs = Math.min(announce.fromUs, nowUs - announceAfterUs(timing, announce.next));
}
