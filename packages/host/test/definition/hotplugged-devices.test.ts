import { mentioning } from "@quorate/testing";
import { expect, it } from "vitest";
import {
  hotpluggedDevices,
  prepareDefinition,
  runningDisks,
  readDefinition,
  runningTaps,
} from "../../src/index.ts";
import { unpreparedDisks, withPreparedDisks } from "../../src/definition/hotplugged-disks.ts";
import { addedNics } from "../../src/definition/running-nics.ts";
import { definitionOf, prepared } from "../hypervisor/hypervisor-suite.ts";
import { CASES } from "./attached-nic-cases.ts";

const nic = (attributes: string, target: string, rest = "") =>
  `<interface type='${attributes}'><mac address='52:54:00:a1:3d:f9'/>${rest}<target dev='${target}'/></interface>`;
const disk = `<disk type='network' device='disk'><source protocol='nbd' name='b' index='3'><host name='10.0.0.1' port='10809'/>
</source><target dev='vdb'/><alias name='virtio-disk1'/></disk>`;
const given = (xml: string, devices: string) =>
  hotpluggedDevices(prepareDefinition(xml, { number: 7 }).replace("</devices>", `${devices}</devices>`), xml);

it("reports hot-plugged devices, and whether they bypass the gates", () => {
  const plain = definitionOf("a", 1);
  expect(given(plain, "")).toEqual({ names: [], ungated: [] });
  expect(given(plain, disk)).toEqual({ names: ["disk vdb (nbd:b)"], ungated: [] });
  expect(given(plain, nic("bridge", "vnet0"))).toEqual({
    names: ["interface vnet0 (52:54:00:a1:3d:f9)"],
    ungated: [mentioning("vnet0")],
  });
  expect(given(plain, "<hostdev mode='subsystem' type='usb'/>")).toMatchObject({
    ungated: [mentioning("hostdev")],
  });
});

it("devices in the definition are not reported as hot-plugged, whatever libvirt names them", () => {
  const port = "<virtualport type='openvswitch'/>";
  const own = [nic("direct", "macvtap0"), nic("bridge", "vnet3", port), "<hostdev mode='subsystem'/>"].join(
    "",
  );
  const xml = definitionOf("a", 1, own);
  expect(given(xml, "").names).toEqual([]);
  expect(given(xml, nic("direct", "macvtap1").replace("f9", "fa")).names).toEqual([mentioning("macvtap1")]);
});

it("a NIC on a libvirt network is not mistaken for a hot-plugged one", () => {
  const source = "<source network='lan' bridge='vmbr0'/>";
  const xml = definitionOf("a", 1, nic("network", "", "<source network='lan'/>"));
  const live = prepareDefinition(definitionOf("a", 1), { number: 7 }).replace(
    "</devices>",
    `${nic("bridge", "vnet0", source)}</devices>`,
  );
  expect(hotpluggedDevices(live, xml).names).toEqual([]);
  // Adding the NIC to the definition afterwards does not gate the tap that is already running.
  expect(hotpluggedDevices(live, xml, definitionOf("a", 1))).toEqual({
    names: [],
    ungated: [mentioning("vnet0")],
  });
  expect(hotpluggedDevices(live, xml, definitionOf("a", 1), [], ["vnet0"]).ungated).toEqual([]);
});

it("an attached Open vSwitch port bypasses the gate, even if the next start gates it", () => {
  const ran = definitionOf("a", 1);
  const port = (mark: string) =>
    `${nic("bridge", "vnet0", `<source bridge='ovs0'/><virtualport type='openvswitch' ${mark}/>`)}</devices>`;
  const live = prepared("a", 1).replace("</devices>", port(""));
  expect(runningTaps(live)).toEqual({ nicCount: 1, added: [] });
  expect(hotpluggedDevices(live, ran.replace("</devices>", port("gated='yes'")), ran).ungated).toHaveLength(
    1,
  );
});

it.each(Object.entries(CASES))("%s", (_rule, holds) => {
  expect(holds()).toBe(true);
});

it("an attached disk and an inserted medium are prepared for the VM's next process", () => {
  const withDriver = (settings: string) => disk.replace("<source", `<driver name='qemu' ${settings}/>$&`);
  const live = (device: string) => prepared("a", 1).replace("</devices>", `${device}$&`);
  const medium = "<disk type='file' device='cdrom'><source file='/t.iso'/><target dev='hdc'/></disk>";
  expect(unpreparedDisks(live(withDriver("")), definitionOf("a", 1))).toEqual(["vdb"]);
  expect(withPreparedDisks(live(withDriver("")))).toContain(' error_policy="stop"');
  expect(withPreparedDisks(live(withDriver("error_policy='report'")))).toBeNull();
  expect(withPreparedDisks(live(medium))).toContain('startupPolicy="optional"');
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
    ungated: [],
    size,
  });
  expect(hotpluggedDevices(running, sized(288, "<vcpu>4", dimm("unit='MiB'>256")))).toEqual({
    names: [],
    ungated: [],
  });
  // It was defined with fewer CPUs while it runs.
  expect(hotpluggedDevices(running, sized(288, "<vcpu>2", dimm("unit='MiB'>256")))).toMatchObject({
    names: [],
    size,
  });
});

it("tells a NIC that was attached to one of the host's own networks from one on a bridge", () => {
  const plain = definitionOf("a", 1);
  const nics = ["virbr0", "br7"].map((bridge) =>
    nic("bridge", "vnet0", `<source network='to-${bridge}' bridge='${bridge}'/>`),
  );
  const added = addedNics(plain.replace("</devices>", `${nics.join("")}</devices>`), plain);
  expect(added.map(({ network, isPerHost }) => [network, isPerHost])).toEqual([
    ["to-virbr0", true],
    ["to-br7", undefined],
  ]);
});
