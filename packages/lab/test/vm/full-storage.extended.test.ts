import { rmSync } from "node:fs";
import { mentioning } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { command } from "../../src/command.ts";
import { DEFINITION_DIRECTORY, guestOf, STORAGE_ADDRESS } from "../../src/guest/guests.ts";
import { diskPath } from "../../src/guest/storage-host.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";
import { type Notifications, startNotifications } from "../support/notifications.ts";

const POLL = { timeout: 2 * LIMIT_MS, interval: 500 };
const GUEST = guestOf(1);
const LOCAL_DISK =
  "<disk type='file'><source file='/tmp/small/b.raw'/><target dev='vdb' bus='virtio'/></disk>";

let product: ProductLab;
let notifications: Notifications;

const problem = async (wanted: string) =>
  (await product.status(8))?.degraded.find(({ code }) => code === wanted);

// The guest's kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("a VM's storage", { timeout: 300_000 }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("full-storage", { ...SIDE_BY_SIDE, guests: 1 });
    await product.converged();
    notifications = await startNotifications(product);
    await product.shell(
      4,
      `set -e; mount --mkdir -t tmpfs -o size=4m tmpfs /tmp/small; cd /tmp/small
      truncate -s 8M b.raw; chmod 666 b.raw; head -c 4000K /dev/zero > fill
      sed "s|</devices>|${LOCAL_DISK}&|" ${DEFINITION_DIRECTORY}/vm1.xml | quorate vm define -`,
    );
  });

  afterAll(async () => {
    await product.down();
    notifications.stop();
  });

  it("is warned of while it is nearly full", async () => {
    await expect
      .poll(() => problem("storage_low"), POLL)
      .toMatchObject({ message: mentioning("/tmp/small", "node 4", "vm1") });
    expect(await product.shell(8, "quorate storage list")).toMatch(mentioning("NEARLY FULL", "/tmp/small"));
    await product.shell(4, "mount -o remount,size=16m /tmp/small");
    await expect.poll(() => problem("storage_low"), POLL).toBeUndefined();
  });

  it("is called full everywhere, until the guest continues", async () => {
    const fill = await fillStorage();

    const named = mentioning("vm1", "vda", `${STORAGE_ADDRESS}:${GUEST.diskPort}`, "no space");
    await expect.poll(() => problem("machine_waits"), POLL).toMatchObject({ message: named });
    await expect.poll(() => JSON.stringify(notifications.received), POLL).toMatch(named);
    expect(await product.shell(8, "quorate storage list")).toMatch(mentioning(", FULL", "vm1 (disk vda)"));
    const why = await product.shell(8, "quorate why vm:vm1 --json");
    expect(JSON.parse(why)).toMatchObject({ decision: { code: "VM_STORAGE_FULL", message: named } });

    rmSync(fill);
    await expect.poll(() => problem("machine_waits"), POLL).toBeUndefined();
    const codes = (await product.shell(4, "quorate log -n 200 --json")).match(
      /VM_(STORAGE_F[A-Z]+|REACHABLE)/g,
    );
    expect(codes?.slice(-2)).toEqual(["VM_STORAGE_FULL", "VM_STORAGE_FREED"]);
    expect(await product.shell(8, "quorate incident")).toMatch(/Downtime: vm1 /);
  });

  it("does not keep its guest from being stopped", async () => {
    await product.shell(8, "quorate config set shutdown_grace=5000");
    await fillStorage();
    await expect.poll(() => problem("machine_waits"), POLL).toBeDefined();
    await product.shell(8, "quorate vm stop vm1 --timeout 40s");
    expect(await product.shell(4, "quorate log -n 20 --json")).toContain("VM_ENDED_HARD");
  });
});

/** Returns the file that takes up the space. */
async function fillStorage(): Promise<string> {
  const record = product.lab.record();
  const fill = `${diskPath(record, GUEST)}.fill`;
  // The lab's storage keeps its disks in a tmpfs, which is shrunk to what they use.
  const script =
    'cd "${0%/*}"; mount -o "remount,size=$(($(du -sk . | cut -f 1) + 1024))k" "$PWD"; ! cat /dev/zero > "$0"';
  const inside = fill.replace(/^.proc.\d+.root/, "");
  await command(["nsenter", "-t", String(record.storage?.init.pid), "-m", "sh", "-ec", script, inside]);
  return fill;
}
