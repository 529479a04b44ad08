import { setTimeout as delay } from "node:timers/promises";
import type { Hypervisor } from "@quorate/host";

/** The interval between attempts while the hypervisor does not answer. */
const RETRY_MS = 2000;

/** Queries the host's memory and CPUs until the hypervisor answers. Until then the host has no capacity for VMs. */
export async function learnCapacity(
  hypervisor: Hypervisor,
  found: (capacity: { memoryMib: number; vcpus: number }) => void,
  logFailure: (error: unknown) => void,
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
      logFailure(error);
    }
    await delay(RETRY_MS, undefined, { signal }).catch(() => undefined);
  }
}
