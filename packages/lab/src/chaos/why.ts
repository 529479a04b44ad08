/** Runs `quorate why` after a fault, and compares the cause that it names with the injected fault. */
import { z } from "zod";
import { parseOrNull } from "../or-null.ts";
import type { ChaosSample, Fault } from "./fault.ts";
import type { Injection } from "./injection.ts";

const CauseSchema = z.object({ kind: z.string(), phrase: z.string() }).nullable();
const WhySchema = z.object({
  sentence: z.string(),
  cause: CauseSchema,
  /** The causes reported by the other hosts involved. */
  others: z.array(z.object({ cause: CauseSchema })),
});

/** Returns what the chosen node's journal reports about the fault. */
export async function askWhy(fault: Fault, injection: Injection): Promise<ChaosSample["cause"]> {
  const { expectedCause } = fault;
  if (expectedCause === null) return null;
  const [other = injection.node] = injection.others;
  const asked = injection.askedNode ?? (expectedCause.asked === "struck" ? injection.node : other);
  const about = injection.about ?? new Date(injection.askedMs ?? injection.fromMs).toISOString();
  const result = await injection.lab.quorate(asked, ["why", about, "--json"]);
  const textResult = await injection.lab.quorate(other, ["why", about]);
  const explanation = parseOrNull(WhySchema, result.stdout);
  const kind = explanation?.cause?.kind ?? null;
  return {
    asked,
    expected: expectedCause.kind.source,
    kind,
    printed: explanation?.sentence ?? `${result.stdout}${result.stderr}`.trim().slice(0, 2000),
    isRight: [explanation, ...(explanation?.others ?? [])].some((each) =>
      expectedCause.kind.test(`${each?.cause?.kind}: ${each?.cause?.phrase}`),
    ),
    text: textResult.stdout + textResult.stderr,
  };
}
