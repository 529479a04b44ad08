/** A host whose `ring0_addr` was changed while it was down has stored only its old address (ADR 14). */
import { type ClusterConfig, type NodeConfig, type NodeId, QuorateError } from "@quorate/contracts";

/**
 * Returns the address that the operator's file gives this node, if the host has that one and not the stored one. Nothing
 * else is taken from the file, which the cluster may never have committed.
 */
export function newAddressOf(
  self: NodeConfig,
  file: ClusterConfig | null,
  own: readonly string[],
): string | undefined {
  if (own.includes(self.addresses[0] ?? "")) return undefined;
  const address = file?.nodes.find(({ id }) => id === self.id)?.addresses[0];
  return address !== undefined && own.includes(address) ? address : undefined;
}

export function addressMissing(
  { id, addresses: [ring0] }: NodeConfig,
  own: readonly string[],
  configFile: string,
): QuorateError {
  return new QuorateError(
    "ADDRESS_MISSING",
    `Node ${id} has the address ${ring0} in the configuration that it has stored, but no interface of this host has it. ` +
      `This host has: ${own.join(", ")}.`,
    `Set the address (ip address add ${ring0}/… dev …), or correct --node-id. If you have given node ${id} a new address ` +
      `in the cluster's configuration, write the same ring0_addr into ${configFile} here, and start Quorate again.`,
  );
}

export function awaitsAddressText(node: NodeId, address: string): string {
  return `Node ${node} has the new address ${address}. It only listens until it has fetched a configuration with that address.`;
}
