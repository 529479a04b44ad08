/** A rolling reboot, a shutdown and `vm release` on two hosts with a witness, under a VM with replicated disks and one that needs a watchdog. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { startCluster, untilWhole } from "../../src/emulated/cluster.ts";
import { type EmulatedHost, LIMIT_MS } from "../../src/emulated/emulated-host.ts";
import { hostOf, startWriters } from "../../src/emulated/failover.ts";
import { printProgress as print } from "../../src/emulated/progress.ts";
import { StorageBed } from "../../src/emulated/storage-bed.ts";
import { NBD, REPLICATED } from "../../src/emulated/storage-kinds.ts";
import { WriterVm } from "../../src/emulated/writer-vm.ts";
import { ROOT } from "../stand-in-plan.ts";

let bed: StorageBed;
let vm: WriterVm;
let ungated: WriterVm;

const watchdogOf = (host: EmulatedHost) => host.run("cat /sys/class/watchdog/watchdog0/state");

/** The gates do not cover a user network, so this VM arms the watchdog of its host. */
async function startUngated(host: EmulatedHost): Promise<void> {
  await NBD.setUp(bed);
  for (const each of bed.hosts)
    await each.run("echo softdog > /etc/modules-load.d/softdog.conf; modprobe softdog; sync");
  await host.run("{ quorate config show; cat; } > /tmp/new.conf; quorate config apply /tmp/new.conf", {
    input: "fencing {\nwatchdog {\nsoftdog: yes\n}\n}\n",
  });
  await untilWhole(bed);
  ungated = new WriterVm(bed, NBD, { hasAppArmor: false });
  const withUserNetwork = `sed "s|'bridge'><source bridge='vmbr0'/>|'user'>|" ${await ungated.install(host)}`;
  await host.run(`${withUserNetwork} | quorate vm define - --node ${host.id}`);
  await ungated.untilWrites(host, 0);
}

async function untilCleanlyOff(host: EmulatedHost): Promise<void> {
  await host.untilOff();
  expect(host.console).toMatch(/reboot: (Restarting system|Power down)\s*$/);
  expect(host.console).not.toMatch(/softdog: Initiating/);
  expect(host.console).not.toMatch(/Failed unmounting.*images|Could not detach (DM|loopback \S+\d{6})/);
}

async function boot(host: EmulatedHost): Promise<void> {
  await host.boot();
  for (const each of [vm, ungated]) each.listen(host);
}

describe.runIf(process.arch === "x64")("a VM with replicated disks, beside one under a watchdog", () => {
  beforeAll(async () => {
    bed = await StorageBed.build(ROOT);
    await startCluster(bed, print);
    const small = { ...REPLICATED, diskBytes: 16 * 1024 ** 2 };
    [vm] = (await startWriters(bed, [small], { hasAppArmor: true }, print)) as [WriterVm];
    await startUngated(hostOf([vm]));
  });
  afterAll(() => bed?.[Symbol.asyncDispose]());

  it("is left alone by the self-test, which passes under AppArmor", async () => {
    const host = hostOf([vm]);
    const profiles = () => host.run("ls /etc/apparmor.d/libvirt; virsh -q list --all");
    const before = await profiles();
    expect((await host.run("quorate self-test")).match(/^passed/gm)).toHaveLength(3);
    expect(await profiles()).toBe(before);
  });

  it("runs through a rolling reboot, and ends where it began", async () => {
    const { master } = await untilWhole(bed);
    const home = hostOf([vm, ungated]);
    expect(await watchdogOf(home)).toBe("active\n");
    print(await master.run("quorate node reboot --all --yes --no-wait"));
    for (const host of [bed.other(master), master]) {
      await untilCleanlyOff(host);
      await boot(host);
    }
    print(await bed.other(master).run("quorate node reboot --follow"));
    for (const each of [vm, ungated]) {
      expect(await each.untilWrites(home, Date.now())).toMatchObject({ run: 1 });
      expect(await each.check()).toEqual({ lost: [], late: [] });
    }
    expect([await watchdogOf(home), await watchdogOf(bed.other(home))]).toEqual(["active\n", "inactive\n"]);
    await vm.compareCopies(home);
  });

  it.for([
    ["the second copy's host", 2],
    ["its last host", 3],
  ] as const)("starts after a shutdown with only %s, and has every write", async ([which, run]) => {
    const home = hostOf([vm]);
    const first = which === "its last host" ? home : bed.other(home);
    await home.run("quorate shutdown --yes --within 4m");
    await Promise.all(bed.hosts.map(untilCleanlyOff));
    await boot(first);
    await expect.poll(() => vm.acknowledged.at(-1)?.run, { timeout: LIMIT_MS }).toBe(run);
    // The watchdog is proof only for the VM's last host. Any other missing host may have been given the VM since.
    if (first === home) await first.run(`quorate node confirm-off ${bed.other(home).id} --yes`);
    await expect.poll(() => ungated.acknowledged.at(-1)?.run, { timeout: LIMIT_MS }).toBe(run);
    await boot(bed.other(first));
    await untilWhole(bed);
    for (const each of [vm, ungated]) expect(await each.check()).toEqual({ lost: [], late: [] });
    await vm.compareCopies(first);
  });

  it("is refused a release before the plan is shown, and is released after the printed remedy", async () => {
    const home = hostOf([vm, ungated]);
    const release = "quorate vm release --all --yes";
    const { stdout, stderr } = await home.try(release);
    const remedy = `quorate vm stop --wait ${ungated.name}`;
    expect([stdout, stderr]).toEqual(["", expect.stringContaining(remedy)]);
    const { run } = await vm.untilWrites(home, Date.now());
    await home.run(`${remedy} && ${release}`);
    expect(await vm.untilWrites(home, Date.now())).toMatchObject({ run });
    expect(await watchdogOf(home)).toBe("inactive\n");
  });
});
