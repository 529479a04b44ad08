import { QuorateError } from "@quorate/contracts";
import type { HostContext } from "../tools/host-context.ts";
import type { HostResources } from "./host-resources.ts";
import { virsh, type VirshOptions } from "./virsh.ts";

export function createRealResources(context: HostContext, options: VirshOptions): HostResources {
  /** Null if libvirt answers that it has no such object, or no driver for that kind. */
  const ask = (...command: string[]) =>
    virsh(context, options, command).catch((error: unknown) => {
      const isAnswer =
        error instanceof QuorateError && !["HYPERVISOR_DOWN", "TOOL_MISSING"].includes(error.code);
      if (!isAnswer) throw error;
      return null;
    });
  /** virsh also says "failed to get network" when libvirtd has just died, so its absence needs a second answer. */
  const find = async (...command: string[]) => (await ask(...command)) ?? (await ask(...command));
  return {
    network: (name) => find("net-dumpxml", "--network", name),
    pool: (name) => find("pool-dumpxml", "--pool", name),
    volumePath: async (pool, volume) =>
      (await find("vol-path", "--pool", pool, "--vol", volume))?.trim() ?? null,
  };
}
