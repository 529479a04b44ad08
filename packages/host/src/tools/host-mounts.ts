import type { HostContext } from "./host-context.ts";

export function isInContainer(): boolean {
  return process.env["QUORATE_IN_CONTAINER"] !== undefined;
}

/** Returns a context whose tools run in the host's mount namespace. A container thereby uses the host's own tools, /dev, /proc and /run. */
export function inHostMounts(context: HostContext): HostContext {
  const enter = isInContainer() ? ["nsenter", "--mount=/host/proc/1/ns/mnt"] : [];
  return { nowUs: () => context.nowUs(), commandPrefix: [...(context.commandPrefix ?? []), ...enter] };
}
