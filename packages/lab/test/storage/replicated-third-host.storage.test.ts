/** The second copy of a running VM moves between three hosts. The storage server is the third. */
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { PCAP_HEADER_BYTES, REPLICATION_IN_CLEAR } from "../../src/capture.ts";
import { question } from "../../src/cluster/query.ts";
import { recentLogs, startCluster } from "../../src/emulated/cluster.ts";
import { type EmulatedHost, LIMIT_MS } from "../../src/emulated/emulated-host.ts";
import { OTHER_LOOP_DEVICES } from "../../src/emulated/image-disk.ts";
import { printProgress as print } from "../../src/emulated/progress.ts";
import { StorageBed } from "../../src/emulated/storage-bed.ts";
import { REPLICATED } from "../../src/emulated/storage-kinds.ts";
import { WriterVm } from "../../src/emulated/writer-vm.ts";
import { ROOT } from "../stand-in-plan.ts";

let bed: StorageBed;
let vm: WriterVm;
const onOwner = (script: string) => bed.hosts[0].run(script);
const untilCurrentOn = ({ id }: EmulatedHost) =>
  onOwner(`until quorate vm show ${vm.name} | grep -q 'on node ${id}: current'; do sleep 2; done`);
const untilNoCopyOn = (host: EmulatedHost) =>
  host.run(
    `until [ -z "$(find /var/lib/quorate/replication /var/lib/libvirt/images -mindepth 1; ${OTHER_LOOP_DEVICES})" ]; do sleep 1; done`,
  );

async function expectSameInstanceAndData(): Promise<void> {
  expect((await vm.untilWrites(bed.hosts[0], Date.now())).run).toBe(1);
  expect(await vm.check()).toEqual({ lost: [], late: [] });
  await vm.compareCopies(bed.hosts[0]);
}

