/**
 * Proves the NFS driver on Debian's kernel, with its nfsd, libvirt and AppArmor. It runs on a throwaway host, started by
 * packages/lab/test/storage/nfs-driver.storage.test.ts.
 * Usage: nfs-guest SCENARIO:NFS_VERSION...
 */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { on, once } from "node:events";
import { inspect } from "node:util";
import { readDefinition } from "../../src/definition/read-definition.ts";
import { followDisks } from "../../src/definition/running-disks.ts";
import { privatePath } from "../../src/storage/nfs/exports.ts";
import { toolCommand } from "../../src/tools/run-tool.ts";
import { expiry } from "./expiry.ts";
import { flushed } from "./flushed.ts";
import {
  crashes,
  define,
  destroy,
  disk,
  domain,
  first,
  guestIo,
  holds,
  Host,
  hypervisor,
  leftovers,
  onServer,
  pidOf,
  second,
  sh,
  start,
  timed,
  until,
  untilQueued,
  type Vm,
  WORLD,
} from "./world.ts";

const HOLD_NFS =
  "nft 'table ip slow { chain hold { type filter hook forward priority -1; tcp dport 2049 drop; }; }'";

let version = "";

/** Creates an image on the server, as libvirt does: only its owner may open it. Its first blocks hold the pattern 1. */
async function image(exported = "open", owner = "root"): Promise<string> {
  const path = `/srv/${version}/${exported}/${randomUUID().slice(0, 8)}`;
  await sh(`cd /export; file=${onServer(path)}; qemu-img create -q -f qcow2 $file 64M
    qemu-io -f qcow2 -c 'write -P 1 0 1M' $file; chmod 600 $file; chown ${owner}: $file`);
  return path;
}

/** Starts a VM and closes its gate, so that a write of the pattern 2 waits in its client. */
async function cutOffWhileWriting(path: string): Promise<Vm> {
  const vm = await define(disk(path));
  await start(vm);
  await first.closeGate(vm);
  await guestIo(vm, "aio_write -P 2 0 256k");
  await untilQueued(vm);
  return vm;
}

/** Keeps an image open for writing on a host, until the returned function is called. */
async function holdOpen(host: Host, vm: Vm, path: string) {
  const writer = spawn(...toolCommand(host.context, host.qemuIo(vm, path)), {
    stdio: ["pipe", "pipe", "inherit"],
  });
  await once(writer.stdout, "data");
  return async () => {
    writer.stdin.end("write -P 9 512k 256k\n");
    equal((await once(writer, "exit"))[0], 0);
  };
}

/** Lists the mounts on which the VM's process has files open for writing. */
async function writtenMounts({ vm }: Vm): Promise<string[]> {
  const text = await sh(`cd /proc/$(cat /run/libvirt/qemu/${vm}.pid)
    for id in $(cat fdinfo/* | grep -A1 '^flags:.*2$' | sed -n 's/^mnt_id:\\s*//p'); do
      grep "^$id .* - nfs" mountinfo | cut -d ' ' -f 3
    done | sort -u`);
  return text.trim().split("\n");
}

const deviceOf = async (path: string) => (await sh(`findmnt -n -o MAJ:MIN -T ${path} | tail -n 1`)).trim();

/** Begins to prepare the VM, and resolves when its mount waits for packets that the table "slow" drops. */
async function hangInMount(vm: Vm): Promise<{ preparing: Promise<void> }> {
  await sh(HOLD_NFS);
  const preparing = first.storage.prepare(vm, null);
  const connections = `nsenter --net=/run/quorate-storage/${vm.number}.net ss -Ht state syn-sent || true`;
  await until("the mount to connect", async () => (await sh(connections)) !== "");
  return { preparing };
}

