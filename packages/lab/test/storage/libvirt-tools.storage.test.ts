/** `libvirt_tools: follow` and `vm hold`, with qcow2 on each storage that the host's kernel reaches. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { startCluster } from "../../src/emulated/cluster.ts";
import { domainXml } from "../../src/emulated/domain-xml.ts";
import type { EmulatedHost } from "../../src/emulated/emulated-host.ts";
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
const BACKED_UP = "on-nfs";

/** The guests only halt, so QEMU writes for them. */
const write = (vm: string, pattern: number, offset: string) =>
  [`write -P ${pattern} ${offset} 64k`, "flush"]
    .map(
      (line) => `virsh qemu-monitor-command ${vm} --hmp 'qemu-io -d virtio-disk0/virtio-backend "${line}"'`,
    )
    .join("\n");
const expectPatterns = (image: string, first: number, second: number) =>
  `qemu-io -r -f qcow2 -c 'read -P ${first} 0 64k' -c 'read -P ${second} 1M 64k' ${image}`;
const said = async (host: EmulatedHost, script: string) => (await host.try(script)).stdout.trim();

// The hosts' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("libvirt's tools on NFS, a SAN and replicated disks", () => {
  let bed: StorageBed;
  let first: EmulatedHost;
  let second: EmulatedHost;

  beforeAll(async () => {
    bed = await StorageBed.build(ROOT);
    await startCluster(bed, print);
    [first, second] = bed.hosts;
    for (const storage of [NFS, SAN]) await storage.setUp(bed);
    const firmware = await installHaltingFirmware(bed);
    await first.run("quorate config set libvirt_tools=follow; lvchange -ay vms/web1");
    for (const { vm, disk, image } of VMS) {
      const input = domainXml({ name: vm, disk, hasAppArmor: false, firmware }).replace("'raw'", "'qcow2'");
      await first.run(`qemu-img create -f qcow2 ${image} 64M; cat > /root/${vm}.xml`, { input });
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
  });

  it.each(VMS)("edits $vm, starts it, and takes a snapshot", async ({ vm }) => {
    await first.run(`virt-xml ${vm} --edit --memory memory=20,currentMemory=20; virsh start ${vm}
${write(vm, 1, "0")}; virsh snapshot-create-as ${vm} running`);
  });

  it.each(VMS)("continues an incremental backup of $vm after a live migration", async ({ vm }) => {
    const isBackedUp = vm === BACKED_UP;
    const backUp = `virtnbdbackup -d ${vm} -l auto -o /srv/vms/backup`;
    await first.run(`${isBackedUp ? backUp : `virsh checkpoint-create-as ${vm} virtnbdbackup.0`}
${write(vm, 2, "1M")}; quorate vm move ${vm} ${second.id}`);
    const changed = () => said(second, `virsh checkpoint-dumpxml ${vm} virtnbdbackup.0 --size --no-domain`);
    await expect.poll(changed, POLL).toContain("size='65536'");
    await expect.poll(() => said(first, "virsh -q list --all --name"), POLL).not.toContain(vm);
    if (!isBackedUp) return;
    await second.run(`${backUp}; ls /srv/vms/backup/vda.inc.*; virtnbdrestore -i /srv/vms/backup -o /root/restored
${expectPatterns("/root/restored/*.raw", 1, 2)}`);
  });

  it("has the edits and snapshots on the next host after a power cut", async () => {
    await second.cutPower();
    for (const { vm } of VMS) {
      const script = `virsh -q 'dominfo ${vm}; snapshot-list ${vm} --name'`;
      await expect
        .poll(() => said(first, script), POLL)
        .toMatch(/running[^]*20480 KiB[^]*Persistent: +yes[^]*running$/);
    }
  });

  it("refuses an incremental backup after the crash, and makes a full one", async () => {
    const backUp = `virtnbdbackup -d ${BACKED_UP} -l auto -o`;
    expect((await first.try(`${backUp} /srv/vms/backup`)).code).not.toBe(0);
    for (const { vm } of VMS)
      await expect
        .poll(() => first.run(`virsh -q checkpoint-list ${vm} --name`), POLL)
        .not.toContain("virtnbdbackup");
    await first.run(`${backUp} /root/full; virtnbdrestore -i /root/full -o /root/restored
${expectPatterns("/root/restored/*.raw", 1, 2)}`);
    // QEMU reverts no disk that has a bitmap.
    await first.run(`virsh checkpoint-delete ${BACKED_UP} virtnbdbackup.0`);
  });

  it.each(VMS)("reverts $vm, as qemu-io sees under a hold", async ({ vm, image }) => {
    await first.run(`virsh snapshot-revert ${vm} running; quorate vm stop --wait ${vm}`);
    const script = `${expectPatterns(image, 1, 0)} && qemu-img snapshot -c held ${image}`;
    await first.run(`quorate vm hold ${vm} -- sh -c "${script}"`);
    const listed = `quorate vm start --wait ${vm}; virsh qemu-monitor-command ${vm} --hmp info snapshots`;
    expect(await first.run(listed)).toContain("held");
  });

  it("has taken none of its own changes for an edit", async () => {
    expect(await said(first, "ls /var/lib/quorate/machines/edits")).toBe("");
  });
});
