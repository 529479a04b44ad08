/** What an I/O error does to a guest whose disk was attached without an error policy, with a real libvirt. */
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { completeDefinition } from "../../src/definition/complete-definition.ts";
import { printedWithoutErrorDefaults, withErrorDefaults } from "../../src/definition/error-defaults.ts";
import { unpreparedDisks, withPreparedDisks } from "../../src/definition/hotplugged-disks.ts";
import { parseDomain } from "../../src/definition/parse-domain.ts";
import { prepareDefinition } from "../../src/definition/prepare-definition.ts";
import { readDefinition } from "../../src/definition/read-definition.ts";
import { numberOf } from "../../src/definition/running-nics.ts";
import { unpreparedPart } from "../../src/persistent/compare-definitions.ts";
import { preparedSnapshot } from "../../src/persistent/snapshot-definitions.ts";
import { runToolOrThrow } from "../../src/tools/run-tool.ts";
import { definitionOf } from "../hypervisor/hypervisor-suite.ts";
import { type OwnLibvirtd, startLibvirtd } from "../hypervisor/isolated-libvirtd.ts";

const work = mkdtempSync(join(tmpdir(), "error-defaults-"));
const DEFINED = definitionOf(
  "web",
  1,
  `<disk type='file' device='disk'><source file='${work}/local'/><target dev='vda'/></disk>
<controller type='scsi' model='virtio-scsi'/><controller type='usb' index='0' model='qemu-xhci'/>`,
);
const BUSES = { vdb: "virtio", sda: "scsi", sdb: "usb" };
const prepared = (xml: string) => prepareDefinition(xml, { number: numberOf(parseDomain(xml, "web")) });
let libvirtd: OwnLibvirtd;

const run = (script: string) =>
  runToolOrThrow(libvirtd.insideContext, ["sh", "-ec", `cd ${work}; ${script}`], { timeoutMs: 90_000 });

/** Starts the VM, attaches a disk on each bus, and returns its XML. */
async function withAttachedDisks(xml: string): Promise<string> {
  writeFileSync(join(work, "web.xml"), xml);
  await run("virsh create web.xml");
  for (const [target, bus] of Object.entries(BUSES))
    await run(`virsh attach-disk web --source disk ${target} --targetbus ${bus} --subdriver raw \
      --source-protocol nbd --source-host-name 127.0.0.1:10809`);
  return await run("virsh dumpxml web");
}

/** QEMU's policies for writes and reads, in the order vda, vdb, sda, sdb. */
async function policies(): Promise<string[]> {
  const devices = ["virtio-disk0", "virtio-disk1", "scsi0-0-0-0", "usb-disk1"];
  const found = [];
  for (const device of devices) {
    const get = (property: string) =>
      `virsh qemu-monitor-command web --hmp 'qom-get /machine/peripheral/${device} ${property}'`;
    found.push((await run(`${get("werror")}; ${get("rerror")}`)).match(/\w+/g)?.join() ?? "");
  }
  return found;
}

beforeAll(async () => {
  libvirtd = await startLibvirtd();
  chmodSync(work, 0o777);
  await run("chmod o+x /var/lib/libvirt/qemu");
  await run(`truncate -s 1M local served
qemu-nbd --fork --persistent --shared 0 --bind 127.0.0.1 -x disk -f raw served > /dev/null 2>&1`);
}, 120_000);
afterAll(async () => {
  await libvirtd.end();
  rmSync(work, { recursive: true });
});
afterEach(() => run("virsh destroy web || true"));

it("pauses the guest for attached disks on every bus, and leaves a local disk as it was", async () => {
  const live = await withAttachedDisks(withErrorDefaults(prepared(DEFINED)));
  expect(await policies()).toEqual(["enospc,report", "stop,stop", "stop,stop", "stop,stop"]);
  expect(unpreparedDisks(live, DEFINED)).toEqual([]);
});

it("reports such disks in a process without the defaults, and gives the defaults to its next one", async () => {
  const live = await withAttachedDisks(prepared(DEFINED));
  expect((await policies()).slice(1)).toEqual(["auto,auto", "auto,auto", "auto,auto"]);
  expect(unpreparedDisks(live, DEFINED)).toEqual(Object.keys(BUSES));
  expect(withPreparedDisks(live, DEFINED, true)).toContain("-global");
});

it("keeps the defaults out of stored definitions and away from older hosts, and the VM's own arguments in", async () => {
  const own = `<q:commandline xmlns:q='http://libvirt.org/schemas/domain/qemu/1.0'><q:arg value='-no-reboot'/></q:commandline>`;
  for (const xml of [DEFINED, DEFINED.replace("</domain>", `${own}$&`)]) {
    writeFileSync(join(work, "web.xml"), withErrorDefaults(prepared(xml)));
    const live = await run("virsh -q create web.xml; virsh dumpxml web; virsh -q destroy web");
    const stored = await completeDefinition(live, "web", () => Promise.resolve(""));
    expect(readDefinition(stored, "web").obstacles).toEqual(readDefinition(xml, "web").obstacles);
    expect(unpreparedPart(live, prepared(xml))).toBeNull();
    for (const text of [stored, withPreparedDisks(live, xml, false)]) {
      expect(text).not.toMatch(/-global|error_policy/);
      expect(text?.includes("-no-reboot")).toBe(xml !== DEFINED);
    }
  }
});

it("stores a snapshot without the defaults, and gives libvirt the same one back", async () => {
  const defined = DEFINED.replace(
    /<source file='(.*?)local'/,
    "<driver type='qcow2'/><source file='$1image'",
  );
  writeFileSync(join(work, "web.xml"), withErrorDefaults(prepared(defined)));
  await run(
    "qemu-img create -f qcow2 image 1M; virsh define web.xml; virsh start web; virsh snapshot-create-as web s",
  );
  const printed = await run("virsh snapshot-dumpxml web s");
  const prepare = (xml: string) => preparedSnapshot(xml, defined, (each) => Promise.resolve(each));
  expect(await prepare(printed)).toBe(printed);
  const stored = printedWithoutErrorDefaults(printed);
  expect(stored).not.toMatch(/commandline|error_policy/);
  writeFileSync(join(work, "s.xml"), await prepare(stored));
  await run("virsh snapshot-delete web s --metadata; virsh snapshot-create web s.xml --redefine");
  expect(await run("virsh snapshot-dumpxml web s")).toBe(printed);
  await run("virsh undefine web --snapshots-metadata");
});
