/** The rules of one VM: its section `machines.vm` in the configuration. A missing field means its default. */
import { z } from "zod";

/** How a VM's host checks whether the guest works. An HTTP probe passes with a status from 200 to 399. */
export const ProbeSchema = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("tcp"), host: z.string(), port: z.int().min(1).max(65_535) }),
  z.object({ kind: z.literal("http"), url: z.string() }),
  z.object({ kind: z.literal("agent") }),
]);
export type Probe = z.infer<typeof ProbeSchema>;

const NodesSchema = z.array(z.int().min(1));

export const VmRulesSchema = z.object({
  vm: z.string(),
  /** The VMs that must be ready before this one starts, and that are shut down after it. */
  after: z.array(z.string()).optional(),
  /** How long it waits for them at most. */
  afterTimeoutMs: z.int().min(0).optional(),
  probe: ProbeSchema.optional(),
  /** How long the guest may take from its start or reboot until its probe passes. */
  probeGraceMs: z.int().min(0).optional(),
  /** How long the probe must fail without a break before the guest counts as failed. */
  probeTimeoutMs: z.int().min(1000).optional(),
  /** A guest without a probe counts as ready this long after its start. It overrides the cluster's value. */
  readyAfterMs: z.int().min(0).optional(),
  /** What happens to a guest that has panicked, tripped its watchdog or failed its probe. */
  onFailure: z.enum(["report", "restart"]).optional(),
  /** The most restarts after failures within an hour. */
  maxRestarts: z.int().min(0).optional(),
  /** What happens to a guest that shuts itself down. */
  onShutdown: z.enum(["restart", "stay-off"]).optional(),
  /** The only hosts on which it may run. */
  hosts: NodesSchema.optional(),
  /** The hosts that it prefers, the best first. */
  prefer: NodesSchema.optional(),
  /** It is live-migrated to a host that it prefers once that host has been healthy for a minute. */
  failback: z.boolean().optional(),
});
export type VmRules = z.infer<typeof VmRulesSchema>;

const indexes = new WeakMap<readonly VmRules[], ReadonlyMap<string, VmRules>>();

/** Returns the rules of a VM. The list is indexed once, because the cores look up thousands of VMs in each step. */
export function rulesOf(all: readonly VmRules[] | undefined, vm: string): VmRules | undefined {
  if (all === undefined) return undefined;
  let index = indexes.get(all);
  if (index === undefined) {
    index = new Map(all.map((rules) => [rules.vm, rules]));
    indexes.set(all, index);
  }
  return index.get(vm);
}
