/** Parses `quorate plan --json`, which says what would happen to a host's VMs if the host failed. */
import { z } from "zod";

const AnswerSchema = z.object({
  left: z.array(z.object({ vm: z.string(), reason: z.object({ message: z.string() }) })),
});

export interface VmPlan extends z.infer<typeof AnswerSchema> {
  host: string;
}

/** Returns null if there is no plan, for example because there is no master. */
export function readVmPlan(host: string, text: string): VmPlan | null {
  try {
    const answer = AnswerSchema.safeParse(JSON.parse(text)).data;
    return answer === undefined ? null : { host, ...answer };
  } catch {
    return null;
  }
}
