import type { RealGateOptions } from "../gate/real-gate.ts";
import type { HostContext } from "../tools/host-context.ts";
import { LeaseVmGate } from "./lease-machine-gate.ts";
import type { VmGate } from "./machine-gate.ts";
import { RealVmSockets } from "./machine-sockets.ts";
import { NftVmFilter } from "./nft-machine-filter.ts";

export interface RealVmGateOptions extends RealGateOptions {
  /** Where libvirt keeps the numbers of its machines' processes, if not at its own place. */
  readonly processesDirectory?: string;
}

/** The machines' gate on this kernel's nftables. Needs root, nft and ss. */
export function createRealVmGate(context: HostContext, options: RealVmGateOptions = {}): VmGate {
  const filter = new NftVmFilter(context, options.answerTimeoutMs ?? 200);
  return new LeaseVmGate(context, filter, new RealVmSockets(context, options.processesDirectory), options);
}
