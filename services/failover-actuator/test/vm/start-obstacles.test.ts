import { readDefinition, type VmDefinition } from "@quorate/host";
import { FakeVms } from "@quorate/host/fakes";
import { persistentDefinition } from "@quorate/host/resources";
import { expect, it } from "vitest";
import { judgeStart } from "../../src/vm/libvirt-tools/start-obstacles.ts";

const disk = (image: string, target: string) => `<disk type='network'><driver name='qemu'/>
<source protocol='nbd' name='${image}'><host name='10.0.0.1' port='10809'/></source><target dev='${target}'/></disk>`;
const STORED = `<domain type='qemu'><name>a</name><uuid>00000000-0000-4000-8000-000000000001</uuid>
<memory>16384</memory><vcpu>1</vcpu><os><type>hvm</type></os><devices>${disk("root", "vda")}
<interface type='bridge'><source bridge='br0'/></interface></devices></domain>`;
const PREPARED = persistentDefinition(STORED);
const BRIDGE = 'type="bridge"><source bridge="br0"/>';

it.each([
  ["another bridge", true, "br0", "br1"],
  ["macvtap", false, BRIDGE, 'type="direct"><source dev="eth0"/>'],
  ["an unknown network", false, BRIDGE, 'type="network"><source network="new"/>'],
  ["Open vSwitch", false, BRIDGE, '$&<virtualport type="openvswitch"/>'],
  ["a tap that libvirt names", true, /<target dev="qv[^>]*>/, ""],
  ["a later tap of its own", true, /(qv\w+)\.0/, "$1.3"],
  ["another VM's tap", false, /qv\w+/, "qv0000001"],
  ["a disk without its error policy", true, / r?error_policy="stop"/g, ""],
  ["an attached disk", true, "</devices>", `${disk("data", "vdb")}$&`],
  ["an attached disk that another VM has now", false, "</devices>", `${disk("taken", "vdb")}$&`],
  ["its own image a second time", false, "</devices>", `${disk("root", "vdb")}$&`],
  ["another image in the place of its own", false, "root", "older"],
])("a tool may start a VM with %s: %s", async (_, isAllowed, from, to) => {
  const deps = {
    hypervisor: new FakeVms(),
    definitions: { read: readDefinition },
    otherUserOf: async ({ disks }: VmDefinition) => (disks[0]?.source === "nbd:taken" ? "b" : undefined),
  };
  const { obstacle } = await judgeStart(
    deps,
    PREPARED.replace(from, to),
    readDefinition(STORED, "a"),
    PREPARED,
  );
  expect(obstacle === null).toBe(isAllowed);
});
