import { mentioning } from "@quorate/testing";
import { expect, it } from "vitest";
import { hotpluggedDevices, prepareDefinition, runningDisks, readDefinition } from "../../src/index.ts";
import { definitionOf } from "../hypervisor/hypervisor-suite.ts";

const nic = (attributes: string, target: string, rest = "") =>
  `<interface type='${attributes}'><mac address='52:54:00:a1:3d:f9'/>${rest}<target dev='${target}'/></interface>`;
const disk = `<disk type='network' device='disk'><source protocol='nbd' name='b' index='3'><host name='10.0.0.1' port='10809'/>
</source><target dev='vdb'/><alias name='virtio-disk1'/></disk>`;
const given = (xml: string, devices: string) =>
  hotpluggedDevices(prepareDefinition(xml, { number: 7 }).replace("</devices>", `${devices}</devices>`), xml);

it("reports hot-plugged devices, and whether they bypass the gates", () => {
  const plain = definitionOf("a", 1);
  expect(given(plain, "")).toEqual({ names: [], bypassesGates: false });
  expect(given(plain, disk)).toEqual({ names: ["disk vdb (nbd:b)"], bypassesGates: false });
  expect(given(plain, nic("bridge", "vnet0"))).toEqual({
    names: ["interface vnet0 (52:54:00:a1:3d:f9)"],
    bypassesGates: true,
  });
  expect(given(plain, "<hostdev mode='subsystem' type='usb'/>")).toMatchObject({ bypassesGates: true });
});

it("devices in the definition are not reported as hot-plugged, whatever libvirt names them", () => {
  const port = "<virtualport type='openvswitch'/>";
  const own = [nic("direct", "macvtap0"), nic("bridge", "vnet3", port), "<hostdev mode='subsystem'/>"].join(
    "",
  );
  const xml = definitionOf("a", 1, own);
  expect(given(xml, "")).toEqual({ names: [], bypassesGates: false });
  expect(given(xml, nic("direct", "macvtap1"))).toMatchObject({ bypassesGates: true });
});

it("a NIC on a libvirt network is not mistaken for a hot-plugged one", () => {
  const source = "<source network='lan' bridge='vmbr0'/>";
  const xml = definitionOf("a", 1, nic("network", "", "<source network='lan'/>"));
  const live = prepareDefinition(definitionOf("a", 1), { number: 7 }).replace(
    "</devices>",
    `${nic("bridge", "vnet0", source)}</devices>`,
  );
  expect(hotpluggedDevices(live, xml)).toEqual({ names: [], bypassesGates: false });
  // Adding the NIC to the definition afterwards does not gate the tap that is already running.
  expect(hotpluggedDevices(live, xml, definitionOf("a", 1))).toMatchObject({ bypassesGates: true });
});

it("the storage of a hot-plugged disk is known to the gates", () => {
  const xml = definitionOf("a", 1);
  const live = xml.replace("</devices>", `${disk}</devices>`);
  const running = runningDisks(xml, live) ?? "";
  expect(readDefinition(running, "a").disks).toMatchObject([{ endpoints: [{ address: "10.0.0.1" }] }]);
  expect(runningDisks(running, live)).toBeNull();
});

it("memory and CPUs that were added to a running VM are named, and its size is that of the running one", () => {
  const dimm = (size: string) => `<memory model='dimm'><target><size ${size}</size></target></memory>`;
  const sized = (mib: number, vcpu: string, devices = "") =>
    definitionOf("a", 1)
      .replace(">32<", `>${mib}<`)
      .replace("<vcpu>1", vcpu)
      .replace("</devices>", `${devices}</devices>`);
  const running = prepareDefinition(sized(288, "<vcpu>4", dimm("unit='KiB'>262144")), { number: 7 });
  const size = { memoryMib: 288, vcpus: 4 };
  expect(hotpluggedDevices(running, sized(32, "<vcpu current='1'>4"))).toEqual({
    names: ["memory (256 MiB)", mentioning("3 CPUs")],
    bypassesGates: false,
    size,
  });
  expect(hotpluggedDevices(running, sized(288, "<vcpu>4", dimm("unit='MiB'>256")))).toEqual({
    names: [],
    bypassesGates: false,
  });
  // It was defined with fewer CPUs while it runs.
  expect(hotpluggedDevices(running, sized(288, "<vcpu>2", dimm("unit='MiB'>256")))).toMatchObject({
    names: [],
    size,
  });
});
