import { parseConfiguration } from "@quorate/queries";
import { CLUSTER_CONF, mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { confirmHostsOff } from "../src/commands/cluster/recover.ts";
import { PROCESS_OUTPUT } from "../src/output.ts";

/** Node 2 is left, and nodes 4 and 8 cannot be reached. `names` are those of all three. */
function confirm(names: readonly string[], off: readonly string[]): Promise<void> {
  const { config } = parseConfiguration(CLUSTER_CONF, "test.conf");
  const nodes = config.nodes.map((node, index) => ({ ...node, name: names[index] ?? "" }));
  return confirmHostsOff(nodes, nodes.slice(1), off, PROCESS_OUTPUT);
}

describe("quorate recover --off", () => {
  const names = ["oslo", "rome", "bern"];

  it.each([[["rome", "bern"]], [["4", "8"]], [["bern", "4"]]])("accepts %j", async (off) => {
    await expect(confirm(names, off)).resolves.toBeUndefined();
  });

  it.each([[["rome"]], [["rome", "oslo"]], [["rome", "ber"]]])(
    "refuses %j, which leaves a host out",
    async (off) => {
      await expect(confirm(names, off)).rejects.toMatchObject({
        code: "UNSAFE",
        message: mentioning("bern"),
        hint: mentioning("--off rome bern"),
      });
    },
  );

  it("does not let one word confirm two hosts", async () => {
    const refusal = { code: "UNSAFE", hint: mentioning("--off 4 8") };
    await expect(confirm(["oslo", "twin", "twin"], ["twin"])).rejects.toMatchObject(refusal);
    await expect(confirm(["oslo", "8", "4"], ["8"])).rejects.toMatchObject(refusal);
  });
});
