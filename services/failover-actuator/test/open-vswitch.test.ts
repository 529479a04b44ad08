import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { configFor, definitionOf, type MachineHost, MachineSite, until } from "./machine-site.ts";

let site: MachineSite;
beforeEach(async () => {
  site = new MachineSite();
  await site.start();
});
afterEach(() => site.remove());

const ON_OVS = definitionOf("vm1", 1).replace(
  "vmbr0'/>",
  "ovs0'/><virtualport type='openvswitch' gated='yes'/>",
);

async function hostWith(bridges: string[], nodes = [4]): Promise<MachineHost> {
  const host = await site.host(4, configFor(nodes));
  for (const bridge of bridges) host.machines.openVswitchBridges.add(bridge);
  host.speak({});
  return host;
}

describe("a VM on Open vSwitch", () => {
  it("counts as held on the kernel datapath, and its guest waits until its tap has been given to the gate", async () => {
    const host = await hostWith(["ovs0"]);
    const { gate } = host.room;
    const load = gate.load.bind(gate);
    const statesAtLoad: string[] = [];
    vi.spyOn(gate, "load").mockImplementation((machines, ...rest) => {
      if (machines[0]?.hookedNics?.[0] === 0) statesAtLoad.push(host.state("vm1"));
      return load(machines, ...rest);
    });
    expect((await host.define("vm1", 1, ON_OVS)).obstacles).toEqual([]);
    await until("it runs", () => host.isOpen(1) && host.state("vm1") === "running");
    expect(statesAtLoad).toContain("paused");
    expect((await host.ask()).featuresInUse).toMatchObject([{ feature: "open-vswitch-gate" }]);
  });

  it("does not count as held on another datapath, or beside a host that may be older, whatever its XML claims", async () => {
    const host = await hostWith([]);
    expect((await host.define("vm1", 1, ON_OVS)).obstacles).toHaveLength(1);
    await until("it runs all the same", () => host.state("vm1") === "running");
    host.machines.openVswitchBridges.add("ovs0");
    await host.part.configure(configFor([4, 8]));
    expect((await host.define("vm1", 1, ON_OVS)).obstacles).toHaveLength(1);
  });

  it("is not started where a port that counts as held would bypass the gate", async () => {
    const host = await hostWith(["ovs0"]);
    await host.define("vm1", 1, ON_OVS);
    await until("it runs", () => host.state("vm1") === "running");
    host.machines.openVswitchBridges.clear();
    host.machines.end("vm1");
    await until("its start is refused", () =>
      host.logged.some((line) => line.includes("could not be cut off on this host")),
    );
    expect(host.state("vm1")).toBe("none");
  });
});
