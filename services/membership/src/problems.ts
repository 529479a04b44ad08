import type { Problem } from "@quorate/contracts";
import type { Heartbeats } from "./heartbeats.ts";
import type { KeyTable } from "./wire/key-table.ts";

/** The part of `Heartbeats` from which problems are derived. */
export type ProblemSource = Pick<Heartbeats, "durable"> & {
  readonly rings: Pick<Heartbeats["rings"], "problems">;
  readonly state: Pick<Heartbeats["state"], "identityProblem">;
};

/** This process's current problems, worst first. Empty when it is healthy. */
export function membershipProblems(loop: ProblemSource, keys: Pick<KeyTable, "isLost">): Problem[] {
  const { identityProblem } = loop.state;
  const problems: Problem[] = identityProblem === null ? [] : [identityProblem];
  for (const { ring, code, message, hint } of loop.rings.problems) {
    problems.push({ code, message, facts: { ring, remedy: hint } });
  }
  if (keys.isLost) {
    const remedy = "To give it a new one, run on another host of the cluster: quorate node add HOST";
    const message = "This host has lost its own key. The other nodes refuse everything that it sends.";
    problems.push({ code: "KEY_INVALID", message, facts: { remedy } });
  }
  if (!loop.durable) {
    const remedy = "Free space in the state directory. If this problem stays: systemctl restart quorate";
    problems.push({
      code: "DISK_FULL",
      message:
        "The state directory is full or refuses writes, so the membership service could not save its state.",
      facts: { remedy },
    });
  }
  return problems;
}
