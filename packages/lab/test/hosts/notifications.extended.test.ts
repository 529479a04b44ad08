import { afterAll, beforeAll, expect, it } from "vitest";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { NotificationSchema } from "../support/notifications.ts";
import { startCluster, untilConverged } from "./stock-cluster.ts";

const POLL = { timeout: 120_000, interval: 1000 };

let hosts: DebianHosts;

beforeAll(async () => {
  hosts = await startCluster();
});
afterAll(() => hosts?.stop());

async function told(on = hosts.hosts) {
  const files = await Promise.all(on.map(async (host) => (await host.try("cat /root/notified")).stdout));
  const lines = files.join("").split("\n").filter(Boolean);
  return lines
    .map((line) => NotificationSchema.parse(JSON.parse(line)))
    .filter(({ state }) => state !== "test");
}

it("notify copy reaches all hosts, planned work is not told, and a power cut is", {
  timeout: 600_000,
}, async () => {
  const [first, second, third] = [hosts.host(2), hosts.host(4), hosts.host(8)];
  const input = "command {\n  run: /usr/bin/tee -a /root/notified\n}\n";
  await first.run("umask 077; cat > /etc/quorate/notify.conf", { input });
  const copy = async (flags: string) => {
    const { stdout } = await first.try(`quorate notify copy --json ${flags}`);
    return JSON.parse(stdout).hosts;
  };
  expect(await copy("--test")).toMatchObject(
    [false, true, true].map((changed) => ({ changed, problem: null })),
  );
  expect(await copy("")).toMatchObject([false, false, false].map((changed) => ({ changed, problem: null })));
  for (const host of hosts.hosts) expect(await host.run("cat /root/notified")).toContain('"state":"test"');

  await second.run("systemctl restart quorate");
  await untilConverged(hosts.hosts);
  await hosts.host(await untilConverged(hosts.hosts)).reboot();
  await untilConverged(hosts.hosts);

  await third.cutPower();
  await expect.poll(() => told([first, second]), POLL).toMatchObject([{ state: "opened" }]);
  expect((await copy("")).at(-1)).toMatchObject({ problem: expect.any(String) });
  await third.boot();
  await untilConverged(hosts.hosts);
  await expect
    .poll(async () => (await told()).map(({ state }) => state).sort(), POLL)
    .toEqual(["closed", "opened"]);
  for (const { text } of await told()) expect(text).toContain("Cause: ");
});
