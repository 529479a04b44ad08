import type { Problem } from "@quorate/contracts";
import type { Heartbeats } from "./heartbeats.ts";
import type { KeyTable } from "./wire/key-table.ts";

/** The part of `Heartbeats` from which problems are derived. */
export type ProblemSource = Pick<Heartbeats, "durable"> & {
  readonly awaitedAddress?: string | undefined;
  readonly rings: Pick<Heartbeats["rings"], "problems">;
  readonly state: Pick<Heartbeats["state"], "identityProblem">;
};

/** This process's current problems, worst first. Empty when it is healthy. */
export function membershipProblems(loop: ProblemSource, keys: Pick<KeyTable, "isLost">): Problem[] {
  const { identityProblem } = loop.state;
  const problems: Problem[] = identityProblem === null ? [] : [identityProblem];
  if (loop.awaitedAddress !== undefined) {
    problems.push({
      code: "ADDRESS_MISSING",
      message: `This host has the new address ${loop.awaitedAddress}. It stays silent until it has fetched a configuration with that address.`,
      facts: {
        ring: 0,
        remedy:
          "If it lasts, give this node that ring0_addr with `quorate config apply` on another host. Or give the host its old address, then stop and start Quorate.",
      },
    });
  }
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
