import { deepEqual, equal, rejects, throws } from "node:assert/strict";
import type { Watchdog } from "../src/watchdog/watchdog.ts";

/** The device's state, read without the driver. */
export interface DeviceState {
  armed: boolean;
  timeoutMs: number;
}

/**
 * Checks the contract of every watchdog, and throws on a violation. It leaves the device disarmed. It uses no test
 * runner, because the real watchdog is tested in a VM, which it resets.
 */
export async function proveWatchdog(make: () => Watchdog, see: () => DeviceState): Promise<void> {
  const first = make();
  equal(see().armed, false);
  throws(() => first.feed(), { code: "WATCHDOG_MISSING" });
  equal(first.problem(), null);
  equal(await first.adopt(), null);
  equal(see().armed, false);
  first.disarm();

  equal(await first.arm(5000), 5000);
  deepEqual(see(), { armed: true, timeoutMs: 5000 });
  first.feed();
  equal(await first.arm(5000), 5000);
  await rejects(make().arm(5000), { code: "WATCHDOG_UNUSABLE" });
  first.disarm();
  equal(see().armed, false);

  // After a process exit the watchdog stays armed, and the next process takes it over unchanged.
  await first.arm(6000);
  first.close();
  deepEqual(see(), { armed: true, timeoutMs: 6000 });
  const second = make();
  await rejects(second.arm(5000), { code: "WATCHDOG_UNUSABLE" });
  deepEqual(see(), { armed: true, timeoutMs: 6000 });
  equal(await second.adopt(), 6000);
  deepEqual(see(), { armed: true, timeoutMs: 6000 });
  await rejects(make().adopt(), { code: "WATCHDOG_UNUSABLE" });
  second.close();
  equal(await second.arm(8000), 6000);
  second.feed();
  second.disarm();
  equal(see().armed, false);
  equal(await second.arm(4000), 4000);
  second.disarm();
  equal(see().armed, false);
}