const SCENARIOS: Record<string, () => Promise<void>> = {
  async failover() {
    const path = await image();
    const vm = await cutOffWhileWriting(path);
    deepEqual([vm.warnings, readDefinition(vm.xml, vm.vm, []).obstacles], [[], []]);
    // QEMU does not wait for a lock, so this fails if the old instance's are still there.
    await second.attach(vm);
    await second.write(vm, path, 3);
    await destroy(vm);
    equal(await leftovers(vm), "");
    await first.open(vm);
    await second.write(vm, path, 4);
    await second.release(vm);
    await start(vm);
    await first.storage.reconnect(vm);
    await guestIo(vm, "write -P 5 256k 256k");
    ok((await holds(path, 4)) && (await holds(path, 5, "256k")));
    await destroy(vm);
  },

  /** The control for `failover`: the old write does land if the gate opens again without a release. */
  async unfenced() {
    const path = await image();
    const vm = await cutOffWhileWriting(path);
    await second.attach(vm);
    await second.write(vm, path, 3);
    ok(await holds(path, 3));
    await first.open(vm);
    await first.storage.reconnect(vm);
    await until("the late write", () => holds(path, 2));
    await destroy(vm);
    await second.release(vm);
  },

  flushed: async () => flushed(await image()),

  /** A late renewal closes the gate for a moment, and its reopening resets the VM's connections. */
  async reopening() {
    const path = await image();
    const vm = await define(disk(path));
    await first.open(vm);
    const { preparing } = await hangInMount(vm);
    await first.storage.reconnect(vm);
    await sh("nft delete table slow");
    await preparing;
    await first.write(vm, path, 2);
    ok(await holds(path, 2));
    await first.release(vm);
  },

  /** The target of a live migration loses its lease while it mounts. */
  async aborted() {
    const path = await image();
    const vm = await define(disk(path));
    await first.open(vm);
    const { preparing } = await hangInMount(vm);
    await Promise.all([first.storage.abort(vm.number), rejects(preparing, /was cut off from NFS/)]);
    await sh("nft delete table slow");
    await first.release(vm);
    equal(await leftovers(vm), "");
    await first.open(vm);
    await first.storage.prepare(vm, null);
    await first.write(vm, path, 2);
    ok(await holds(path, 2));
    await first.release(vm);
  },

  /** The gate closes while qemu-img has the image open. A stand-in keeps it open for as long as the test needs. */
  async abortedRead() {
    const vm = await define(disk(await image()));
    await first.open(vm);
    const standIn = "/usr/local/bin/qemu-img";
    await sh(`printf '#!/bin/sh\\nshift 5; exec sleep 600 < "$1"\\n' > ${standIn}; chmod 755 ${standIn}`);
    const preparing = first.storage.prepare(vm, null);
    await until("the image to be open", async () => (await sh("pgrep -fx 'sleep 600' || true")) !== "");
    await sh(`rm ${standIn}`);
    await sh(HOLD_NFS);
    await Promise.all([first.storage.abort(vm.number), rejects(preparing, /was cut off from NFS/)]);
    await sh("nft delete table slow");
    await first.release(vm);
    equal(await leftovers(vm), "");
  },

  async outages() {
    const path = await image();
    const vm = await cutOffWhileWriting(path);
    await until("TCP's back-off", async () =>
      /backoff:[6-9]/.test(await sh(`nsenter --net=/run/quorate-storage/${vm.number}.net ss -Hti`)),
    );
    ok(await holds(path, 1));
    await first.open(vm);
    await timed("after the gate has opened", async () => {
      await first.storage.reconnect(vm);
      await guestIo(vm, "aio_flush");
    });
    ok(await holds(path, 2));
    await sh(`${WORLD} stop-server`);
    await guestIo(vm, "aio_write -P 3 0 256k");
    await sh(`${WORLD} start-server`);
    await timed("after the server's restart", () => until("the write", () => holds(path, 3)));
    await sh("nft flush ruleset");
    await first.open(vm);
    await timed("after a firewall's reload", () => guestIo(vm, "write -P 4 0 256k"));
    ok(await holds(path, 4));
    await destroy(vm);
    // The grace period can outlast this scenario, and the next one could open no file until it ends.
    await sh(`${WORLD} end-grace`);
    // This read waits until the host's own mount has recovered from the restart too.
    await sh(`dd if=${path} iflag=direct count=1 status=none of=/dev/null`);
  },

  expiry: async () => expiry(await image()),

  /** The server's grace period lasts, because a client that is cut off does not reclaim its locks. */
  async stalls() {
    const [path, otherPath] = [await image(), await image()];
    const [vm, other] = [await define(disk(path)), await define(disk(otherPath))];
    const isServed = async () => !(await first.storage.isStalled(vm));
    await start(vm);
    await until("the server to answer", isServed);
    await second.attach(other);
    const closeOther = await holdOpen(second, other, otherPath);
    await second.closeGate(other);
    await sh(`${WORLD} stop-server; ${WORLD} start-server`);
    await guestIo(vm, "aio_write -P 2 0 256k");
    const storage = "10.0.9.1:/export/open";
    await until("a healthy connection", async () =>
      (await first.storage.served(storage)).includes(vm.number),
    );
    for (let times = 0; times < 3; times += 1) ok(!(await isServed()));
    await sh(`${WORLD} end-grace`);
    await timed("after the grace period", () => until("the server to answer again", isServed));
    await until("the write", () => holds(path, 2));
    // A request that still waits must not keep the client from being released.
    await sh(HOLD_NFS);
    ok(!(await isServed()));
    await destroy(vm);
    await sh("nft delete table slow");
    equal(await leftovers(vm), "");
    await Promise.allSettled([closeOther(), second.storage.abort(other.number)]);
  },

  async squashed() {
    const ofRoot = await define(disk(await image("squashed")));
    const [, command = ""] = /: (chown .*)$/.exec(ofRoot.warnings.join()) ?? [];
    await rejects(first.attach(ofRoot), ({ hint }: { hint: string }) => hint.endsWith(command));
    await sh(command);
    await first.attach(ofRoot);
    await first.release(ofRoot);

    const [base, iso] = [await image("squashed", "libvirt-qemu"), await image("squashed", "libvirt-qemu")];
    const top = `${base}-top`;
    await sh(`cd /export/squashed; qemu-img create -q -f qcow2 -F qcow2 -b $(basename ${base}) ${onServer(top)}
      chown libvirt-qemu: ${onServer(top)}; chmod 600 ${onServer(top)}`);
    const cd = `<disk type='file' device='cdrom'><source file='${iso}'/><target dev='hdc' bus='ide'/></disk>`;
    const vm = await define(disk(top) + cd, { hasAppArmor: true });
    deepEqual([vm.warnings, readDefinition(vm.xml, vm.vm, []).obstacles], [[], []]);
    await start(vm);
    match(await sh(`cat /proc/$(cat /run/libvirt/qemu/${vm.vm}.pid)/attr/current`), /^libvirt-.*\(enforce\)/);
    ok((await sh(`virsh domblklist ${vm.vm}`)).includes(iso));
    await guestIo(vm, "write -P 2 0 256k");
    await sh(
      `virsh snapshot-create-as ${vm.vm} backup --disk-only --no-metadata --diskspec vda,file=${top}.backup`,
    );
    await guestIo(vm, "write -P 3 256k 256k");
    await sh(`virsh blockcommit ${vm.vm} vda --active --shallow --pivot`);
    await destroy(vm);
    ok((await holds(top, 2)) && (await holds(top, 3, "256k")) && (await holds(top, 1, "512k")));

    const ofOther = await image("squashed", "libvirt-qemu");
    const other = await define(disk(ofOther));
    await first.attach(other);
    await first.release(other);
    // An NFSv4 server still has the locks of the destroyed instance.
    const unlocked = `driver=qcow2,file.locking=off,file.filename=${onServer(top)}`;
    await sh(`qemu-img rebase --image-opts -u -F qcow2 -b ${ofOther} ${unlocked}`);
    await rejects(first.attach(vm), /a disk of another VM/);
    await first.release(vm);
  },

  async snapshots() {
    const base = await image();
    const top = `${base}-top`;
    await sh(`qemu-img create -q -f qcow2 -F qcow2 -b ${base} ${top}; chmod 600 ${top}`);
    let vm = await define(disk(top));
    await start(vm);
    const own = [await deviceOf(privatePath(vm.number, top))];
    await sh(`virsh snapshot-create-as ${vm.vm} one --disk-only --no-metadata`);
    await guestIo(vm, "write -P 2 0 256k");
    await sh(
      `virsh snapshot-create-as ${vm.vm} two --disk-only --no-metadata --diskspec vda,file=${top}.two`,
    );
    await guestIo(vm, "write -P 3 256k 256k");
    // Until a flush, only QEMU's memory says where the new overlay has this block.
    await guestIo(vm, "flush");
    deepEqual(await writtenMounts(vm), own);

    const [live] = await hypervisor.live([vm.vm]);
    vm = { ...vm, xml: followDisks(vm.xml, live?.xml ?? "", vm.xml) ?? "" };
    const { disks, obstacles } = readDefinition(vm.xml, vm.vm, []);
    const chain = disks.flatMap(({ images }) => images.map(({ source }) => source));
    deepEqual([chain, obstacles], [[`${top}.two`, `${top}.one`, top, base], []]);
    // libvirt opens the second overlay through the host's mount. On NFS 4 that waits until the server has revoked the
    // instance's delegation, which outlasts the timeout of a destroy. The failover-actuator repeats it too.
    const [destroyed] = await Promise.allSettled([destroy(vm)]);
    if (destroyed.status === "rejected") {
      equal((destroyed.reason as { code: string }).code, "HYPERVISOR_DOWN");
      await until("libvirt", async () => !(await sh("virsh list --name")).includes(vm.vm));
      await destroy(vm);
    }
    await start(vm);
    await sh(`virsh blockcommit ${vm.vm} vda --active --base 'vda[3]' --pivot`);
    deepEqual(await writtenMounts(vm), [await deviceOf(privatePath(vm.number, top))]);
    await destroy(vm);
    ok((await holds(top, 2)) && (await holds(top, 3, "256k")));
  },

  async migration() {
    const path = await image();
    const vm = await define(disk(path));
    await first.attach(vm);
    const closeSource = await holdOpen(first, vm, path);
    await second.attach(vm, first.storage.handover(vm.number));
    deepEqual(
      [first, second].map(({ storage }) => storage.handover(vm.number)),
      [{ nfs: "a" }, { nfs: "b" }],
    );
    if (version !== "3") await rejects(second.write(vm, path, 2), /lock/);
    await closeSource();
    await first.release(vm);
    // The target is cut off with its locks, and a start must take over its name too.
    const closeTarget = await holdOpen(second, vm, path);
    await second.closeGate(vm);
    await first.attach(vm);
    await first.write(vm, path, 3);
    await Promise.allSettled([closeTarget(), second.storage.abort(vm.number)]);
    ok((await holds(path, 3)) && (await holds(path, 9, "512k")));
    await first.release(vm);
  },

  async leaving() {
    const path = await image();
    const vm = await define(disk(path));
    await start(vm);
    const pid = await sh(`cat /run/libvirt/qemu/${vm.vm}.pid`);
    // This process stands for a QEMU that is still freeing its memory.
    const asUser = ["setpriv", `--reuid=${vm.user}`, `--regid=${vm.user}`, "--clear-groups"];
    const script = "echo ready; exec sleep 1d";
    const exiting = spawn("nsenter", ["--mount", "--target", pid.trim(), ...asUser, "sh", "-c", script]);
    await once(exiting.stdout, "data");
    await second.attach(vm, first.storage.handover(vm.number));
    await Promise.all([first.storage.leave(vm.number, { isExiting: true }), hypervisor.destroy(vm.vm)]);
    const clients = `nsenter --net=/run/quorate-storage/${vm.number}.net grep -c ^v /proc/net/nfsfs/servers || true`;
    equal((await sh(clients)).trim(), "0");
    await first.closeGate(vm);
    await second.write(vm, path, 2);
    exiting.kill();
    await Promise.all([first.release(vm), second.release(vm)]);
    equal(await leftovers(vm), "");
  },

  async adoption() {
    const [path, uuid] = [await image(), randomUUID()];
    const vm = await define(disk(path), { uuid });
    await hypervisor.start(vm.vm, domain(vm.vm, uuid, disk(path).replace("'qcow2'", "$& cache='none'")), {
      paused: true,
    });
    await second.attach(vm, {});
    await guestIo(vm, "write -P 2 0 256k");
    ok(await holds(path, 2));
    await sh(`setpriv --reuid=${vm.user} --regid=${vm.user} --clear-groups test -w ${onServer(path)}`);
    await hypervisor.destroy(vm.vm);
    await second.release(vm);
  },

  async crashes() {
    const path = await image();
    const vm = await define(disk(path));
    const release = (calls = 1000) => crashes(calls, (storage) => storage.release(vm.number));
    const prepare = (calls = 1000) => crashes(calls, (storage) => storage.prepare(vm, null));
    await first.open(vm);
    let calls = 0;
    for (; await prepare(calls); calls += 1) {
      await release();
      equal(await leftovers(vm), "", `after ${calls} calls of prepare`);
    }
    process.stdout.write(`prepare: ${calls} calls\n`);
    for (let hasDied = true, calls = 0; hasDied; calls += 1) {
      const writer = spawn(...toolCommand(first.context, first.qemuIo(vm, path)));
      const exited = once(writer, "exit");
      // Otherwise the write would wait for qcow2's tables, and never be queued.
      writer.stdin.write("read 0 512\n");
      for await (const [text] of on(writer.stdout, "data")) if (String(text).includes("read 512/512")) break;
      await first.closeGate(vm);
      writer.stdin.write("write -P 2 0 256k\n");
      await untilQueued(vm);
      writer.kill("SIGKILL");
      hasDied = await release(calls);
      await release();
      await exited;
      equal(await leftovers(vm), "", `after ${calls} calls of release`);
      await first.open(vm);
      await prepare();
      ok(await holds(path, 1), `a late write after ${calls} calls of release`);
    }
    await release();
  },

  /** A link that is newer than the definition leads to the host's mount of another export. */
  async links() {
    const [path, other] = [await image(), await image("squashed", "libvirt-qemu")];
    const vm = await define(disk(path));
    await sh(`ln -sf ${other} ${onServer(path)}`);
    await rejects(first.attach(vm), ({ hint }: { hint: string }) => hint.includes("realpath"));
    await first.release(vm);
  },

  /** A new process removes the client of a migration that never came, and watches that of a running VM. */
  async successor() {
    const [orphan, vm] = [await define(disk(await image())), await define(disk(await image()))];
    await first.attach(orphan, {});
    await start(vm);
    const { storage } = new Host("first");
    deepEqual(await storage.review(), []);
    equal(await leftovers(orphan), "");
    await guestIo(vm, "write -P 2 0 256k");
    await until("it is served", async () =>
      (await storage.served("10.0.9.1:/export/open")).includes(vm.number),
    );
    await sh("nft 'table ip other { chain forward { type filter hook forward priority 0; policy drop; }; }'");
    await guestIo(vm, "aio_write -P 3 0 256k");
    await until("the firewall is named", async () => (await storage.review()).length > 0);
    await sh("nft delete table ip other");
    await storage.close();
    await destroy(vm);
    await first.release(orphan);
  },

  async many() {
    const path = await image();
    await sh(`chmod 666 ${onServer(path)}`);
    const vms = [];
    for (let count = 0; count < 50; count += 1) vms.push(await define(disk(path).replace("qcow2", "raw")));
    await first.open(...vms);
    for (let from = 0; from < vms.length; from += 10) {
      const ten = vms.slice(from, from + 10);
      await timed(`prepare ${from} to ${from + 9}`, () =>
        Promise.all(ten.map((vm) => first.storage.prepare(vm, null))),
      );
      process.stdout.write(await sh("grep -E '^(MemAvailable|Slab)' /proc/meminfo"));
    }
    for (const vm of vms)
      await sh(`dd if=${privatePath(vm.number, path)} iflag=direct count=1 status=none of=/dev/null`);
    const ports = await sh(
      `nsenter --target ${pidOf("server")} --net ss -Htn state established 'sport = 2049 and dport < 1024'`,
    );
    ok(ports.split("\n").length > vms.length);
    for (const vm of vms) await first.release(vm);
    // A namespace that the kernel has not emptied yet is kept until a later release.
    const later = await define(disk(await image()));
    await until("the retired namespaces to go", async () => {
      await first.attach(later);
      await first.release(later);
      return (await leftovers(later)) === "";
    });
    for (const vm of vms) equal(await leftovers(vm), "");
  },
};

for (const argument of process.argv.slice(2)) {
  const [name = "", ofArgument = ""] = argument.split(":");
  const scenario = SCENARIOS[name];
  ok(scenario, `no scenario ${name}`);
  version = ofArgument;
  await timed(`passed ${argument}`, scenario).catch((error: unknown) => {
    process.stdout.write(`failed ${argument}: ${inspect(error)}\n`);
    process.exitCode = 1;
  });
}
// A release leaves the removal of the bridge running, which must not overlap with the next run.
await Promise.all([first.storage.close(), second.storage.close()]);
// The gates' tools would keep the process alive.
process.exit();
