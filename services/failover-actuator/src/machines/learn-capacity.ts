import { setTimeout as delay } from "node:timers/promises";
import type { Hypervisor } from "@quorate/host";

/** How often a hypervisor that does not say what the host has is asked again. */
const RETRY_MS = 2000;

/** Asks what this host has for machines until the hypervisor says it. So long it has room for none. */
export async function learnCapacity(
  hypervisor: Hypervisor,
  found: (capacity: { memoryMib: number; vcpus: number }) => void,
  complain: (error: unknown) => void,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      if (!(await hypervisor.isAbsent())) {
        found(await hypervisor.capacity());
        void hypervisor.warmUp().catch(() => undefined);
        return;
      }
    } catch (error) {
      if (signal.aborted) return;
      complain(error);
    }
    await delay(RETRY_MS, undefined, { signal }).catch(() => undefined);
  }
}
