/** What would become of a host's machines without it, as `quorate plan --json` there says. */
import { z } from "zod";

const AnswerSchema = z.object({
  left: z.array(z.object({ vm: z.string(), reason: z.object({ message: z.string() }) })),
});

export interface VmPlan extends z.infer<typeof AnswerSchema> {
  host: string;
}

/** Null: there is no plan, for want of a master for example. */
export function readVmPlan(host: string, text: string): VmPlan | null {
  try {
    const answer = AnswerSchema.safeParse(JSON.parse(text)).data;
    return answer === undefined ? null : { host, ...answer };
  } catch {
    return null;
  }
}
