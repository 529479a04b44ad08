/** Puts the output of a command's `--dry-run --json` into sentences. */
import { type MovePlan, MovePlanSchema, ActionPreviewSchema } from "@quorate/contracts";
import { type PlannedAction } from "./actions.ts";
import { z } from "zod";

const SentencesSchema = ActionPreviewSchema.pick({ effects: true, obstacles: true, limits: true });
type Sentences = z.infer<typeof SentencesSchema>;

const RefusalSchema = z.object({ error: z.object({ message: z.string(), hint: z.string() }) });
const PreviewSchema = z.object({ preview: SentencesSchema }).transform(({ preview }) => preview);

const RestorationSchema = z.object({
  warnings: z.array(z.string()),
  changes: z.array(z.object({ text: z.string() })),
});

const READERS: Record<PlannedAction["action"], z.ZodType<Sentences>> = {
  "vm.adopt": PreviewSchema,
  "vm.replicate": PreviewSchema,
  "vm.define": PreviewSchema,
  rebalance: MovePlanSchema.transform(rebalanceSentences),
  "config.restore": RestorationSchema.transform(({ warnings, changes }) => ({
    effects: [
      changes.length === 0 ? "No setting changes." : "The next version makes these changes, on all nodes:",
      ...changes.map(({ text }) => text),
      ...warnings,
    ],
    obstacles: [],
  })),
  "node.reboot": SentencesSchema.extend({ interrupts: z.array(z.string()) }).transform(
    ({ interrupts, ...sentences }) => ({ ...sentences, limits: { interrupt_only: interrupts.join(",") } }),
  ),
};

export function dryRunPreview(action: PlannedAction["action"], stdout: string): Sentences {
  try {
    const plan = z.union([READERS[action], RefusalSchema]).parse(JSON.parse(stdout));
    return "error" in plan ? { effects: [], obstacles: [`${plan.error.message} ${plan.error.hint}`] } : plan;
  } catch {
    return { effects: [], obstacles: ["The command ended without a plan. Run it on a host with --dry-run."] };
  }
}

const PLAN_ENDS: Record<MovePlan["end"], string> = {
  even: "The hosts' loads are even.",
  limit: "More live migrations would help: allow more, or rebalance again afterwards.",
  "no-move": "No other VM that may be live-migrated now would make the loads more even.",
  tolerance: "Any other live migration that helps would let the cluster survive fewer host failures.",
  effort: "The hosts are so full that it took too long to check whether another live migration is safe.",
};

function rebalanceSentences({ moves, stays, hosts, end }: MovePlan): Sentences {
  if (hosts.length === 0) return { effects: [], obstacles: ["No host accepts VMs at present."] };
  return {
    effects: [
      ...(moves.length === 0 ? ["There is nothing to move."] : []),
      ...moves.map(
        ({ vm, from, to, why }) => `${vm} is live-migrated from node ${from} to node ${to}, ${why}.`,
      ),
      ...hosts
        .filter(({ before, after }) => before !== after)
        .map(({ node, before, after }) => `The load of node ${node} goes from ${before} % to ${after} %.`),
      end === "even" && moves.length > 0 ? "Then the hosts' loads are even." : PLAN_ENDS[end],
    ],
    obstacles: stays.map(({ vm, why }) => `${vm} stays where it is: ${why}.`),
  };
}
