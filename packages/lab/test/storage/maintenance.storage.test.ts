/** A rolling reboot and a shutdown of two hosts with a witness, under a VM with replicated disks. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { startCluster, untilWhole } from "../../src/emulated/cluster.ts";
import { LIMIT_MS } from "../../src/emulated/emulated-host.ts";
import { hostOf, startWriters } from "../../src/emulated/failover.ts";
import { printProgress as print } from "../../src/emulated/progress.ts";
import { StorageBed } from "../../src/emulated/storage-bed.ts";
import { REPLICATED } from "../../src/emulated/storage-kinds.ts";
import type { WriterVm } from "../../src/emulated/writer-vm.ts";
import { ROOT } from "../stand-in-plan.ts";

let bed: StorageBed;
let vm: WriterVm;

describe.runIf(process.arch === "x64")("a VM with replicated disks", () => {
  beforeAll(async () => {
    bed = await StorageBed.build(ROOT);
    await startCluster(bed, print);
    [vm] = (await startWriters(bed, [REPLICATED], { hasAppArmor: true }, print)) as [WriterVm];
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
    const home = hostOf([vm]);
    print(await master.run("quorate node reboot --all --yes --no-wait"));
    for (const host of [bed.other(master), master]) {
      await host.untilOff();
      await host.boot();
      vm.listen(host);
    }
    print(await bed.other(master).run("quorate node reboot --follow"));
    expect(await vm.untilWrites(home, Date.now())).toMatchObject({ run: 1 });
    expect(await vm.check()).toEqual({ lost: [], late: [] });
    await vm.compareCopies(home);
  });

  it.for([
    ["the second copy's host", 2],
    ["its last host", 3],
  ] as const)("starts after a shutdown with only %s, and has every write", async ([which, run]) => {
    const home = hostOf([vm]);
    const first = which === "its last host" ? home : bed.other(home);
    await home.run("quorate shutdown --yes --within 4m");
    await Promise.all(bed.hosts.map((host) => host.untilOff()));
    await first.boot();
    vm.listen(first);
    await expect.poll(() => vm.acknowledged.at(-1)?.run, { timeout: LIMIT_MS }).toBe(run);
    await bed.other(first).boot();
    vm.listen(bed.other(first));
    await untilWhole(bed);
    expect(await vm.check()).toEqual({ lost: [], late: [] });
    await vm.compareCopies(first);
  });
});
