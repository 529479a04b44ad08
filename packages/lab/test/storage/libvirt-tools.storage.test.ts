/** `libvirt_tools: follow`, `vm hold` and `vm release`, with qcow2 on each storage that the host's kernel reaches. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { startCluster, untilWhole } from "../../src/emulated/cluster.ts";
import { domainXml } from "../../src/emulated/domain-xml.ts";
import { type EmulatedHost, SUITE } from "../../src/emulated/emulated-host.ts";
import { installHaltingFirmware } from "../../src/emulated/idle-vms.ts";
import { printProgress as print } from "../../src/emulated/progress.ts";
import { StorageBed } from "../../src/emulated/storage-bed.ts";
import { NFS, REPLICATED, SAN } from "../../src/emulated/storage-kinds.ts";
import { ROOT } from "../stand-in-plan.ts";

const POLL = { timeout: 300_000, interval: 4000 };
const VMS = [NFS, SAN, REPLICATED].map(({ name, disk }) => ({
  vm: `on-${name}`,
  disk,
  image: /'(.*)'/.exec(disk.source)?.[1] ?? "",
}));
/** Debian 12's virtnbdbackup skips block devices, with plain libvirt too. */
const BACKED_UP = VMS.map(({ vm }) => vm).filter((vm) => vm === "on-nfs" || SUITE !== "bookworm");

/** The disks of a further VM, which uses all three storages. They bypass the cache, or `vm replicate` would move it. */
const MIXED = ["/var/lib/libvirt/images/mixed.qcow2", "/srv/vms/mixed.qcow2", "/dev/vms/mixed"] as const;
const SPARE = ["/srv/vms/spare.qcow2", "/dev/vms/spare"] as const;

const openImageOf = (vm: string) => `$(virsh -q domblklist ${vm} | awk '{ print $2 }')`;
/** The guests only halt, so QEMU writes for them. */
const write = (vm: string, pattern: number, offset: string) =>
  [`write -P ${pattern} ${offset} 64k`, "flush"]
    .map(
      (line) => `virsh qemu-monitor-command ${vm} --hmp 'qemu-io -d virtio-disk0/virtio-backend "${line}"'`,
    )
    .join("\n");
const expectPatterns = (image: string, first: number, second: number) =>
  `qemu-io -r -f qcow2 -c 'read -P ${first} 0 64k' -c 'read -P ${second} 1M 64k' ${image}`;
/** The manual's backup job. */
const backUp = (vm: string) => `dir=/srv/vms/backup-${vm}
virtnbdbackup -d ${vm} -l auto -o $dir || { mv $dir $dir.$(date +%s) && virtnbdbackup -d ${vm} -l full -o $dir; }`;
const restoreAndCompare = (vm: string) => `virtnbdrestore -i /srv/vms/backup-${vm} -o /root/restored-${vm}
cd /root/restored-${vm}; ${expectPatterns("$(ls -S | head -n 1)", 1, 2)}`;
const said = async (host: EmulatedHost, script: string) => (await host.try(script)).stdout.trim();

