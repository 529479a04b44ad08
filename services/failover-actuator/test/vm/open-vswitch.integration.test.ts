import { vmNumber, tapName } from "@quorate/host";
import { mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { configFor, definitionOf, type VmHost, VmSite, uuidOf } from "./support/vm-site.ts";

let site: VmSite;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
});
afterEach(() => site.remove());

const ON_OVS = definitionOf("vm1", 1).replace(
  "vmbr0'/>",
  "ovs0'/><virtualport type='openvswitch' gated='yes'/>",
);

const TAP = tapName(vmNumber(uuidOf(1)), 0);

async function hostWith(bridges: string[], nodes = [4]): Promise<VmHost> {
  const host = await site.host(4, configFor(nodes));
  for (const bridge of bridges) host.libvirt.openVswitchBridges.add(bridge);
  host.publishQuorum({});
  return host;
}

describe("a VM on Open vSwitch", () => {
  it("counts as gated on the kernel datapath, and stays paused until its tap is hooked", async () => {
    const host = await hostWith(["ovs0"]);
    const { gate } = host.components;
    const hookPorts = gate.hookPorts.bind(gate);
    const statesAtLoad: string[] = [];
    vi.spyOn(gate, "hookPorts").mockImplementation((vms) => {
      if (vms[0]?.hookedNics?.[0] === 0) statesAtLoad.push(host.state("vm1"));
      return hookPorts(vms);
    });
    expect((await host.define("vm1", 1, ON_OVS)).obstacles).toEqual([]);
    await until("it runs", () => host.isOpen(1) && host.state("vm1") === "running");
    expect(statesAtLoad).toContain("paused");
  });

  it("does not count as gated on another datapath, or beside a host that has not reported, whatever its XML claims", async () => {
    const host = await hostWith([]);
    expect((await host.define("vm1", 1, ON_OVS)).obstacles).toHaveLength(1);
    await until("it runs all the same", () => host.state("vm1") === "running");
    host.libvirt.openVswitchBridges.add("ovs0");
    await host.controller.configure(configFor([4, 8]));
    expect((await host.define("vm1", 1, ON_OVS)).obstacles).toHaveLength(1);
  });

  it("keeps running but does not count as gated while its port cannot be hooked, and delays no other VM", async () => {
    const host = await hostWith(["ovs0"]);
    const isHeld = () => host.components.vmLoop.host.vms["vm1"]?.saved?.started?.gated !== false;
    await host.define("vm1", 1, ON_OVS);
    await until("it runs", () => host.isOpen(1) && host.state("vm1") === "running");
    host.kernel.unhookable.add(TAP);
    host.kernel.flushRuleset();
    await host.restart();
    await host.define("vm2", 2);
    await until("the other VM runs", () => host.isOpen(2) && host.state("vm2") === "running");
    await until("it does not count as held", () => !isHeld() && host.state("vm1") === "running");
    expect((await host.ask()).problems).toMatchObject([{ facts: { subject: "ports/vm1" } }]);
    host.kernel.unhookable.clear();
    host.components.upkeep.poll();
    await until("it counts as held again", () => isHeld() && host.isOpen(1));
    expect((await host.ask()).problems).toEqual([]);
  });

  it("has its port hooked again after a load of the gates for a new storage", async () => {
    const host = await hostWith(["ovs0"]);
    await host.define("vm1", 1, ON_OVS);
    await until("it runs", () => host.isOpen(1) && host.state("vm1") === "running");
    await host.components.upkeep.close();
    await host.components.ruleset.unhookedPorts();
    const hookPorts = vi.spyOn(host.components.gate, "hookPorts");
    host.components.ruleset.configure([{ address: "10.99.0.2", port: 10_809 }]);
    await host.components.ruleset.load();
    await host.components.ruleset.unhookedPorts();
    expect(hookPorts).toHaveBeenCalledWith([expect.objectContaining({ vm: "vm1", hookedNics: [0] })]);
  });

  it("does not get to run when its port cannot be hooked", async () => {
    const host = await hostWith(["ovs0"]);
    host.kernel.unhookable.add(TAP);
    await host.define("vm1", 1, ON_OVS);
    await until("its start fails", () =>
      host.logged.some((line) => mentioning("Open vSwitch", "vm1").test(line)),
    );
    expect(host.state("vm1")).not.toBe("running");
  });

  it("is not started where a port that counts as gated would bypass the gate", async () => {
    const host = await hostWith(["ovs0"]);
    await host.define("vm1", 1, ON_OVS);
    await until("it runs", () => host.state("vm1") === "running");
    host.libvirt.openVswitchBridges.clear();
    host.libvirt.end("vm1");
    await until("its start is refused", () =>
      host.logged.some((line) => mentioning("Open vSwitch", "vm1").test(line)),
    );
    expect(host.state("vm1")).toBe("none");
  });
});
