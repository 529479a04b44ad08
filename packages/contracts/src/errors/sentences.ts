/**
 * Sentences that errors share. They become false if the caller has changed something itself, or does not repeat the
 * step. Such a caller removes or replaces them, so an error must use these constants and not its own wording.
 */

export const NOTHING_CHANGED = "Nothing was changed.";

/** What Quorate does by itself after a step on a host has failed. */
export const RETRY_HINTS = {
  sameHost: "It is tried again automatically.",
  otherHost: "Another host is tried automatically.",
  stateCheck: "Its state is checked again automatically.",
} as const;
