/** A NIC, a disk and a medium that are added to a running VM are as safe as those from its start. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { isNotOurs } from "../../src/chaos/faults/host.ts";
import { DEFINITION_DIRECTORY, guestOf } from "../../src/guest/guests.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";
import { bootNameOf } from "../support/boot-name.ts";
import { type Notifications, startNotifications } from "../support/notifications.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";

const POLL = { timeout: LIMIT_MS, interval: 1000 };
const { mac, address } = guestOf(1);
/** The guest uses the disk and the NIC in the lowest slots, so after a reset it uses the attached ones. */
const LAST_SLOTS = `s,<target dev='vda'[^>]*>,&<address type='pci' slot='0x10'/>,; /on_reboot/d
s,<mac [^>]*>,<address type='pci' slot='0x11'/>,
s,</devices>,<disk type='file' device='cdrom'><target dev='hdc' bus='ide'/></disk>&,`;
const IDLE = `<domain type='qemu'><name>idle</name><memory unit='MiB'>16</memory><os><type>hvm</type></os>
<features><acpi/></features><devices><disk type='file'><driver type='qcow2'/><source file='/var/lib/a.qcow2'/>
<target dev='vda'/></disk></devices></domain>`;
const SPARE = `<domain type='qemu'><name>spare</name><memory unit='MiB'>16</memory><os><type>hvm</type></os>
<features><acpi/></features><devices><disk type='file' device='cdrom'><target dev='hdc' bus='ide'/></disk></devices></domain>`;

let product: ProductLab;
let notifications: Notifications;
let home = 2;
let boot = "";

const run = (script: string) => product.shell(home, `set -e; cd ${DEFINITION_DIRECTORY}; ${script}`);
const shown = async (vm: string): Promise<unknown> => JSON.parse(await run(`quorate vm show ${vm} --json`));
const problem = async (code: string) =>
  (await product.status(home))?.degraded.find((each) => each.code === code);
const notified = () => notifications.received.flatMap(({ codes }) => codes);
const gatedTaps = async () => (await run("ip -o link")).match(/vnet\d+(?=:.* group \d{10} )/g) ?? [];
const plan = async (): Promise<unknown> =>
  JSON.parse(await run(`quorate plan --if 'node ${home} down' --json || true`));
const withSpare = (): unknown => expect.arrayContaining([expect.objectContaining({ vm: "spare" })]);

