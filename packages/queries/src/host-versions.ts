import { type NodeId, NodeIdSchema } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { z } from "zod";

const ASK_LIMIT_MS = 1000;

export const HostVersionSchema = z.object({
  node: NodeIdSchema,
  version: z.string().nullable().describe("Of Quorate, as it runs there; null: it does not say."),
});
export type HostVersion = z.infer<typeof HostVersionSchema>;

/** Asks each node for its Quorate version. The versions differ during an upgrade. */
export async function hostVersions(bus: Bus, nodes: readonly NodeId[]): Promise<HostVersion[]> {
  return Promise.all(
    nodes.map(async (node) => {
      const reply = await bus.request("membership", "status", node, {}, ASK_LIMIT_MS).catch(() => null);
      return { node, version: reply?.version ?? null };
    }),
  );
}
