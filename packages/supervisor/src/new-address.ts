/** A host whose `ring0_addr` was changed while it was down has stored only its old address (ADR 14). */
import { once } from "node:events";
import { connect } from "node:net";
import { type ClusterConfig, type NodeConfig, type NodeId, QuorateError } from "@quorate/contracts";

const CONNECT_LIMIT_MS = 1000;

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

/** A copy of a running host would answer the original's requests on the bus. Throws QuorateError ADDRESS_MISSING. */
export async function refuseCopy(
  { id, addresses: [stored = ""] }: NodeConfig,
  routePort: number,
): Promise<void> {
  const socket = connect(routePort, stored);
  const answers = await once(socket, "connect", { signal: AbortSignal.timeout(CONNECT_LIMIT_MS) }).then(
    () => true,
    () => false,
  );
  socket.destroy();
  if (!answers) return;
  throw new QuorateError(
    "ADDRESS_MISSING",
    `This host has a new address for node ${id}, but another host still answers at its stored address ${stored}, on TCP port ${routePort}.`,
    "If this host is a copy of that one, purge Quorate here, and add it as a new node: quorate node add HOST. Otherwise stop Quorate there until this host has rejoined.",
  );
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