// The hosts' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("the second copy of a running VM", () => {
  beforeAll(async () => {
    bed = await StorageBed.build(ROOT);
    await startCluster(bed, print, "host");
    vm = new WriterVm(bed, { ...REPLICATED, diskBytes: 16 * 1024 ** 2 }, { hasAppArmor: false });
    const [owner] = bed.hosts;
    await onOwner(`quorate vm define ${await vm.install(owner)} --node ${owner.id}`);
    await vm.untilWrites(owner, 0);
  });
  afterAll(() => bed?.[Symbol.asyncDispose]());
  beforeEach(({ onTestFailed }) =>
    onTestFailed(async () => {
      print(await recentLogs(bed));
      print(await onOwner(`quorate log --level detail --limit 1000 | grep -F ${vm.name}`));
    }),
  );

  it("is not put on a host without DRBD's tools, and the refusal names the package", async () => {
    await bed.server.run("mv /sbin/drbdadm /root");
    const { stderr } = await bed.hosts[0].try(`quorate vm replicate ${vm.name} --to ${bed.server.id} --yes`);
    await bed.server.run("mv /root/drbdadm /sbin");
    expect(stderr).toContain("apt-get install drbd-utils");
  });

  it.each([
    ["/srv/mistyped", "no directory /srv/mistyped"],
    ["/dev/shm", "not on a local disk"],
  ])("is not put in %s", async (directory, why) => {
    const { stderr } = await bed.hosts[0].try(
      `quorate vm replicate ${vm.name} --directory ${directory} --yes`,
    );
    expect(stderr).toContain(why);
  });

  it("is encrypted from its first block on, also after a flush of the policies, until a downgrade is announced", async () => {
    const [owner, peer] = bed.hosts;
    expect((await vm.untilWrites(owner, Date.now())).run).toBe(1);
    const bytesInClear = async (work: () => Promise<unknown>) => {
      const packets = await owner.capture(work, REPLICATION_IN_CLEAR);
      return packets.length - PCAP_HEADER_BYTES;
    };
    const onBoth = (script: string) => Promise.all(bed.hosts.map((host) => host.run(script)));
    const untilRequired = () =>
      onBoth("until ip xfrm policy list dir in | grep -q 'sport 17400'; do sleep 1; done");
    const whileEncrypted = async () => {
      await onOwner(`quorate vm replicate ${vm.name} --to ${peer.id} --yes`);
      await onOwner("ip xfrm policy flush");
      await untilRequired();
      await untilCurrentOn(peer);
      await vm.untilWrites(owner, Date.now());
    };
    expect(await bytesInClear(whileEncrypted)).toBe(0);

    const connections = () => onOwner("dmesg | grep -c 'Handshake successful'");
    const before = await connections();
    await onBoth(`touch /run/quorate/clear-replication
while ip xfrm policy list priority 17400 | grep -q .; do sleep 1; done`);
    const writes = () => vm.untilWrites(owner, Date.now()).then(() => vm.untilWrites(owner, Date.now()));
    expect(await bytesInClear(writes)).toBeGreaterThan(0);
    await onBoth("rm /run/quorate/clear-replication");
    await untilRequired();
    expect(await bytesInClear(writes)).toBe(0);
    expect(await connections()).toBe(before);
    expect(await onOwner("quorate status || true")).not.toContain("DISK_ENCRYPTION_FAILED");
    await expectSameInstanceAndData();
  });

  it("is moved by --to, and the old one is deleted", async () => {
    for (const { id } of [bed.hosts[1], bed.server])
      await onOwner(`quorate vm replicate ${vm.name} --to ${id} --yes`);
    await untilNoCopyOn(bed.hosts[1]);
    await untilCurrentOn(bed.server);
    expect((await vm.untilWrites(bed.hosts[0], Date.now())).run).toBe(1);
  });

  it("is rebuilt when its host stays away, and that host deletes its own when it returns", async () => {
    await onOwner(`quorate config show | sed 's/^\\s*relocate_after:.*/&\\nrebuild_after: 10000/' > /tmp/new.conf
quorate config apply /tmp/new.conf`);
    bed.server.freeze();
    await untilCurrentOn(bed.hosts[1]);
    bed.server.thaw();
    await untilNoCopyOn(bed.server);
    // It may delete its copy before the master has readmitted it.
    await expect
      .poll(async (): Promise<unknown> => JSON.parse(await onOwner(question("status").join(" "))), {
        timeout: LIMIT_MS,
        interval: 2000,
      })
      .toHaveProperty("view.members", expect.arrayContaining([bed.server.id]));
    await expectSameInstanceAndData();
  });

  it("is rebuilt when its host is removed", async () => {
    await onOwner(`quorate vm replicate ${vm.name} --to ${bed.server.id} --yes`);
    await untilNoCopyOn(bed.hosts[1]);
    await onOwner(`quorate node remove ${bed.server.id} --yes`);
    await untilCurrentOn(bed.hosts[1]);
    const logs = await Promise.all(bed.hosts.map((host) => host.run("quorate log --json --limit 1000")));
    expect(logs.join("")).toContain("DISK_SECRETS_REPLACED");
    expect(await onOwner("ip xfrm state list nokeys")).not.toContain(bed.server.address);
    await expectSameInstanceAndData();
  });

  it("stays when its VM is forgotten, and the command says where", async () => {
    const printed = await onOwner(`quorate vm forget ${vm.name}`);
    for (const host of bed.hosts) {
      await host.run(
        `until [ -z "$(ls /var/lib/quorate/replication; ${OTHER_LOOP_DEVICES})" ]; do sleep 1; done`,
      );
      expect(printed).toContain((await host.run(`ls ${REPLICATED.image.path}`)).trim());
    }
  });

  it("is named by vm define, which refuses the original unless forced, if it was kept instead", async () => {
    const [owner, peer] = bed.hosts;
    const define = `quorate vm define /root/${vm.name}.xml --node ${owner.id}`;
    expect(await onOwner(`${define} --stopped`)).not.toContain("old data");
    await onOwner(`quorate vm replicate ${vm.name} --yes; quorate vm start ${vm.name}`);
    await vm.untilWrites(owner, Date.now());
    await onOwner(`quorate vm move ${vm.name} ${peer.id}
quorate vm unreplicate ${vm.name} --yes; quorate vm forget ${vm.name}`);
    await peer.run('while [ -n "$(virsh list --name)" ]; do sleep 1; done');
    const named = new RegExp(`has old data.* on node ${peer.id}`);
    expect(await onOwner(`if ${define} --stopped 2>&1; then exit 1; fi`)).toMatch(named);
    expect(await onOwner(`${define} --stopped --force`)).toMatch(named);
  });
});
