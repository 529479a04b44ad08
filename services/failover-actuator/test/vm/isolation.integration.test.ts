import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { createFakeHypervisor } from "@quorate/host/fakes";
import { until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { configFor, definitionOf, type VmHost, VmSite, TOKEN_MS, uuidOf } from "./support/vm-site.ts";

let site: VmSite;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
});
afterEach(() => site.remove());

const BYSTANDER = 9;

async function hostWithBystander(): Promise<VmHost> {
  const host = await site.host(4, configFor([4]));
  host.publishQuorum({});
  await host.define("bystander", BYSTANDER);
  await until("the bystander is reachable", () => host.isOpen(BYSTANDER));
  return host;
}

/** Resolves once the gate has been renewed beyond any lease that was granted before the call. */
async function expectRenewed(host: VmHost): Promise<void> {
  const renewedUntilUs = () => host.components.vmLoop.host.vms["bystander"]?.renewedUntilUs ?? 0;
  await until("the gate is open", () => renewedUntilUs() > 0);
  const laterUs = renewedUntilUs() + 2 * TOKEN_MS * 1000;
  await until("the gate is renewed", () => renewedUntilUs() > laterUs && host.isOpen(BYSTANDER));
}

const definitionsDirectory = (host: VmHost) => join(host.stateDir, "machines", "definitions");
const withNics = (xml: string, count: number) => xml.replace(/<interface.*<\/interface>/, "$&".repeat(count));

async function forget(host: VmHost, vm: string): Promise<void> {
  await host.setDesired(vm, "undefined");
  await until(`${vm} is forgotten`, () => host.components.vmLoop.host.vms[vm]?.saved?.released !== null);
}

describe("the UUID of a forgotten VM", () => {
  it("can be used under another name, also over a restart, and by the first name again", async () => {
    const host = await hostWithBystander();
    await host.define("vm1", 1);
    await until("vm1 is reachable", () => host.isOpen(1));
    await forget(host, "vm1");
    await host.define("web1", 1);
    await until("web1 is reachable", () => host.isOpen(1) && host.state("web1") === "running");
    await host.restart();
    await expectRenewed(host);
    await until("web1 is reachable again", () => host.isOpen(1));
    await forget(host, "web1");
    await host.define("vm1", 1);
    await until("vm1 is reachable again", () => host.isOpen(1) && host.state("vm1") === "running");
    expect((await host.ask()).problems).toEqual([]);
  });
});

