import { setTimeout as sleep } from "node:timers/promises";
import { QuorateError } from "@quorate/contracts";
import type { PowerDevice } from "@quorate/host";

const POLL_MS = 1000;

export interface SwitchOffOptions {
  /** How long the device may take to report the host as off. */
  readonly limitMs: number;
  readonly signal: AbortSignal;
  /** Checked just before the power is cut, because the host may have returned or the master may have changed. */
  isWanted(): boolean;
}

/** Switches a host off unless it is off already. Resolves when its device reports it as off, or throws QuorateError. */
export async function switchOff(
  device: PowerDevice,
  { limitMs, signal, isWanted }: SwitchOffOptions,
): Promise<void> {
  if (await device.isOff(signal)) return;
  if (!isWanted())
    throw stillOn("It was not switched off: the host is back, or no VM waits for it any more.");
  await device.switchOff(signal);
  const endMs = performance.now() + limitMs;
  while (!(await device.isOff(signal))) {
    if (performance.now() >= endMs)
      throw stillOn(`The device accepted the command, but still reports the host as on ${limitMs} ms later.`);
    await sleep(Math.min(POLL_MS, limitMs), undefined, { signal });
  }
}

function stillOn(message: string): QuorateError {
  return new QuorateError(
    "POWER_STILL_ON",
    message,
    "Switch the host off by hand, then confirm that: quorate node confirm-off",
  );
}
