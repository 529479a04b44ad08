/** Asks a guest to shut down, and waits for its end. */
import { setTimeout as delay } from "node:timers/promises";

/** A guest that is still booting ignores the power button, so the request is repeated. */
const ASK_AGAIN_MS = 5000;
/** With a guest agent, libvirt answers only when the guest is off, or after 60 s. */
export const SHUTDOWN_REQUEST_TIMEOUT_MS = 70_000;

export interface Guest {
  /** Resolves with false if the VM has no process. */
  ask(): Promise<boolean>;
  /** Throws if libvirt does not answer. */
  isGone(): Promise<boolean>;
  onChange(listener: () => void): () => void;
}

/**
 * Resolves with false if the guest still runs after `graceMs`, which counts from the first request. Throws if that
 * request is refused, or if libvirt does not answer, because the guest may then not have been asked.
 */
export async function shutsDownWithin(guest: Guest, graceMs: number): Promise<boolean> {
  const { promise, resolve, reject } = Promise.withResolvers<boolean>();
  const over = new AbortController();
  // libvirt lists no domain while a large QEMU exits, so only the last look may fail the shutdown.
  const check = () =>
    void guest.isGone().then(
      (isGone) => isGone && resolve(true),
      () => {},
    );
  const ask = async () => {
    if (!(await guest.ask())) return resolve(true);
    check();
    // Requests that overlapped would each occupy one of libvirtd's few threads.
    while (await delay(ASK_AGAIN_MS, true, { signal: over.signal }).catch(() => false))
      await guest.ask().catch(() => false);
  };
  const timer = setTimeout(() => void guest.isGone().then(resolve, reject), graceMs);
  const unlisten = guest.onChange(check);
  ask().catch(reject);
  return await promise.finally(() => {
    clearTimeout(timer);
    unlisten();
    over.abort();
  });
}
