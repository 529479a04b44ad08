/** Computes how many hosts may fail, in any combination, before a VM stays down. */
import {
  binomial,
  FAILURE_SETS_LIMIT,
  NodeIdSchema,
  type NodeId,
  ReasonSchema,
  subsets,
  VmIdSchema,
} from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { z } from "zod";
import type { VmPlan } from "./schema.ts";
import { planWithout } from "./requests.ts";
import type { Status } from "../status/schema.ts";

export const ToleranceSchema = z.object({
  hosts: z.int().describe("How many hosts may fail at once, in any combination, and every VM runs again."),
  end: z
    .enum(["machines", "votes", "not-tried"])
    .describe(
      "Why one more failure is not tolerated: a VM stays down, too few votes remain, or it was not computed.",
    ),
  down: z.array(NodeIdSchema).describe("The hosts whose failure leaves VMs down."),
  left: z
    .array(z.object({ vm: VmIdSchema, reason: ReasonSchema }))
    .describe("The VMs that would stay down, and why."),
  waiting: z
    .array(VmIdSchema)
    .optional()
    .describe("The VMs that already wait for a host, and are not counted. Absent if there are none."),
  sentence: z.string(),
});
/** The output of `quorate plan --json`. */
export type Tolerance = z.infer<typeof ToleranceSchema>;

type Left = VmPlan["left"];
type Found = Omit<Tolerance, "sentence">;

export async function toleranceOf(bus: Bus, { node, nodes, votes }: Status): Promise<Tolerance> {
  const members = nodes.filter(({ isMember }) => isMember);
  const spareVotes = votes === null ? 0 : votes.present - votes.quorum;
  const found = await search(
    members,
    spareVotes,
    async (down) => (await planWithout(bus, node.id, down)).left,
  );
  return { ...found, sentence: sentenceOf(found) };
}

/**
 * Tries ever larger sets of failed hosts. `leftWithout` returns the VMs that would stay down without the given nodes.
 */
export async function search(
  members: readonly { id: NodeId; votes: number }[],
  spareVotes: number,
  leftWithout: (down: readonly NodeId[]) => Promise<Left>,
): Promise<Found> {
  // VMs that are already waiting are not counted, because they would wait whichever host failed.
  const waiting = new Set((await leftWithout([])).map(({ vm }) => vm));
  const heaviestFirst = members.map(({ votes }) => votes).toSorted((left, right) => right - left);
  let requests = 0;
  for (let count = 1; ; count += 1) {
    const end = (why: Found["end"], down: NodeId[] = [], left: Left = []): Found => {
      return {
        hosts: count - 1,
        end: why,
        down,
        left,
        ...(waiting.size === 0 ? {} : { waiting: [...waiting] }),
      };
    };
    const lost = heaviestFirst.slice(0, count).reduce((sum, votes) => sum + votes, 0);
    if (lost > spareVotes || count >= members.length) return end("votes");
    requests += binomial(members.length, count);
    if (requests > FAILURE_SETS_LIMIT) return end("not-tried");
    for (const down of subsets(
      members.map(({ id }) => id),
      count,
    )) {
      const left = (await leftWithout(down)).filter(({ vm }) => !waiting.has(vm));
      if (left.length > 0) return end("machines", down, left);
    }
  }
}

export function sentenceOf(found: Found): string {
  const { waiting = [] } = found;
  if (waiting.length === 0) return verdictOf(found, "all managed VMs");
  const names = waiting.length > 3 ? `${waiting.length} VMs` : waiting.join(", ");
  return `${verdictOf(found, "the other VMs")} Waiting already, and not counted: ${names}. See: quorate vm list`;
}

function verdictOf({ hosts, end, down, left }: Found, vms: string): string {
  const tolerates = hosts === 1 ? "Any one host may fail" : `Any ${hosts} hosts may fail at once`;
  const good = `${tolerates}, and ${vms} run again`;
  if (end === "machines") {
    const names = left.map(({ vm }) => vm);
    const shown = names.length > 3 ? `${names.length} VMs` : names.join(", ");
    const without = `${shown} would stay down without node ${down.join(" and node ")}`;
    return hosts === 0 ? `Not every host may fail: ${without}.` : `${good}; ${without}.`;
  }
  if (hosts === 0) {
    return end === "votes"
      ? "No host may fail: there are just enough votes."
      : "It was not calculated: there are too many hosts.";
  }
  return end === "votes"
    ? `${good}; if one more failed, there would be too few votes.`
    : `${good}; more at once were not calculated.`;
}
