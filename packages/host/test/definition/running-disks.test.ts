import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { followDisks, keepSnapshots, readDefinition } from "../../src/index.ts";
import { definitionOf } from "../hypervisor/hypervisor-suite.ts";

const OVERLAY = "/var/lib/libvirt/snap/o.qcow2";
const host = (port: number) => `<host name='127.0.0.1' port='${port}'/>`;
const nbd = (name: string, port: number) =>
  `<disk type='network' device='disk'><driver name='qemu' type='raw' cache='none'/><source protocol='nbd' name='${name}'>
${host(port)}</source><target dev='vda' bus='virtio'/></disk>`;
const DEFINED = definitionOf("a", 1, nbd("d", 10_810));

/** Builds the XML of a running domain, as libvirt 9.0 prints it. */
const live = (disk: string) => `<domain type='qemu' id='1'><name>a</name><devices>${disk}</devices></domain>`;
const BASE = `<source protocol='nbd' name='d' tls='no' index='1'>${host(10_810)}</source>`;
const STARTED =
  live(`<disk type='network' device='disk'><driver name='qemu' type='raw' error_policy='stop'/>${BASE}
<target dev='vda' bus='virtio'/><alias name='virtio-disk0'/></disk>`);
const layered = (mirror = "") =>
  live(`<disk type='file' device='disk'><driver name='qemu' type='qcow2' error_policy='stop'/>
<source file='${OVERLAY}' index='2'/><backingStore type='network' index='1'><format type='raw'/>
${BASE.replace(" index='1'", "")}</backingStore>${mirror}<target dev='vda' bus='virtio'/></disk>`);
const COMMITTING = layered(
  `<mirror type='network' job='active-commit' ready='yes'><format type='raw'/>${BASE}</mirror>`,
);
const copied = (mirror: boolean) => {
  const other = `<source protocol='nbd' name='e' tls='no' index='3'>${host(10_811)}</source>`;
  const [top, rest] = mirror
    ? [BASE, `<mirror type='network' job='copy' ready='yes'><format type='raw'/>${other}</mirror>`]
    : [other, "<backingStore/>"];
  return live(`<disk type='network' device='disk'><driver name='qemu' type='raw'/>${top}${rest}
<target dev='vda' bus='virtio'/></disk>`);
};

function followed(xml: string, running: string, ran: string | null = xml): string {
  const next = followDisks(xml, running, ran);
  if (next === null) throw new Error("nothing is followed");
  // A second pass must find nothing more to change.
  expect(followDisks(next, running, next)).toBeNull();
  return next;
}

describe("the definition of a VM whose disks were changed while it runs", () => {
  it("is left alone as long as it names the current disks", () => {
    expect(followDisks(DEFINED, STARTED, DEFINED)).toBeNull();
    expect(followDisks(DEFINED, copied(true), DEFINED)).toBeNull();
    // For a running VM, libvirt prints the default port that it used.
    const plain = DEFINED.replace(" port='10810'", "");
    expect(followDisks(plain, STARTED.replace("10810", "10809"), plain)).toBeNull();
  });

  it("names a snapshot's file with the disk below it, and only the disk after the merge", () => {
    const snapshot = followed(DEFINED, layered());
    expect(readDefinition(snapshot, "a")).toMatchObject({
      disks: [
        {
          ...{ target: "vda", kind: "local", source: OVERLAY, snapshotOf: "nbd:d" },
          endpoints: [{ address: "127.0.0.1", port: 10_810 }],
        },
      ],
      obstacles: [mentioning("snapshot", "nbd:d")],
    });
    expect(snapshot).toContain('type="qcow2"');
    expect(snapshot).toContain('cache="none"');
    expect(snapshot).not.toContain("index=");
    // During the merge, the snapshot file is still the top image.
    expect(followDisks(snapshot, COMMITTING, snapshot)).toBeNull();
    const merged = followed(snapshot, STARTED);
    expect(readDefinition(merged, "a")).toEqual(readDefinition(DEFINED, "a"));
  });

  it("names the storage that a disk was copied to", () => {
    const moved = readDefinition(followed(DEFINED, copied(false)), "a");
    expect(moved).toMatchObject({
      disks: [{ source: "nbd:e", endpoints: [{ port: 10_811 }] }],
      obstacles: [],
    });
  });

  it("keeps a different disk that was defined for the next start", () => {
    const next = definitionOf("a", 1, nbd("new", 10_812));
    expect(followDisks(next, STARTED, DEFINED)).toBeNull();
    expect(followDisks(next, layered(), DEFINED)).toBeNull();
    expect(followDisks(next, STARTED, null)).toBeNull();
    // Naming the original disk again, unaware of the snapshot, does not count as a change of disk.
    expect(followDisks(DEFINED, layered(), followed(DEFINED, layered()))).toContain(OVERLAY);
  });

  it("keeps a stopped VM's snapshot when it is redefined from an old file", () => {
    const snapshot = followed(DEFINED, layered());
    expect(keepSnapshots(DEFINED.replace("32", "64"), snapshot)).toContain(OVERLAY);
    expect(keepSnapshots(DEFINED, DEFINED)).toBeNull();
    expect(keepSnapshots(definitionOf("a", 1, nbd("new", 10_812)), snapshot)).toBeNull();
    expect(keepSnapshots(snapshot, snapshot)).toBeNull();
  });
});
