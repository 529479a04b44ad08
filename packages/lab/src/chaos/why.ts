/** Asks `quorate why` after a fault, and holds the cause that it names against what was done. */
import { z } from "zod";
import { parseOrNull } from "../or-null.ts";
import type { ChaosSample, Fault } from "./fault.ts";
import type { Injection } from "./injection.ts";

const CauseSchema = z.object({ kind: z.string(), phrase: z.string() }).nullable();
const WhySchema = z.object({
  sentence: z.string(),
  cause: CauseSchema,
  /** What the hosts say of it that it is about. */
  others: z.array(z.object({ cause: CauseSchema })),
});

/** What the asked node's journal says of the moment of the fault. */
export async function askWhy(fault: Fault, injection: Injection): Promise<ChaosSample["cause"]> {
  const { expectedCause } = fault;
  if (expectedCause === null) return null;
  const [other = injection.node] = injection.others;
  const asked = injection.askedNode ?? (expectedCause.asked === "struck" ? injection.node : other);
  const about = injection.about ?? new Date(injection.askedMs ?? injection.fromMs).toISOString();
  const result = await injection.lab.quorate(asked, ["why", about, "--json"]);
  const told = await injection.lab.quorate(other, ["why", about]);
  const said = parseOrNull(WhySchema, result.stdout);
  const kind = said?.cause?.kind ?? null;
  return {
    asked,
    expected: expectedCause.kind.source,
    kind,
    printed: said?.sentence ?? `${result.stdout}${result.stderr}`.trim().slice(0, 2000),
    isRight: [said, ...(said?.others ?? [])].some((each) =>
      expectedCause.kind.test(`${each?.cause?.kind}: ${each?.cause?.phrase}`),
    ),
    text: told.stdout + told.stderr,
  };
}
