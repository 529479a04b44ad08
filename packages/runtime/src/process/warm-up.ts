import type { Lifecycle } from "./lifecycle.ts";

const WARM_UP_AFTER_MS = 1_500;
const SLICE_EVERY_MS = 5;

/** Runs a warm-up in small slices. It starts after a delay, because a restarted service must renew its lease first. */
export function warmUpWhenSettled(lifecycle: Lifecycle, warmUp: Iterator<void, unknown>): void {
  const slice = () => {
    if (warmUp.next().done !== true) timer = setTimeout(slice, SLICE_EVERY_MS);
  };
  let timer = setTimeout(slice, WARM_UP_AFTER_MS);
  lifecycle.onStop("warm-up", () => clearTimeout(timer));
}