async function followRemedy(code: string, notifiedAs: string): Promise<string> {
  await expect.poll(notified, POLL).toContainEqual(expect.stringMatching(notifiedAs));
  const command =
    /: (quorate [^:"]*)"/.exec(await run(`quorate status --json | grep -A9 ${code}`))?.[1] ?? "false";
  await run(command);
  await expect.poll(() => problem(code), POLL).toBeUndefined();
  return command;
}

describe.runIf(process.arch === "x64")("devices that are added to a running VM", { timeout: 300_000 }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("hotplug", { ...SIDE_BY_SIDE, tokenMs: 6000, guests: 2 });
    await product.converged();
    notifications = await startNotifications(product);
    await run(
      `quorate config set libvirt_tools=follow; sed "${LAST_SLOTS}" vm1.xml | quorate vm define --node 2 -`,
    );
  });
  afterAll(async () => {
    await product.down();
    notifications.stop();
  });

  it("keep its failover", async () => {
    await expect.poll(() => run("virsh list --persistent --state-running"), POLL).toContain("vm1");
    expect(await run("virsh dumpxml vm1")).toContain("property=werror");
    await run("virsh 'destroy vm1; start vm1'");
    await bootNameOf(product, 1);
    await run(`sed -n '/<disk/,/<.disk/{s/vda/vdb/;p}' vm2.xml > /tmp/disk.xml; truncate -s 1M /var/lib/t.iso
virsh attach-device vm1 /tmp/disk.xml --live --config
virsh change-media vm1 hdc /var/lib/t.iso --insert --live --config
virsh attach-interface vm1 bridge vmbr0 --model virtio --mac ${mac} --live --config; virsh reset vm1`);
    await expect.poll(gatedTaps, POLL).toHaveLength(1);
    boot = await bootNameOf(product, 1);
    await expect.poll(() => shown("vm1"), POLL).toMatchObject({ obstacles: [], troubles: [] });
  });

  it("give the guest no I/O error while its gate is closed", async () => {
    for (const node of [4, 8]) await product.lab.cut(node);
    await expect.poll(() => run("virsh domstate vm1"), POLL).toContain("paused");
    await product.lab.heal();
    await expect.poll(() => run("virsh domstate vm1"), POLL).toContain("running");
    expect(await bootNameOf(product, 1)).toBe(boot);
    expect(await run("cat /var/log/quorate-guests/vm1.log")).not.toContain("I/O error");
  });

  it("move with the VM", async () => {
    await run("quorate vm move vm1 4");
    home = 4;
    expect([await bootNameOf(product, 1), (await gatedTaps()).length]).toEqual([boot, 1]);
    await run(`ss -K dport = :${guestOf(2).diskPort}; nft flush ruleset`);
    await expect.poll(() => run("nft list ruleset"), POLL).toContain("tap_group");
    expect(await bootNameOf(product, 1)).toBe(boot);
    expect(await run("cat /var/log/quorate-guests/vm1.log")).not.toContain("I/O error");
  });

  it("let it resume from a saved state", async () => {
    await run("virsh managedsave vm1");
    await expect.poll(() => shown("vm1"), POLL).toMatchObject({ wanted: "stopped", state: "stopped" });
    await run("virsh start vm1");
    await expect.poll(gatedTaps, POLL).toHaveLength(1);
    expect(await bootNameOf(product, 1)).toBe(boot);
  });

  it("need not be in the definition for a restore or a revert", async () => {
    await run(`for each in a b; do qemu-img create -f qcow2 /var/lib/$each.qcow2 1M; done
echo "${IDLE}" | quorate vm define -`);
    await expect.poll(() => run("virsh list --persistent --state-running"), POLL).toContain("idle");
    await run(`virsh attach-disk idle /var/lib/b.qcow2 vdb --subdriver qcow2 --live
virsh attach-interface idle bridge vmbr0 --model virtio --live; virsh snapshot-create-as idle first`);
    for (const [stop, resume] of [
      ["save idle /tmp/saved", "restore /tmp/saved"],
      ["destroy idle", "snapshot-revert idle first"],
    ]) {
      await run(`virsh ${stop}`);
      await expect.poll(() => shown("idle"), POLL).toMatchObject({ wanted: "stopped", state: "stopped" });
      expect(await run(`virsh ${resume}; virsh dumpxml idle`)).toMatch(/b\.qcow2[^]*<interface/);
      await expect.poll(() => shown("idle"), POLL).toMatchObject({ state: "running" });
    }
    await run("virsh destroy idle");
  });

  it("are cut off with a host that hangs, and the VM fails over", async () => {
    const [old, ping] = [home, ["ping", "-c1", "-W1", address]];
    await product.lab.freeze(old, isNotOurs);
    await expect.poll(async () => (await product.lab.exec("client", ping)).code, POLL).not.toBe(0);
    home = 2;
    expect(await bootNameOf(product, 1)).not.toBe(boot);
    await product.lab.thaw(old);
    expect(notified()).not.toContain("failover_ended");
  });

  it("are reported if they end failover, until that is accepted", async () => {
    home = Number(/"node": *(\d+)/.exec(await run("quorate vm show vm1 --json"))?.[1]);
    await run(
      `echo "<interface type='user'/>" > /tmp/nic.xml; virsh attach-device vm1 /tmp/nic.xml --live --config`,
    );
    expect(await followRemedy("failover_ended", "failover_ended|VM_EDIT_ENDS_FAILOVER")).toContain(
      "vm define",
    );
  });

  it("are refused if libvirt rejects them, so that the plan stays true", async () => {
    await run(`echo "${SPARE}" | quorate vm define --node ${home} -`);
    await expect.poll(() => run("virsh list --persistent --state-running"), POLL).toContain("spare");
    const mistype = `quorate vm dumpxml spare | sed 's/bus=.ide./bus="IDE"/' | quorate vm define -`;
    await expect(run(mistype)).rejects.toThrow(/rejects\s+the\s+definition.*IDE/s);
    expect(await run("quorate vm dumpxml spare")).not.toContain("IDE");
    await expect.poll(plan, POLL).toMatchObject({ placed: withSpare() });
  });

  it("are reported if the VM then fits on no host, until that is undone", async () => {
    await run("virsh setmaxmem spare 960G --config");
    await expect.poll(() => problem("failover_ended"), POLL).toBeDefined();
    expect(await plan()).toMatchObject({ left: withSpare() });
    const aboutSpare = () =>
      notifications.received.flatMap(({ vms, codes }) => (vms.includes("spare") ? codes : []));
    await expect.poll(aboutSpare, POLL).toContain("failover_ended");
    await run("virsh setmaxmem spare 16M --config");
    await expect.poll(() => problem("failover_ended"), POLL).toBeUndefined();
    await expect.poll(plan, POLL).toMatchObject({ placed: withSpare() });
  });

  it("keep a drain from waiting for a VM that has got a local disk", async () => {
    await run(
      "quorate vm stop --wait vm1; truncate -s 1M /var/lib/c.raw; virsh attach-disk spare /var/lib/c.raw vdc --live",
    );
    await expect.poll(() => shown("spare"), POLL).toMatchObject({ storage: "shared", hasLocalDisk: true });
    expect(JSON.parse(await run(`quorate node drain ${home} --json`))).toMatchObject({ left: ["spare"] });
  });
});
