import type { VmsConfig } from "@quorate/contracts";
import { expect, it } from "vitest";
import { shutdownGraceInUse } from "../../src/vm/upgrade/features-in-use.ts";

it("a VM's own shutdown_grace keeps the cluster from going back to 1.1.0, and no other rule does", () => {
  const inUse = (rules: VmsConfig["rules"]) => shutdownGraceInUse({ rules });
  expect(inUse([{ vm: "web", onFailure: "restart" }])).toEqual([]);
  expect(inUse([{ vm: "my db", shutdownGraceMs: 1_200_000 }])).toMatchObject([
    {
      feature: "safe-defaults",
      remedy: expect.stringMatching(/vm policy 'my db' --shutdown-grace default$/),
    },
  ]);
});
