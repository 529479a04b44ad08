/** VMs that run on without a quorum, under the systemd of stock hosts. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import { MaintenanceBed, POLL } from "./maintenance-bed.ts";

const DISK = "/var/lib/libvirt/images/solo.qcow2";
const SOLO = `<domain type='qemu'><name>solo</name><memory>16384</memory><os><type>hvm</type></os><devices>
<disk type='file' device='disk'><driver type='qcow2'/><source file='${DISK}'/><target dev='vda' bus='virtio'/></disk>
</devices></domain>`;
/** Every lease and its grace have ended by then. */
const LEASE_OVER_MS = 15_000;

let bed: MaintenanceBed;

async function powerOff(host: DebianHost): Promise<void> {
  await host.try("systemctl poweroff");
  await expect.poll(() => host.isOn, POLL).toBe(false);
}

describe.runIf(process.arch === "x64")("three hosts", { timeout: 900_000 }, () => {
  beforeAll(async () => {
    bed = await MaintenanceBed.start(3);
  });
  afterAll(() => bed?.stop());

  it("leave a VM with a local disk running when Quorate stops on its host", async () => {
    const host = bed.hosts.host(8);
    await host.run(`qemu-img create -q -f qcow2 ${DISK} 16M; quorate vm define -`, { input: SOLO });
    const isMarked = () => host.run("quorate vm list");
    await expect.poll(isMarked, POLL).toMatch(/^solo .* running .* runs on +no: local disk$/m);
    const look = () => host.run("virsh domid solo; virsh domstate solo");
    const before = await look();
    await host.run("systemctl stop quorate");
    expect(await look()).toBe(before);
    await host.run("systemctl start quorate");
    expect(await bed.settle()).toEqual([1, 1, 1]);
    expect(await look()).toBe(before);
    await host.run("quorate vm stop solo --force --wait; quorate vm forget solo --yes");
  });

  it("shut every guest down when they are powered off one after the other", async () => {
    const [second, last] = [bed.hosts.host(4), bed.hosts.host(8)];
    await powerOff(bed.first);
    await powerOff(second);
    const fromMs = Date.now() + LEASE_OVER_MS;
    for (const vm of ["vm1", "vm2", "vm3"]) {
      const answer = await bed.guests.waitFor(
        ({ guest, sentMs }) => guest === vm && sentMs > fromMs,
        POLL.timeout,
      );
      expect(answer, vm).not.toBeNull();
    }
    await powerOff(last);
    await Promise.all(bed.cluster.map((host) => host.boot()));
    expect(await bed.settle()).toEqual([2, 2, 2]);
    const log = await last.run("quorate log -n 1000");
    expect(log.match(/VM_SHUTTING_DOWN/g)?.length).toBeGreaterThanOrEqual(3);
    expect(log).not.toMatch(/VM_PAUSED_UNCONFIRMED|web\d is being forced off/);
  });
});
