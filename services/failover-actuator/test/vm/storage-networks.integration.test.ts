import { vmNumber, vmUser } from "@quorate/host";
import { until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { configFor, definitionOf, VMS_CONFIG, type VmHost, VmSite, uuidOf } from "./support/vm-site.ts";

let site: VmSite;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
});
afterEach(() => site.remove());

const OSD = { address: "10.99.0.7", port: 6801 };
const ELSEWHERE = { address: "10.98.0.7", port: 6801 };
const [USER, OTHER] = [vmUser(vmNumber(uuidOf(1))), 0];

const configured = (...networks: string[]) => {
  const storageNetworks = networks.map((network) => ({ network, ports: "3300,6789,6800-7568" }));
  return configFor([4], { machines: { ...VMS_CONFIG, storage: [], storageNetworks } });
};
const XML = definitionOf("vm1", 1).replace("'nbd'", "'rbd'").replace("10809", "6789");

const recordOf = (host: VmHost) => host.components.vmLoop.host.vms["vm1"]?.saved ?? null;

async function running(...networks: string[]): Promise<VmHost> {
  const host = await site.host(4, configured(...networks));
  host.publishQuorum({});
  await host.define("vm1", 1, XML);
  await until("vm1 runs", () => host.state("vm1") === "running" && host.passes(1).network);
  return host;
}

/** Whether the VM can connect to one of its OSDs, and to an address outside the configured networks. */
const reached = ({ kernel }: VmHost) =>
  [OSD, ELSEWHERE].map((storage) => kernel.connect(USER, storage) !== undefined);

describe("a VM whose disk is in Ceph", () => {
  it("is gated by its lease, and reaches storage only in the configured networks", async () => {
    const host = await running("10.99.0.0/24");
    expect(recordOf(host)).toMatchObject({ gated: true, started: { gated: true }, storage: "shared" });
    expect((await host.ask()).obstacles).toEqual([]);
    await expect.poll(() => reached(host)).toEqual([true, false]);
    // Processes other than VMs need no lease to reach those networks.
    host.publishQuorum({ out: true });
    await until("its lease has lapsed", () => !host.kernel.passesStorage(USER, OSD));
    expect(host.kernel.passesStorage(OTHER, OSD)).toBe(true);
  });

  it.each(["https", "iscsi"])(
    "reaches other servers under its lease if it also has a CD over %s",
    async (protocol) => {
      const source = `<source protocol='${protocol}' name='cd'><host name='10.97.0.1'/></source>`;
      const cd = `<disk type='network' device='cdrom'>${source}<target dev='sda'/></disk>`;
      const host = await site.host(4, configured("10.99.0.0/24"));
      host.publishQuorum({});
      await host.define("vm1", 1, XML.replace("</devices>", `${cd}</devices>`));
      await until("vm1 runs", () => host.state("vm1") === "running" && host.passes(1).network);
      expect([recordOf(host)?.gated, ...reached(host)]).toEqual([true, true, true]);
      host.publishQuorum({ out: true });
      await until("its lease has lapsed", () => !host.kernel.passesStorage(USER, OSD));
      expect(reached(host)).toEqual([false, false]);
    },
  );

  it("is gated from its next start if the networks are configured while it runs", async () => {
    const host = await running();
    expect(recordOf(host)).toMatchObject({ gated: false, started: { gated: false } });
    await host.controller.configure(configured("10.99.0.0/24"));
    await until("its definition has them", () => recordOf(host)?.gated === true);
    // The running instance may have connections outside the networks, which are not cut.
    expect(recordOf(host)).toMatchObject({ started: { gated: false } });
    await expect.poll(() => reached(host)).toEqual([true, true]);
    host.libvirt.end("vm1");
    await until("it was started anew", () => recordOf(host)?.started?.gated === true);
    await until("it runs again", () => host.state("vm1") === "running" && host.passes(1).network);
    await expect.poll(() => reached(host)).toEqual([true, false]);
  });

  it("stays confined to the networks while it runs, across configuration changes and restarts of the process", async () => {
    const host = await running("10.99.0.0/24");
    await host.controller.configure(configured());
    await until("the next start is without", () => recordOf(host)?.gated === false);
    expect(recordOf(host)).toMatchObject({ started: { gated: true } });
    host.config = configured();
    host.kernel.flushRuleset();
    await host.restart();
    await until("it is reachable again", () => host.kernel.storage !== undefined && host.passes(1).network);
    await expect.poll(() => reached(host)).toEqual([true, false]);
    host.publishQuorum({ out: true });
    await until("its lease has lapsed", () => !host.kernel.passesStorage(USER, OSD));
  });
});
