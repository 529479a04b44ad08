/** What administrators do with shared storage, on one cluster of hosts with Debian's own kernel. Each test can run alone. */
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { WRITER_DISK_BYTES } from "../../src/emulated/block-writer.ts";
import { RELOCATE_AFTER_MS, recentLogs, startCluster, untilWhole } from "../../src/emulated/cluster.ts";
import { moveIntoContainer, moveOutOfContainer } from "../../src/emulated/container.ts";
import { failOver } from "../../src/emulated/failover.ts";
import { CLUSTER_CUT, HANG, POWER_CUT } from "../../src/emulated/faults.ts";
import { printProgress as print } from "../../src/emulated/progress.ts";
import { StorageBed } from "../../src/emulated/storage-bed.ts";
import { CLOUD_IMAGE, follow, NFS, SAN } from "../../src/emulated/storage-kinds.ts";
import { WriterVm } from "../../src/emulated/writer-vm.ts";
import { ROOT } from "../stand-in-plan.ts";

const IMAGES = "/var/lib/libvirt/images";
const SQUASHED = "/srv/squashed";

const cdrom = (name: string) =>
  `<disk type='file' device='cdrom'><source file='${IMAGES}/${name}.iso'/><target dev='hda'/></disk>`;

let bed: StorageBed;
let nfsSetUp: Promise<void> | undefined;

const setUpNfs = () => (nfsSetUp ??= NFS.setUp(bed));

let squashedSetUp: Promise<void> | undefined;

async function exportWithRootSquash(): Promise<void> {
  const adapt = (text: string) =>
    text.replaceAll("/srv/vms", SQUASHED).replace("no_root_squash", "root_squash");
  await follow(bed, "nfs-server", (text) => adapt(text).replace("vms.exports", "squashed.exports"));
  await bed.server.run(`chmod 1777 ${SQUASHED}`);
  await follow(bed, "nfs-hosts", adapt);
}

/** Returns a VM that is to move onto NFS, and its definition. Its disk and a medium are on the first host. */
async function installForNfs(name: string): Promise<{ vm: WriterVm; definition: string }> {
  await (squashedSetUp ??= exportWithRootSquash());
  const [path, local] = [`${SQUASHED}/${name}.raw`, `${IMAGES}/${name}.raw`];
  await bed.server.run(`truncate -s ${WRITER_DISK_BYTES} ${path}`);
  const disk = { type: "file", source: `<source file='${local}'/>` } as const;
  const vm = new WriterVm(bed, { ...NFS, name, disk, image: { path, offset: 0 } }, { hasAppArmor: true });
  const definition = await vm.install(bed.hosts[0]);
  await bed.hosts[0].run(`cp --sparse=always ${path} ${local}; head -c 64K /dev/urandom > ${IMAGES}/${name}.iso
sed -i "s|</devices>|${cdrom(name)}&|" ${definition}`);
  await bed.server.run(`rm ${path}`);
  return { vm, definition };
}

/** Types a page's steps from the VM's definition to its failover, which brings web1 from node 4 to node 2. */
async function expectPageToWork(kind: string, fencing: string): Promise<void> {
  const [first, second] = bed.hosts;
  const onSecond = (text: string) =>
    text.replace("--memory 2048", "--memory 32").replace("define web1.xml", `$& --node ${second.id}`);
  await follow(bed, `${kind}-vm`, onSecond);
  await second.run("until virsh list --state-running | grep -q web1; do sleep 1; done");
  // It is unknown until the other host has checked what the VM needs.
  await first.run("while quorate vm list | grep -q '^web1 .* unknown$'; do sleep 1; done");
  const checked = await follow(bed, `${kind}-check`);
  expect(checked).toMatch(new RegExp(` ${kind} +${fencing} +all hosts +web1$`, "m"));
  expect(checked).toMatch(/^web1 .* yes$/m);
  await follow(bed, "storage-failover", (text) => text.replace("--host-loss 4", "$& --yes"));
  await first.run("until virsh list --state-running | grep -q web1; do sleep 1; done");
  await untilWhole(bed);
  expect(await second.run("virsh list --name")).not.toContain("web1");
  await first.run("quorate vm forget web1");
}

