import type { ActionPreview } from "@quorate/queries";
import { z } from "zod";

const DryRunSchema = z.union([
  z.object({
    node: z.int(),
    planned: z.array(z.object({ vm: z.string(), to: z.int() })),
    left: z.array(z.object({ vm: z.string(), why: z.string(), hint: z.string() })),
  }),
  z.object({ error: z.object({ message: z.string(), hint: z.string() }) }),
]);

/** Puts the output of `quorate vm adopt --dry-run --json` into sentences. */
export function adoptionPreview(stdout: string): Pick<ActionPreview, "effects" | "obstacles"> {
  const plan = parse(stdout);
  if ("error" in plan) return { effects: [], obstacles: [`${plan.error.message} ${plan.error.hint}`] };
  return {
    effects: plan.planned.map(({ vm, to }) =>
      to === plan.node
        ? `Quorate manages ${vm} from now on. It stays off until it is started.`
        : `Quorate manages ${vm} from now on. It is live-migrated from node ${plan.node} to node ${to}, into a process that Quorate can fence. Its guest keeps running.`,
    ),
    obstacles: plan.left.map(
      ({ vm, why, hint }) =>
        `${vm} cannot be adopted now: ${why.replace(/\.$/, "")}. What to do on node ${plan.node}: ${hint}`,
    ),
  };
}

function parse(stdout: string): z.infer<typeof DryRunSchema> {
  try {
    return DryRunSchema.parse(JSON.parse(stdout));
  } catch {
    return {
      error: { message: "The command ended without a plan.", hint: "Run it on a host with --dry-run." },
    };
  }
}
