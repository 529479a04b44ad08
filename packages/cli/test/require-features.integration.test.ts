import type { ConsoleToken } from "@quorate/contracts";
import { addConsoleToken } from "@quorate/corosync-conf";
import { parseConfiguration } from "@quorate/queries";
import { freePort } from "@quorate/runtime/test/free-port";
import { makeBus, NatsFixture, plainConf } from "@quorate/runtime/test/nats-fixture";
import { CLUSTER_CONF, mentioning, until } from "@quorate/testing";
import { expect, it, onTestFinished } from "vitest";
import { requireFeatures } from "../src/commands/config/require-features.ts";

const PLAIN: ConsoleToken = { name: "anna", role: "operator", fingerprint: "a".repeat(64) };
const NARROW: ConsoleToken = { ...PLAIN, role: "vm-operator" };
const EXPIRING: ConsoleToken = { ...PLAIN, expires: "2030-01-31T12:00:00.000Z" };

function withTokens(...tokens: ConsoleToken[]) {
  const { document } = parseConfiguration(CLUSTER_CONF, "file");
  return parseConfiguration(tokens.reduce(addConsoleToken, document).text, "file").config;
}

it("refuses the first limited token while a host is not known to accept it, in a cluster without VMs", async () => {
  const port = await freePort();
  const nats = new NatsFixture(plainConf(port));
  await nats.start();
  const bus = makeBus(port, 4);
  onTestFinished(() => bus.close().then(() => nats.remove()));
  await until("the bus is there", () => bus.connected);
  for (const token of [NARROW, EXPIRING]) {
    const change = requireFeatures(bus, withTokens(), withTokens(token));
    await expect(change).rejects.toMatchObject({ code: "UNSAFE", message: mentioning("token", "node 8") });
  }
  await requireFeatures(bus, withTokens(), withTokens(PLAIN));
  await requireFeatures(bus, withTokens(NARROW), withTokens(NARROW, EXPIRING));
});