// The hosts' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("on hosts with their own kernel", () => {
  beforeAll(async () => {
    bed = await StorageBed.build(ROOT);
    await startCluster(bed, print);
  });
  afterAll(() => bed?.[Symbol.asyncDispose]());
  beforeEach(({ onTestFailed }) => onTestFailed(async () => print(await recentLogs(bed))));

  it("one command takes a running VM on a cloud image to a failover without a lost write", async () => {
    const [first, second] = bed.hosts;
    const vm = new WriterVm(bed, CLOUD_IMAGE, { hasAppArmor: false });
    await first.run(`sed -i "s|'raw' cache='none'|'qcow2'|; s|</devices>|${cdrom("seed")}&|" ${await vm.install(first)}
head -c 64K /dev/urandom > ${IMAGES}/seed.iso
qemu-img create -f qcow2 -F raw -b ${CLOUD_IMAGE.backingFile} ${IMAGES}/${vm.name}.qcow2
virsh define /root/${vm.name}.xml; virsh start ${vm.name}`);
    await vm.untilWrites(first, 0);
    // The work may still cost the emulated host its lease for some seconds.
    await first.run("quorate config set relocate_after=60s");
    print(await follow(bed, "adopt-replicated", (text) => text.replaceAll("web1", vm.name)));
    await first.run(`quorate config set relocate_after=${RELOCATE_AFTER_MS}ms`);
    expect(await vm.untilWrites(second, Date.now())).toMatchObject({ run: 1 });
    expect(await second.run(`virsh dumpxml ${vm.name}`)).toMatch(/cache='none'[^]*\/dev\/quorate\//);
    await first.run(
      `until quorate vm list | grep '^${vm.name} .* yes$' | grep -qv 'runs on'; do sleep 1; done`,
    );
    await Promise.all(bed.hosts.map((host) => host.run("sync")));
    expect((await failOver(bed, [vm], POWER_CUT, print)).vms).toMatchObject([{ lost: [], late: [] }]);
    expect(await first.run(`virsh domblklist ${vm.name}`)).toContain("seed.iso");
    await vm.forget();
  });

  it("the manual leads from an empty server to a failover on NFS", async () => {
    await setUpNfs();
    await expectPageToWork("nfs", "lease");
  });

  it("a running VM on NFS is adopted without a restart, and is fenced from then on", async () => {
    await setUpNfs();
    const [first, second] = bed.hosts;
    const vm = new WriterVm(bed, NFS, { hasAppArmor: true });
    await first.run(`virsh define ${await vm.install(first)}; virsh start ${vm.name}`);
    const before = await vm.untilWrites(first, 0);
    await first.run(`quorate vm adopt ${vm.name} --yes`);
    expect((await vm.untilWrites(second, 0)).run).toBe(before.run);
    expect((await failOver(bed, [vm], HANG, print)).vms).toMatchObject([{ lost: [], late: [] }]);
    await vm.forget();
  });

  it("a running VM moves with its disk onto NFS, and fails over from then on", async () => {
    const [first, second] = bed.hosts;
    const { vm, definition } = await installForNfs("moved");
    await first.run(`quorate vm define ${definition} --node ${first.id}`);
    await vm.untilWrites(first, 0);
    expect(await first.run(`quorate vm move ${vm.name} ${second.id} --with-disks ${SQUASHED}`)).toContain(
      "runs on",
    );
    expect(await vm.untilWrites(second, Date.now())).toMatchObject({ run: 1 });
    await first.run(`until quorate vm list | grep -q '^${vm.name} .* yes$'; do sleep 1; done
while test -e ${IMAGES}/moved.raw; do sleep 1; done`);
    expect((await failOver(bed, [vm], HANG, print)).vms).toMatchObject([{ lost: [], late: [] }]);
    expect(await first.run(`virsh domblklist ${vm.name}`)).toContain(`${SQUASHED}/moved.iso`);
    expect(await bed.server.run(`ls -A ${SQUASHED}`)).not.toContain(".quorate");
    await vm.forget();
  });

  it("a stopped VM moves with its disk onto NFS, and then starts on any host", async () => {
    const [first, second] = bed.hosts;
    const { vm, definition } = await installForNfs("stopped");
    await first.run(`quorate vm define ${definition} --stopped --node ${first.id}
quorate vm move ${vm.name} ${second.id} --with-disks ${SQUASHED}
while test -e ${IMAGES}/stopped.raw; do sleep 1; done
quorate vm policy ${vm.name} --hosts ${first.id}; quorate vm start ${vm.name}`);
    expect(await vm.untilWrites(first, 0)).toMatchObject({ run: 1 });
    await vm.forget();
  });

  it("a VM on NFS fails over to a node in a container, and away from it", async () => {
    await setUpNfs();
    const [first, host] = bed.hosts;
    const path = "/srv/vms/container.raw";
    await bed.server.run(`truncate -s ${WRITER_DISK_BYTES} ${path}`);
    const disk = { type: "file", source: `<source file='${path}'/>` } as const;
    const storage = { ...NFS, name: "container", disk, image: { path, offset: 0 } };
    const vm = new WriterVm(bed, storage, { hasAppArmor: true });
    await vm.start(first);
    await moveIntoContainer(bed, host, "nfs");
    await untilWhole(bed);
    for (const to of [host, bed.other(host)]) {
      const failover = await failOver(bed, [vm], CLUSTER_CUT, print);
      expect([failover.to.name, failover.vms]).toMatchObject([to.name, [{ lost: [], late: [] }]]);
    }
    await moveOutOfContainer(host);
    await untilWhole(bed);
    await vm.forget();
  });

  it("the manual leads from an empty server to a failover on iSCSI", async () => {
    // Installing the package would have started it.
    await bed.server.run("systemctl start tgt");
    await follow(bed, "iscsi-server");
    await expectPageToWork("iscsi", "lease");
    await follow(bed, "iscsi-record");
    for (const host of bed.hosts) await host.run("until : < /dev/tcp/10.0.9.1/3260; do sleep 1; done");
    // The SAN's target needs the same port.
    await bed.server.run("systemctl kill --signal=KILL tgt; systemctl stop tgt");
  });

  it("the manual leads from an empty server to a failover on a SAN", async () => {
    await SAN.setUp(bed);
    await expectPageToWork("san", "reservations");
  });
});
