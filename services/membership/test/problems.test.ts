import { describe, expect, it } from "vitest";
import { membershipProblems } from "../src/problems.ts";

describe("the problems that membership reports", () => {
  it("are empty when all is well", () => {
    expect(
      membershipProblems(
        { durable: true, rings: { problems: [] }, state: { identityProblem: null } },
        { isLost: false },
      ),
    ).toEqual([]);
  });

  it("include a duplicate node id, a ring that cannot be opened, and a disk that refuses writes", () => {
    const twice = { code: "duplicate-node-id" as const, message: "Another computer uses node id 4." };
    const problems = membershipProblems(
      {
        durable: false,
        rings: {
          problems: [
            { ring: 1, code: "PORT_TAKEN", message: "UDP port 5405 is taken.", hint: "Stop the other." },
          ],
        },
        state: { identityProblem: twice },
      },
      { isLost: true },
    );
    expect(problems.map(({ code }) => code)).toEqual([
      "duplicate-node-id",
      "PORT_TAKEN",
      "KEY_INVALID",
      "DISK_FULL",
    ]);
    expect(problems[1]?.facts).toEqual({ ring: 1, remedy: "Stop the other." });
  });
});
