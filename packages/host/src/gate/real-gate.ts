import type { HostContext } from "../tools/host-context.ts";
import type { Gate } from "./gate.ts";
import { LeaseGate, type LeaseGateOptions } from "./lease-gate.ts";
import type { OnRenewed } from "./nft-extension.ts";
import { NftFilter } from "./nft-filter.ts";

export interface RealGateOptions<Opening = string> extends LeaseGateOptions {
  /** How long nft may take for one transaction before it is killed and restarted. The default is 200 ms. */
  readonly answerTimeoutMs?: number;
  readonly onRenewed?: OnRenewed<Opening>;
}

/**
 * Creates the gate on the real kernel's nftables. It needs root and nft. To block raw frames too, such as a process's
 * gratuitous ARP, it needs Linux 5.16.
 */
export function createRealGate(context: HostContext, options: RealGateOptions = {}): Gate {
  return new LeaseGate(
    context,
    new NftFilter(context, options.answerTimeoutMs ?? 200, options.onRenewed),
    options,
  );
}
