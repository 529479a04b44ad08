import { mentioning } from "@quorate/testing";
import { expect, it } from "vitest";
import { migrationWarnings } from "../../src/definition/migration-blockers.ts";
import { liveObstacles, needsSameProcessor, readDefinition } from "../../src/index.ts";
import { definitionOf } from "../hypervisor/hypervisor-suite.ts";

const network = `<disk type='network' device='disk'><source protocol='nbd' name='a'><host name='10.0.0.1' port='10809'/>
</source><target dev='vda'/></disk>`;
const file = (path: string, below = "") =>
  `<disk type='file' device='disk'><source file='${path}'/>${below}<target dev='vda'/></disk>`;

function obstaclesOf(devices: string): string[] {
  const xml = definitionOf("a", 1, devices);
  return liveObstacles(xml, readDefinition(xml, "a", ["/srv/nfs"]));
}

it("a VM on storage that every host reaches can be live-migrated", () => {
  expect(obstaclesOf(network)).toEqual([]);
});

it.each([
  [file("/var/a.raw"), ["vda", "/var/a.raw"]],
  [file("/srv/nfs/a.raw"), ["vda", "/srv/nfs/a.raw"]],
  [
    file(
      "/var/a.b1",
      network.replace("disk type", "backingStore type").replace("</disk>", "</backingStore>"),
    ),
    ["vda", "/var/a.b1"],
  ],
  [
    "<hostdev mode='subsystem' type='pci'><source><address domain='0x0000' bus='0x3b' slot='0x00' function='0x0'/></source></hostdev>",
    ["PCI", "0000:3b:00:0"],
  ],
  ["<filesystem type='mount'/>", ["directory"]],
])("names the obstacle: %s", (devices, why) => {
  expect(obstaclesOf(devices)).toEqual([mentioning(...why)]);
});

const INVTSC = "<cpu><model>EPYC</model><feature policy='require' name='invtsc'/></cpu>";

it.each([
  [INVTSC, "", "invtsc"],
  [`${INVTSC}<clock><timer name='tsc' frequency='2000000000'/></clock>`, "", null],
  [INVTSC.replace("require", "disable"), "", null],
  ["<cpu mode='host-passthrough' migratable='off'/>", "", "migratable='off'"],
  ["<cpu mode='host-passthrough' migratable='on'/>", "", null],
  ["<features><hyperv mode='passthrough'/></features>", "", "hyperv"],
  ["", "<video><model type='virtio'><acceleration accel3d='yes'/></model></video>", "3D"],
  ["", network.replace("<source", "<driver type='vmdk'/><source"), "vmdk"],
])("a definition and an adoption foresee what blocks a live migration: %s%s", (setting, devices, word) => {
  const xml = definitionOf("a", 1, devices)
    .replace("type='qemu'", "type='kvm'")
    .replace(/<features>.*<\/features>/, "")
    .replace("<devices>", `${setting}<devices>`);
  const expected = word === null ? [] : [expect.stringContaining(word)];
  expect(migrationWarnings(xml)).toEqual(expected);
  expect(liveObstacles(xml, readDefinition(xml, "a", []))).toEqual(expected);
});

it("a guest with a passed-through host CPU needs the same CPU on the target", () => {
  const xml = definitionOf("a", 1);
  expect(needsSameProcessor(xml)).toBe(false);
  expect(needsSameProcessor(xml.replace("<devices>", "<cpu mode='host-passthrough'/><devices>"))).toBe(true);
});
