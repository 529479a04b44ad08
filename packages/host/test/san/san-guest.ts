/** Runs one scenario against the array of array.sh, inside the guest, and prints what it saw as JSON. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { until } from "@quorate/testing";
import { readBlockDevice } from "../../src/storage/san/block-devices.ts";
import { watchKernelPortals } from "../../src/storage/san/kernel-portals.ts";
import { ARRAY_SCENARIOS } from "./array-scenarios.ts";
import { codeOf, shell, write } from "./hosts.ts";
import { a, b, c, clearLun, joinAll, key, setDelay, writes } from "./shared-lun.ts";

/** It must outlast the few commands of a fence, also on a busy computer. */
const DELAY_MS = 20_000;
const START = { by: "start" } as const;

/** Has c write a block that the array holds back, and tells whether it lands after `stop` has returned. */
async function landsLate(stop: () => Promise<unknown>) {
  await joinAll();
  const block = () => shell("dd if=/root/lun0.img bs=4K skip=200 count=1 status=none | sha256sum");
  setDelay(DELAY_MS);
  const options = ["if=/dev/urandom", `of=${c.path(0)}`, "bs=4K", "count=1", "seek=200", "oflag=direct"];
  const [before, writer] = [block(), once(spawn("dd", options, { stdio: "ignore" }), "exit")];
  // The device's status counts the reads and the writes that it holds.
  await until("the write to reach the array", () => / delay 0 [1-9]/.test(shell("dmsetup status lun0")));
  const wasHeld = block() === before;
  await stop();
  const afterStop = block();
  await writer;
  // The change of the table waits for what the device still holds.
  setDelay(0);
  return { wasHeld, landedLate: block() !== afterStop };
}

