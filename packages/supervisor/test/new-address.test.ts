import { withRing0Address } from "@quorate/contracts";
import { parseConfiguration } from "@quorate/queries";
import { CLUSTER_CONF } from "@quorate/testing";
import { expect, it } from "vitest";
import { newAddressOf } from "../src/new-address.ts";

it("takes the file's address only if the host has it instead of the stored one", () => {
  const { config } = parseConfiguration(CLUSTER_CONF, "cluster.conf");
  const [self = expect.unreachable(), other = expect.unreachable()] = config.nodes;
  const [old = ""] = self.addresses;
  const file = withRing0Address(config, self.id, "10.0.0.9");
  expect(newAddressOf(self, file, ["10.0.0.9"])).toBe("10.0.0.9");
  expect(newAddressOf(self, file, ["10.0.0.9", old])).toBeUndefined();
  expect(newAddressOf(self, file, other.addresses)).toBeUndefined();
  expect(newAddressOf(self, null, ["10.0.0.9"])).toBeUndefined();
});
