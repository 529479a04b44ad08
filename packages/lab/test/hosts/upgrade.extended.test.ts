/** The `quorate upgrade` of 1.1.0 installs this version on stock hosts with running VMs, and they go back. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { makeReleasedPackage } from "../../src/releases.ts";
import { MaintenanceBed, POLL } from "./maintenance-bed.ts";

const LONG = { timeoutMs: 600_000 };
const RELEASE = "1.1.0";

describe.runIf(process.arch === "x64")("VMs on hosts that run 1.1.0", { timeout: 900_000 }, () => {
  let bed: MaintenanceBed;

  beforeAll(async () => {
    bed = await MaintenanceBed.start(3, {}, async (host) => {
      await makeReleasedPackage(host, RELEASE);
      await host.run("apt-get install -y --allow-downgrades ~/released.deb");
    });
  }, LONG.timeoutMs);
  afterAll(() => bed?.stop());

  async function hostsOnRelease(): Promise<number> {
    return (await bed.onAll("quorate --version")).filter((version) => version.includes("a7e66e5a")).length;
  }

  async function expectUndisturbed(): Promise<void> {
    expect(await bed.settle()).toEqual([1, 1, 1]);
    const logs = await bed.onAll("cat /var/lib/quorate/log/failover-actuator.log");
    expect(logs.join("").match(/VM_LEASE_LAPSED|VM_GATE_LATE|TABLES_LOST/g)).toBeNull();
  }

  it("run on through the upgrade", async () => {
    expect(await hostsOnRelease()).toBe(3);
    await bed.first.run("quorate upgrade ~/quorate.deb --yes", LONG);
    expect(await hostsOnRelease()).toBe(0);
    await expectUndisturbed();
  });

  it("run on through upgrade --back", async () => {
    await bed.first.run("quorate upgrade --back --yes", LONG);
    expect(await hostsOnRelease()).toBe(3);
    await expectUndisturbed();
  });

  it("fail over afterwards", async () => {
    const host = bed.hosts.host(4);
    await host.cutPower();
    await expect.poll(async () => (await bed.vmNodes())[1], POLL).not.toBeOneOf([2, null]);
    await host.boot();
    expect(await bed.settle()).toEqual([1, 2, 1]);
  });
});
