import { expect, it } from "vitest";
import { readDefinition } from "../../src/index.ts";
import { definitionOf } from "../hypervisor/hypervisor-suite.ts";

const HOST = "<host name='10.0.9.1'/>";

it.each([
  ["protocol='nbd' name='a'", HOST, { kind: "nbd", name: "10.0.9.1:10809", fencing: "lease" }],
  [
    "protocol='iscsi' name='iqn.x:t/1'",
    HOST,
    { kind: "iscsi", name: "10.0.9.1:3260/iqn.x:t", fencing: "lease" },
  ],
  ["protocol='rbd' name='vms/a'", HOST, { kind: "ceph", name: "10.0.9.1:6789/vms", fencing: "none" }],
  ["protocol='rbd' name='vms/a'", "", { kind: "ceph", name: "vms", fencing: "none" }],
  ["protocol='nbd' name='a'", "", undefined],
  ["protocol='gluster' name='v/a'", "<host name='10.0.9.1' port='24007'/>", undefined],
])("the storage of <source %s>%s", (source, hosts, storage) => {
  const disk = `<disk type='network'><source ${source}>${hosts}</source><target dev='vda'/></disk>`;
  const { disks, obstacles } = readDefinition(definitionOf("a", 1, disk), "f");
  expect(disks[0]?.storage).toEqual(storage);
  expect(obstacles).toHaveLength(storage?.fencing === "lease" ? 0 : 1);
});
