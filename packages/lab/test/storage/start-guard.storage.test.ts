/** The start guard on NFS and on a SAN, in Debian's libvirt with its AppArmor profile. */
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { command } from "../../src/command.ts";
import { type SingleHost, startSingleHost } from "../../src/emulated/single-host.ts";
import { ROOT } from "../stand-in-plan.ts";

const TESTS = "/root/quorate/packages/host/test";
const BY_PATH = "/dev/disk/by-path/ip-127.0.0.2:3260-iscsi-iqn.2026-01.test.quorate:array";
const file = (path: string) => `<disk type='file'><source file='${path}'/>`;
const block = (path: string) => `<disk type='block'><source dev='${path}'/>`;
const volume = (pool: string, name: string) =>
  `<disk type='volume'><source pool='${pool}' volume='${name}'/>`;

const SET_UP = `${TESTS}/nfs/world.sh create; bash ${TESTS}/san/array.sh
truncate -s 1M /export/open/nfs3.raw /export/open/nfs4.raw /export/open/free.raw; chmod 666 /export/open/*.raw
mkdir /mnt/other; mount -t nfs -o vers=3,nolock 10.0.9.1:/export/open /mnt/other; ln -s /srv/4.2/open /root/link
pv=$(realpath ${BY_PATH}-lun-1)
echo "devices { global_filter = [ \\"a|^$pv\\$|\\", \\"r|.*|\\" ] }" > /etc/lvm/lvmlocal.conf
vgcreate san $pv; lvcreate -y -L 8M -n lv san; lvcreate -y -L 8M -n free san
ln -s $(realpath ${BY_PATH}-lun-0) /dev/first-path
for disk in /sys/block/sd*; do
  [ "$(cat $disk/device/wwid)" != "$(cat /sys/block/$(basename $(realpath /dev/first-path))/device/wwid)" ] ||
    [ /dev/$(basename $disk) = $(realpath /dev/first-path) ] || ln -sf /dev/$(basename $disk) /dev/second-path
done
dmsetup create map --uuid mpath-test --table "0 131072 linear /dev/second-path 0"
virsh pool-create-as nfs dir --target /mnt/other`;

const MANAGED = {
  nfs3: file("/srv/3/open/nfs3.raw"),
  nfs4: file("/srv/4.2/open/nfs4.raw"),
  lun: block("/dev/first-path"),
  lv: block("/dev/san/lv"),
};

// The host's kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("the start guard", () => {
  let single: SingleHost;
  const said = (script: string) => single.host.run(`{ ${script}; } 2>&1 || true`);

  /** Returns the file with the domain's XML. */
  async function write(name: string, disk: string, index = 9): Promise<string> {
    const xml = `<domain type='qemu'><name>${name}</name><uuid>00000000-0000-4000-8000-00000000000${index}</uuid>
<memory unit='MiB'>16</memory><os><type>hvm</type></os><features><tcg><tb-cache unit='MiB'>8</tb-cache></tcg></features>
<devices>${disk}<driver name='qemu' type='raw'/><target dev='vda'/></disk></devices></domain>`;
    await single.host.run(`echo ${btoa(xml)} | base64 -d > /root/${name}.xml`);
    return `/root/${name}.xml`;
  }
  const create = async (disk: string) =>
    said(`virsh create --paused ${await write("clone", disk)} && virsh destroy clone`);

  beforeAll(async () => {
    const bundle = [join(ROOT, "deploy/build/bundle.ts"), "test/start-guard/list-guest.ts", "list-guest.mjs"];
    await command(["env", "-C", join(ROOT, "packages/host"), process.execPath, ...bundle]);
    single = await startSingleHost(ROOT);
    await single.host.run(`set -e; ${SET_UP}`);
  });
  afterAll(() => single?.stop());

  it("is needed on NFS 3, where a second writer starts despite QEMU's lock", async () => {
    await single.host.run(`virsh create --paused ${await write("nfs3", MANAGED.nfs3, 0)}`);
    expect(await create(file("/mnt/other/nfs3.raw"))).toContain("destroyed");
  });

  it("is loaded by a confined libvirtd", async () => {
    const files = [];
    for (const [index, [name, disk]] of Object.entries(MANAGED).entries())
      files.push(await write(name, disk, index));
    const answer = await single.host.run(`node ${TESTS}/../dist/list-guest.mjs ${files.join(" ")}`);
    const keys = ["nfs:", "nfs:", "naa.", "LVM-"].map(
      (id) => expect.stringContaining(`alone:id:${id}`) as unknown,
    );
    expect(JSON.parse(answer)).toEqual({ gap: null, keys });
    expect(await said("cat /proc/$(cat /run/libvirtd.pid)/attr/current")).toContain("libvirtd (enforce)");
  });

  it.each([
    ["nfs3", file("/mnt/other/nfs3.raw")],
    ["nfs3", file("/root/link/nfs3.raw")],
    ["nfs4", MANAGED.nfs4],
    ["nfs4", volume("nfs", "nfs4.raw")],
    ["lun", block("/dev/second-path")],
    ["lun", block("/dev/mapper/map")],
    ["lv", block("/dev/mapper/san-lv")],
    ["lv", block(`${BY_PATH}-lun-1`)],
  ])("refuses another name on the disk of %s: %s", async (vm, disk) => {
    expect(await create(disk)).toContain(`${vm} is on h2.`);
  });

  it("lets pass their neighbours, and names the VM of an inactive volume", async () => {
    expect(await create(file("/srv/3/open/free.raw"))).toContain("destroyed");
    expect(await create(block("/dev/san/free"))).toContain("destroyed");
    await single.host.run("lvchange -an san/lv");
    expect(await create(MANAGED.lv)).toContain("lv is on h2.");
  });

  it("refuses leftover definitions, also with autostart, and leaves the running VM alone", async () => {
    const leftovers = ["nfs4", "lun", "lv"];
    for (const vm of leftovers)
      expect(await said(`virsh define /root/${vm}.xml; virsh autostart ${vm}; virsh start ${vm}`)).toContain(
        "on h2.",
      );
    await single.host.run("rm /run/libvirt/qemu/autostarted; systemctl restart libvirtd; virsh list");
    const refusals = () => said("journalctl -u libvirtd | grep -c 'Failed to autostart VM.*Hook script'");
    await expect.poll(refusals, { timeout: 120_000, interval: 2000 }).toBe(`${leftovers.length}\n`);
    expect(await said("virsh -q list --name")).toBe("nfs3\n");
  });

  it("refuses a leftover definition with autostart on NFS 3", async () => {
    await single.host.run("virsh destroy nfs3; virsh define /root/nfs3.xml; virsh autostart nfs3");
    expect(await said("virsh start nfs3")).toContain("on h2.");
    await single.host.run("rm /run/libvirt/qemu/autostarted; systemctl restart libvirtd; virsh list");
    const refusals = () =>
      said("journalctl -u libvirtd | grep -c 'Failed to autostart VM .nfs3.*Hook script'");
    await expect.poll(refusals, { timeout: 120_000, interval: 2000 }).toBe("1\n");
    expect(await said("virsh -q list --name")).toBe("");
  });
});