// The hosts' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("libvirt's tools on NFS, a SAN and replicated disks", () => {
  let bed: StorageBed;
  let first: EmulatedHost;
  let second: EmulatedHost;
  let firmware: string;

  beforeAll(async () => {
    bed = await StorageBed.build(ROOT);
    await startCluster(bed, print);
    [first, second] = bed.hosts;
    for (const storage of [NFS, SAN]) await storage.setUp(bed);
    firmware = await installHaltingFirmware(bed);
    await first.run("quorate config set libvirt_tools=follow; lvchange -ay vms/web1");
    for (const { vm, disk, image } of VMS) {
      const input = domainXml({ name: vm, disk, hasAppArmor: false, firmware }).replace("'raw'", "'qcow2'");
      await first.run(`qemu-img create -f qcow2 ${image} 16M; cat > /root/${vm}.xml`, { input });
    }
    await first.run(`lvchange -an vms/web1; quorate vm define --stopped --node ${first.id} /root/on-*.xml`);
    await first.run("until [ $(virsh -q list --all | wc -l) = 3 ]; do sleep 1; done");
  });
  afterAll(() => bed?.[Symbol.asyncDispose]());

  it("switches a persistent domain to replicated disks while it runs", async () => {
    await first.run("virsh start on-replicated; quorate vm replicate on-replicated --yes");
    await expect
      .poll(() => said(first, "virsh domblklist on-replicated --inactive"), POLL)
      .toContain("/dev/quorate/");
    await first.run("virsh destroy on-replicated");
    expect(await said(first, "quorate log --level detail -n 500 --json")).toContain("DISKS_SWITCHING");
  });

  it("names the restart of libvirt that snapshots of stopped VMs need", async () => {
    for (const host of bed.hosts) {
      const status = () => said(host, "quorate status --json");
      await expect.poll(status, POLL).toContain("systemctl try-restart");
      await host.run(/systemctl try-restart[^"]*/.exec(await status())?.[0] ?? "false");
      await expect.poll(status, POLL).not.toContain("try-restart");
    }
  });

  it.each(VMS)("edits $vm, and takes a snapshot before and after its start", async ({ vm }) => {
    await first.run(`virt-xml ${vm} --edit --memory memory=20,currentMemory=20
virsh snapshot-create-as ${vm} off; virsh start ${vm}
${write(vm, 1, "0")}; virsh snapshot-create-as ${vm} running`);
  });

  it.each(VMS)("continues an incremental backup of $vm after a live migration", async ({ vm }) => {
    const isBackedUp = BACKED_UP.includes(vm);
    await first.run(`${isBackedUp ? backUp(vm) : `virsh checkpoint-create-as ${vm} virtnbdbackup.0`}
${write(vm, 2, "1M")}; quorate vm move ${vm} ${second.id}`);
    const changed = () => said(second, `virsh checkpoint-dumpxml ${vm} virtnbdbackup.0 --size --no-domain`);
    await expect.poll(changed, POLL).toContain("size='65536'");
    await expect.poll(() => said(first, "virsh -q list --all --name"), POLL).not.toContain(vm);
    if (isBackedUp) await second.run(`${backUp(vm)}; ls $dir/vda.inc.*; ${restoreAndCompare(vm)}`);
  });

  it("has the edits and snapshots on the next host after a power cut", async () => {
    await second.cutPower();
    for (const { vm } of VMS) {
      const script = `virsh -q 'dominfo ${vm}; snapshot-list ${vm} --name'`;
      await expect
        .poll(() => said(first, script), POLL)
        .toMatch(/running[^]*20480 KiB[^]*Persistent: +yes[^]*off\nrunning$/);
    }
  });

  it.each(VMS)("falls back to a full backup of $vm after the crash", async ({ vm }) => {
    await expect
      .poll(() => first.run(`virsh -q checkpoint-list ${vm} --name`), POLL)
      .not.toContain("virtnbdbackup");
    if (!BACKED_UP.includes(vm)) return;
    await first.run(`${backUp(vm)}; ${restoreAndCompare(vm)}`);
    expect(await first.run(`ls /srv/vms/backup-${vm}`)).not.toContain(".inc.");
    // QEMU reverts no disk that has a bitmap.
    await first.run(`virsh checkpoint-delete ${vm} virtnbdbackup.0`);
  });

  it.each(VMS)("reverts $vm to both snapshots and deletes one, as a hold shows", async ({ vm, image }) => {
    await first.run(`virsh snapshot-revert ${vm} running; ${expectPatterns(`-U ${openImageOf(vm)}`, 1, 0)}
virsh snapshot-revert ${vm} off; virsh snapshot-delete ${vm} off`);
    const script = `${expectPatterns(image, 0, 0)} && qemu-img snapshot -c held ${image}`;
    await first.run(`quorate vm hold ${vm} -- sh -c "${script}"`);
    const listed = `quorate vm start --wait ${vm}; virsh qemu-monitor-command ${vm} --hmp info snapshots`;
    expect((await first.run(listed)).match(/ (off|held) /g)).toEqual([" held "]);
  });

  it("has taken none of its own changes for an edit", async () => {
    expect(await said(first, "ls /var/lib/quorate/machines/edits")).toBe("");
  });

  it("refuses to remove the package from under the VMs", async () => {
    expect(await said(first, "dpkg --purge quorate 2>&1")).toContain("quorate vm release");
    await first.run("systemctl is-active quorate");
    await second.boot();
    await untilWhole(bed);
  });

  it("reports a deleted file and a deleted logical volume", async () => {
    const input = domainXml({ name: "mixed", disk: NFS.disk, hasAppArmor: false, firmware }).replace(
      /<disk[^]*<\/disk>/,
      "",
    );
    await first.run(
      `lvcreate --zero n --size 128M --name mixed vms; lvcreate --zero n --size 4M --name spare vms; virsh define /dev/stdin
for disk in ${[...MIXED, ...SPARE].join(" ")}; do
  qemu-img create -f qcow2 $disk 16M; virt-xml mixed --add-device --disk $disk,bus=virtio,driver.type=qcow2,cache=none
done
quorate vm define --stopped --domain mixed; until virsh domblklist mixed | grep quorate-storage; do sleep 1; done
virsh snapshot-create-as mixed all; virsh snapshot-delete mixed all
rm ${SPARE[0]}; lvremove --yes ${SPARE[1]}`,
      { input },
    );
    const status = () => said(first, "quorate status --json");
    for (const disk of SPARE) await expect.poll(status, POLL).toContain(`${disk} of mixed was deleted`);
    await first.run("for disk in vde vdd; do virsh detach-disk mixed $disk --config; done");
    await expect.poll(status, POLL).not.toContain("VM_DISK_MISSING");
  });

  it("releases the running VMs, and says what each still depends on", async () => {
    await first.run(
      "virsh start mixed; quorate vm replicate mixed --yes; cat /run/libvirt/qemu/on-*.pid > /root/pids",
    );
    expect(await second.run("quorate vm release --all --yes")).toMatch(
      /on-nfs keeps.*\n.*NFS client[^]*on-replicated keeps[^]*DRBD device[^]*on-san keeps.*\n.*reservation/,
    );
  });

  it("keeps libvirt's definition in line with an external snapshot and its merge", async () => {
    const disks = () => said(first, "virsh domblklist on-nfs --inactive");
    await first.run("virsh snapshot-create-as on-nfs top --disk-only --no-metadata");
    await expect.poll(disks, POLL).toMatch(/ \/srv\/vms\/.*top$/);
    await first.run("virsh blockcommit on-nfs vda --active --pivot");
    await expect.poll(disks, POLL).not.toContain("top");
  });

  it("removes the DRBD device and the NFS client with one restart", async () => {
    const disks = await first.run(
      `${write("mixed", 3, "0")}; virsh 'destroy mixed; start mixed'; virsh domblklist mixed`,
    );
    expect(disks.match(/\/\S+/g)).toEqual(MIXED);
    await first.run(`virsh destroy mixed; ${expectPatterns(MIXED[0], 3, 0)}`);
    expect(await first.run("ls /run/quorate-drbd/*/drbd.conf /run/quorate-storage/*.net | wc -l")).toBe(
      "2\n",
    );
  });

  it("leaves them running and writing through a purge, and the removal of the reservation", async () => {
    for (const host of bed.hosts) await host.run("dpkg --purge quorate");
    for (const { vm } of VMS) await first.run(write(vm, 3, "0"));
    expect(await first.run("nft list tables")).not.toMatch(/ quorate(_machines)?$/m);
    await first.run(`path=$(lsblk --noheadings --list --paths --inverse --output NAME /dev/vms/web1 | tail -n 1)
for key in $(sg_persist --read-keys $path | grep '^ *0x'); do sg_persist --out --clear --param-rk=$key $path && break; done
sg_turs $path || true; sg_persist --read-reservation $path | grep NO`);
    for (const { vm } of VMS) await first.run(write(vm, 4, "1M"));
    expect(await first.run("cat /run/libvirt/qemu/on-*.pid")).toBe(await first.run("cat /root/pids"));
  });

  it.each(VMS)("restarts $vm with plain libvirt, and with those writes", async ({ vm, image }) => {
    const script = `virsh destroy ${vm}; ${expectPatterns(image, 3, 4)}; virsh snapshot-create-as ${vm} plain
virsh start ${vm}; ${write(vm, 5, "0")}; virsh domblklist ${vm}`;
    expect(await first.run(script)).toContain(` ${image}\n`);
  });

  it("starts and reverts them after a reboot", async () => {
    await first.run("sync");
    await first.cutPower();
    await first.boot();
    await first.run("until mountpoint /srv/vms && lvchange --activate y /dev/vms/web1; do sleep 1; done");
    for (const { vm, image } of VMS) {
      const script = `virsh start ${vm}; ${write(vm, 6, "1M")}; virsh destroy ${vm}; ${expectPatterns(image, 5, 6)}
virsh snapshot-revert ${vm} running; virsh destroy ${vm}; ${expectPatterns(image, 1, 0)}`;
      expect(await first.try(script)).toMatchObject({ code: 0 });
    }
  });
});