const SCENARIOS: Record<string, () => Promise<unknown>> = {
  ...ARRAY_SCENARIOS,

  async recognition() {
    const marksOf = async (path: string) => (await a.vm(path)).marks.map(({ luns }) => luns);
    shell("modprobe scsi_debug; udevadm settle");
    const local = `/dev/${shell("ls /sys/bus/pseudo/drivers/scsi_debug/adapter0/host*/target*/*/block")}`;
    const map = a.multipath(0);
    const vm = await a.vm(map);
    const here = await codeOf(a.driver.prepare(vm, START));
    const found = { path: await marksOf(a.path(0)), map: await marksOf(map), local: await marksOf(local) };
    shell("dmsetup remove --retry a0");
    a.multipath(1, "a0");
    const onOtherLun = await codeOf(a.driver.prepare(vm, START));
    shell("dmsetup remove --retry a0");
    const isKernelPortal = watchKernelPortals();
    return {
      ...{ wwid: a.wwid(0), ...found, here, onOtherLun },
      localWwid: readBlockDevice(local)?.wwid,
      probes: [
        (await a.driver.probe(a.wwid(0), 1000)).kind,
        (await a.driver.probe(`naa.${"1".repeat(32)}`, 1000)).kind,
      ],
      portals: [3260, 3261].map((port) => isKernelPortal({ address: "127.0.0.2", port })),
    };
  },

  async volumes() {
    clearLun();
    const [ofA, ofB] = [a.path(1), b.multipath(1)];
    const loop = shell("truncate -s 16M /root/local.img; losetup --find --show /root/local.img");
    a.showToLvm(ofA, loop);
    b.showToLvm(ofB);
    a.lvm(`vgcreate --setautoactivation n vms ${ofA}; lvcreate -an -Zn -L 4M -n web vms`);
    const [vm, isActive] = [await a.vm("/dev/vms/web"), () => existsSync("/dev/vms/web")];
    const active = [isActive()];
    await b.driver.prepare(vm, START);
    await b.driver.prepare(vm, START);
    active.push(isActive());
    const [written, below] = [write("/dev/vms/web"), shell("lsblk -snlo NAME /dev/vms/web").split("\n")[1]];
    await b.restart().release(vm.number);
    await until("the volume to be deactivated", () => !isActive());
    const obstacleOf = async (name: string) => (await a.vm(`/dev/vms/${name}`)).marks[0]?.["obstacle"];
    a.lvm(`lvcreate -s -L 4M -n copy vms/web; lvcreate -an -Zn --type thin-pool --poolmetadataspare n -L 8M -n pool vms
      lvcreate -an -V 4M -n thin vms/pool; vgchange -an vms`);
    const obstacles = {
      snapshot: await obstacleOf("copy"),
      origin: await obstacleOf("web"),
      thin: await obstacleOf("thin"),
    };
    const withSnapshot = await codeOf(b.driver.prepare(vm, START));
    a.lvm(`lvremove -y vms/copy; vgextend vms ${loop}`);
    const spanning = await obstacleOf("web");
    shell(`wipefs -a ${ofA} ${loop}; losetup -d ${loop}; dmsetup remove --retry b1`);
    return {
      isOnLun: vm.marks[0]?.["luns"] === a.wwid(1),
      active,
      written,
      below,
      obstacles: { ...obstacles, spanning },
      withSnapshot,
    };
  },

  async lateWrite() {
    return {
      withoutReset: await landsLate(() => a.scsi.preemptAndAbort(a.path(0), key(a, 1), key(c, 1))),
      fenced: await landsLate(() => a.fence(c, 2)),
    };
  },

  async rejoin() {
    await joinAll();
    const results = [];
    // The second victim is the host that made the reservation.
    for (const [round, victim, fencer] of [
      [1, b, a],
      [2, a, b],
    ] as const) {
      const map = victim.multipath(0);
      const [vm, before] = [await victim.vm(map), [...writes(victim), write(map)]];
      await fencer.fence(victim, 2 * round);
      const fenced = [...writes(victim), write(map), write(map)];
      const others = [...writes(fencer), ...writes(c)];
      const { blocked } = await victim.join(2 * round + 1, vm);
      const [whileRunning, start] = [writes(victim), await codeOf(victim.driver.prepare(vm, START))];
      await victim.join(2 * round + 1);
      results.push({
        before,
        fenced,
        others,
        blocked,
        whileRunning,
        start,
        rejoined: [...writes(victim), write(map)],
      });
      shell(`dmsetup remove --retry ${map}`);
    }
    return results;
  },

  async twoFencers() {
    await joinAll();
    const codes = await Promise.all([a, b].map((host) => codeOf(host.fence(c, 2))));
    return { codes, fenced: writes(c), others: [...writes(a), ...writes(b)] };
  },

  async latePreempt() {
    await joinAll();
    const { blocked } = await b.join(3, await b.vm(b.path(0)));
    const hasHit = await a.scsi.preemptAndAbort(a.path(0), key(a, 1), key(b, 1));
    await a.fence(b, 2);
    return { blocked, hasHit, writes: writes(b) };
  },

  async newPath() {
    await joinAll();
    c.session("login", 2);
    const { blocked } = await c.join(1, await c.vm(c.path(0)));
    const whileRunning = writes(c).sort();
    await c.join(1);
    const afterPause = writes(c);
    await a.fence(c, 2);
    const fenced = writes(c);
    c.session("logout", 2);
    return { blocked, whileRunning, afterPause, fenced };
  },

  /** The array keeps the keys of the earlier logins. */
  async reboot() {
    await joinAll();
    const results = [];
    for (const host of [b, a]) {
      for (const action of ["logout", "login"] as const)
        for (const portal of [1, 2]) host.session(action, portal);
      host.restart();
      const { codes } = await host.join(3);
      const rejoined = writes(host);
      await c.scsi.preemptAndAbort(c.path(0), key(c, 1), key(host, 1));
      await host.join(3);
      results.push({ codes, rejoined, afterLatePreempt: writes(host) });
    }
    await c.fence(a, 4);
    return { results, fenced: writes(a), others: [...writes(b), ...writes(c)] };
  },

  async queuedWrite() {
    await joinAll();
    const map = c.multipath(0);
    const vm = await c.vm(map);
    // This instance was adopted, so its host never prepared it.
    await c.join(1, vm);
    const tell = (message: string) => shell(`dmsetup message ${map} 0 '${message}'`);
    const queueing = [await c.driver.served?.(c.wwid(0))];
    tell("queue_if_no_path");
    tell(`fail_path ${c.path(0)}`);
    const options = ["if=/dev/zero", `of=${map}`, "bs=4K", "count=1", "seek=100", "oflag=direct"];
    const writer = once(spawn("dd", options, { stdio: "ignore" }), "exit");
    queueing.push(await c.driver.served?.(c.wwid(0)));
    const whileQueued = await codeOf(c.restart().release(vm.number));
    tell("fail_if_no_path");
    await writer;
    queueing.push(await c.driver.served?.(c.wwid(0)));
    const afterwards = await codeOf(c.driver.release(vm.number));
    shell(`dmsetup remove --retry ${map}`);
    return { queueing, whileQueued, afterwards };
  },

  async foreignKey() {
    clearLun();
    await c.scsi.register(c.path(0), "0xabc");
    for (const host of [b, a]) await host.join(1);
    const [{ codes }, fence] = [await a.join(1), await codeOf(a.fence(b, 2))];
    return {
      codes,
      fence,
      reservation: await a.scsi.readReservation(a.path(0)),
      writes: [...writes(b), ...writes(c)],
    };
  },

  async lostReservation() {
    await joinAll();
    await a.fence(c, 2);
    clearLun();
    await a.join(2);
    return { fenced: writes(c), own: writes(a) };
  },
};

const scenario = SCENARIOS[process.argv[2] ?? ""];
if (scenario === undefined) throw new Error(`no such scenario: ${process.argv[2]}`);
process.stdout.write(`${JSON.stringify(await scenario())}\n`);