describe("a refused definition", () => {
  const elsewhere = (address: string) => definitionOf("vm1", 1).replace("10.99.0.1", address);
  it.each([
    ["too many NICs", withNics(elsewhere("10.99.0.7"), 65)],
    ["an IPv4 storage in IPv6 notation", elsewhere("::ffff:10.99.0.7")],
    ["a storage port out of range", elsewhere("10.99.0.7").replace("10809", "70000")],
    ["the UUID of another VM", elsewhere("10.99.0.7").replace(uuidOf(1), uuidOf(BYSTANDER))],
  ])("changes nothing: %s", async (_, xml) => {
    const host = await hostWithBystander();
    host.libvirt.persistentDomains.set("vm1", { xml, autostart: true });
    const snapshot = () => ({
      files: readdirSync(definitionsDirectory(host)),
      storage: host.kernel.storage,
      autostart: host.libvirt.persistentDomains.get("vm1")?.autostart,
      vms: host.components.inventory.all().map(({ record }) => record.vm),
    });
    const before = snapshot();
    await expect(host.define("vm1", 1, xml)).rejects.toBeInstanceOf(QuorateError);
    await expectRenewed(host);
    expect(snapshot()).toEqual(before);
    await host.define("vm1", 1);
    // A domain with another UUID is not the VM.
    expect(host.libvirt.persistentDomains.get("vm1")?.autostart).toBe(!xml.includes(uuidOf(1)));
  });

  it("leaves nothing on the host that lost against a simultaneous definition", async () => {
    const config = configFor([2, 4], { tokenMs: 3000 });
    const hosts = [await site.host(2, config), await site.host(4, config)];
    await until("both have reported", () =>
      hosts.every(({ components }) => components.inventory.reports.length === 2),
    );
    const xmlOf = (id: number) => definitionOf("vm1", id).replace("10.99.0.1", `10.99.1.${id}`);
    for (const { libvirt, id } of hosts)
      libvirt.persistentDomains.set("vm1", { xml: xmlOf(id), autostart: true });
    const ends = await Promise.allSettled(hosts.map((host) => host.define("vm1", host.id, xmlOf(host.id))));
    const left = hosts.map((host) => ({
      // The loser has fetched the winner's definition, to compare the two.
      files: readdirSync(definitionsDirectory(host)).filter((name) =>
        readFileSync(join(definitionsDirectory(host), name), "utf8").includes(uuidOf(host.id)),
      ).length,
      isHeld: host.kernel.storage?.includes(`10.99.1.${host.id} . 10809`),
      autostart: host.libvirt.persistentDomains.get("vm1")?.autostart,
    }));
    expect(ends.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
    expect(left[ends.findIndex(({ status }) => status === "rejected")]).toEqual({
      files: 0,
      isHeld: false,
      autostart: true,
    });
  });
});

describe("the gate of a running VM is renewed", () => {
  it("when the definition of an unprotected VM beside it is lost", async () => {
    const host = await hostWithBystander();
    await host.define("vm1", 1);
    await until("vm1 is reachable", () => host.isOpen(1));
    await host.bus.request(
      "failover-actuator",
      "machine-protection",
      4,
      { vms: ["vm1"], protected: false },
      20_000,
    );
    const saved = () => host.components.vmLoop.host.vms["vm1"]?.saved;
    await until("it is unprotected", () => saved()?.unprotected?.stage === "open");
    rmSync(join(definitionsDirectory(host), `${saved()?.definition}.xml`));
    await host.restart();
    await expectRenewed(host);
  });

  it("when another VM cannot be added to the packet filter", async () => {
    const host = await hostWithBystander();
    host.kernel.unmanagedUsers = () => {
      throw new QuorateError("TOOL_FAILED", "ss timed out.", "Try again.");
    };
    await host.define("vm1", 1);
    await expectRenewed(host);
    expect(host.isOpen(1)).toBe(false);
  });

  it("for all its NICs when its new definition has fewer, also over a restart", async () => {
    const host = await site.host(4, configFor([4]));
    host.publishQuorum({});
    await host.define("bystander", BYSTANDER, withNics(definitionOf("bystander", BYSTANDER), 2));
    await until("it is reachable", () => host.isOpen(BYSTANDER));
    await host.define("bystander", BYSTANDER);
    await expectRenewed(host);
    await host.restart();
    await expectRenewed(host);
    expect(host.kernel.openKeys.filter((key) => key.startsWith("qv"))).toHaveLength(2);
  });
});

describe("an unmanaged domain", () => {
  const start = (host: VmHost, name: string) =>
    createFakeHypervisor(host.libvirt).start(name, definitionOf(name, 1));
  const stateOf = (host: VmHost) => host.components.vmLoop.host.unmanagedDomains["plain"]?.state;

  it("degrades nothing when it ends, and can be defined at once", async () => {
    const host = await hostWithBystander();
    await start(host, "plain");
    await until("it is seen", () => stateOf(host) === "running");
    host.libvirt.end("plain", "destroyed");
    await until("its end is seen", () => stateOf(host) !== "running");
    await host.define("plain", 1);
    await until("it runs as a managed VM", () => host.isOpen(1));
    expect((await host.ask()).problems).toEqual([]);
    expect(host.logged.filter((line) => line.includes("VM_ENDED"))).toEqual([]);
  });

  it("is left alone when its owner starts it again at once", async () => {
    const slow = configFor([4]);
    const host = await site.host(4, {
      ...slow,
      machines: slow.machines && { ...slow.machines, storageSettleMs: 60_000 },
    });
    host.publishQuorum({});
    await start(host, "plain");
    await until("it is seen", () => stateOf(host) === "running");
    host.libvirt.end("plain", "destroyed");
    await until("its end is seen", () => stateOf(host) === "ended");
    await start(host, "plain");
    await until("it is seen again", () => stateOf(host) === "running");
    expect(host.state("plain")).toBe("running");
  });

  it("is left alone if it has only the name of another host's VM, and destroyed if it has the UUID too", async () => {
    const config = configFor([2, 4], { tokenMs: 3000 });
    const [two, four] = [await site.host(2, config), await site.host(4, config)];
    for (const host of [two, four]) host.publishQuorum({ leader: 4, members: [2, 4] });
    await until(
      "both have reported",
      () => four.components.inventory.reports.filter(({ memoryMib }) => memoryMib > 0).length === 2,
    );
    await two.define("plain", 1);
    await until("it runs", () => two.state("plain") === "running");
    await createFakeHypervisor(four.libvirt).start("plain", definitionOf("plain", 2));
    await until(
      "it is told apart",
      () => four.components.vmLoop.host.unmanagedDomains["plain"]?.identity === "other",
    );
    two.libvirt.end("plain");
    await until("the VM is restarted", () => two.state("plain") === "running");
    expect(four.state("plain")).toBe("running");
    four.libvirt.end("plain");
    await start(four, "plain");
    await until("the log says why", () => four.logged.join().includes("VM_DESTROYED"));
    await until("it is destroyed", () => !four.libvirt.guests.has("plain"));
  });

  it("does not keep its host from reporting, whatever its name is", async () => {
    const host = await hostWithBystander();
    host.libvirt.guests.set("Büro/2", {
      name: "Büro/2",
      uuid: uuidOf(2),
      xml: "",
      state: "running",
      answersShutdown: true,
    });
    host.libvirt.changed();
    await host.define("vm1", 1);
    await until("vm1 is reachable", () => host.isOpen(1));
    await expectRenewed(host);
  });
});
