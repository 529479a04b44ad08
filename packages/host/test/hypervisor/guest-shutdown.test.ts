import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { type Guest, shutsDownWithin } from "../../src/hypervisor/guest-shutdown.ts";

const GRACE_MS = 300_000;

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A guest with an agent, for which libvirt does not answer the request until the guest is off. */
function slowGuest(isGone: Guest["isGone"]) {
  const listeners = new Set<() => void>();
  const guest: Guest = {
    ask: () => new Promise(() => {}),
    isGone,
    onChange(listener) {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
  };
  const outcome = shutsDownWithin(guest, GRACE_MS).catch(() => "failed");
  return { outcome, listeners };
}

it("waits for a guest that takes three minutes", async () => {
  let isOff = false;
  const { outcome, listeners } = slowGuest(() => Promise.resolve(isOff));
  await vi.advanceTimersByTimeAsync(180_000);
  isOff = true;
  for (const listener of listeners) listener();
  expect([await outcome, listeners.size]).toEqual([true, 0]);
});

it("goes on if libvirt does not answer for a while", async () => {
  let isBusy = true;
  const { outcome, listeners } = slowGuest(() =>
    isBusy ? Promise.reject(new Error()) : Promise.resolve(true),
  );
  for (const listener of listeners) listener();
  isBusy = false;
  await vi.advanceTimersByTimeAsync(GRACE_MS);
  expect(await outcome).toBe(true);
});

it.each([
  ["gives up a guest that hangs", false, () => Promise.resolve(false)],
  [
    "fails if libvirt hangs, since the guest may not have been asked",
    "failed",
    () => Promise.reject(new Error()),
  ],
])("%s", async (_, expected, isGone) => {
  const { outcome } = slowGuest(isGone);
  await vi.advanceTimersByTimeAsync(GRACE_MS);
  expect(await outcome).toBe(expected);
});
