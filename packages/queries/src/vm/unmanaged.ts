/** The hosts' unmanaged domains. */
import { type NodeId, NodeIdSchema, QuorateError } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { z } from "zod";

/** A host examines each domain's storage, and may have to wait for a file server. */
const DISCOVER_LIMIT_MS = 15_000;

export const UnmanagedVmsSchema = z.object({
  domains: z.array(
    z.object({
      node: NodeIdSchema,
      name: z.string(),
      state: z.string(),
      size: z.object({ memoryMib: z.int(), vcpus: z.int() }).nullable().describe("Null: see `problem`."),
      problem: z.string().nullable().describe("Why Quorate cannot manage it as it is."),
    }),
  ),
  unknown: z
    .array(z.object({ node: NodeIdSchema, why: z.string() }))
    .describe("The hosts that have not listed their domains."),
});
export type UnmanagedVms = z.infer<typeof UnmanagedVmsSchema>;

export function discoverDomains(bus: Bus, node: NodeId) {
  return bus.request("failover-actuator", "machine-discover", node, {}, DISCOVER_LIMIT_MS);
}

export async function fetchUnmanagedVms(bus: Bus, nodes: readonly NodeId[]): Promise<UnmanagedVms> {
  const hosts = await Promise.all(nodes.map((node) => fetchFrom(bus, node)));
  return {
    domains: hosts.flatMap(({ domains }) => domains),
    unknown: hosts.flatMap(({ unknown }) => unknown),
  };
}

async function fetchFrom(bus: Bus, node: NodeId): Promise<UnmanagedVms> {
  try {
    const found = await discoverDomains(bus, node);
    // The XML is left out, because it may hold passwords and viewers read this list.
    const domains = found.domains.map(({ name, state, meaning, problem }) => {
      const size = meaning === null ? null : { memoryMib: meaning.memoryMib, vcpus: meaning.vcpus };
      return { node, name, state, size, problem };
    });
    return { domains, unknown: [] };
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return { domains: [], unknown: [{ node, why: error.message }] };
  }
}
