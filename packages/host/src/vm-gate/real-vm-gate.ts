import type { RealGateOptions } from "../gate/real-gate.ts";
import type { HostContext } from "../tools/host-context.ts";
import { LeaseVmGate } from "./lease-vm-gate.ts";
import type { VmGate, VmOpening } from "./vm-gate.ts";
import { RealVmSockets } from "./vm-sockets.ts";
import { NftVmFilter } from "./nft-vm-filter.ts";

export interface RealVmGateOptions extends RealGateOptions<VmOpening> {
  /** Overrides the directory in which libvirt stores the pid files of its VMs. */
  readonly processesDirectory?: string;
}

/** Creates the VM gate on the real kernel's nftables. It needs root, nft and ss. */
export function createRealVmGate(context: HostContext, options: RealVmGateOptions = {}): VmGate {
  const filter = new NftVmFilter(context, options.answerTimeoutMs ?? 200, options.onRenewed);
  return new LeaseVmGate(context, filter, new RealVmSockets(context, options.processesDirectory), options);
}
