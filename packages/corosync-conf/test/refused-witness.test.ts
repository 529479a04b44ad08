import { describe } from "vitest";
import { section, testCases } from "./refused.ts";

describe("refused as the ping target of a cluster address", () => {
  testCases([
    {
      name: "a node as witness",
      text: section("cluster_ip", "address: 10.0.0.9", "witness: 10.0.0.2"),
      expected: ["f:17:11: the witness 10.0.0.2 cannot show which host reaches the cluster address 10.0.0.9"],
    },
    {
      name: "a witness of the other IP version",
      text: section("cluster_ip", "address: 10.0.0.9", "witness: fd00::1"),
      expected: ["f:17:11: the witness fd00::1 cannot show which host reaches the cluster address 10.0.0.9"],
    },
  ]);
});
