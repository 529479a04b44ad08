/** Switches a running VM with a real libvirt. Loop devices stand for DRBD's: they too lie on top of the VM's files. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Replication } from "@quorate/contracts";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import {
  isBeingSwitched,
  localDisksOf,
  restoreDisks,
  runningDisks,
  switchDisks,
  withReplication,
  withSwitchedDisks,
} from "../../src/index.ts";
import { RunningDomain } from "../../src/storage/replicated/running-domain.ts";
import { monotonicNowUs } from "../../src/tools/host-context.ts";
import { runToolOrThrow } from "../../src/tools/run-tool.ts";
import { definitionOf, prepared } from "../hypervisor/hypervisor-suite.ts";
import { type OwnLibvirtd, startLibvirtd } from "../hypervisor/isolated-libvirtd.ts";

const DISKS = { vda: "qcow2", vdb: "raw" };
const DEVICES = ["/dev/quorate/0a1b2c3d-0", "/dev/quorate/0a1b2c3d-1"];

describe("switching a running VM to its replicated disks", () => {
  const work = mkdtempSync(join(tmpdir(), "live-switch-"));
  const disks = Object.entries(DISKS).map(
    ([target, format]) =>
      `<disk type='file' device='disk'><driver name='qemu' type='${format}'/><source file='${work}/${target}'/><target dev='${target}' bus='virtio'/></disk>`,
  );
  const xml = definitionOf("web", 1, disks.join(""));
  const record: Replication = {
    ...{ id: "0a1b2c3d", epoch: 1, vmNumber: 1, port: 17_400, secret: "", copies: [], spared: [] },
    disks: localDisksOf(xml, "web").map(({ target, path }) => ({ target, path, sizeBytes: 1 })),
  };
  let libvirtd: OwnLibvirtd;
  let domain: RunningDomain;
  let loops: string[] = [];
  const here = (script: string) => runToolOrThrow({ nowUs: monotonicNowUs }, ["sh", "-ec", script]);
  const inside = (script: string) =>
    runToolOrThrow(libvirtd.context, ["sh", "-ec", script], { timeoutMs: 90_000 });
  const sources = async () => (await domain.run("domblklist")).match(/\/\S+/g);
  const io = (disk: number, command: string) =>
    domain.run(
      "qemu-monitor-command",
      "--hmp",
      `qemu-io -d /machine/peripheral/virtio-disk${disk}/virtio-backend "${command}"`,
    );

  /** Begins a switch, and resolves when it has stopped for good after that virsh command. */
  function interruptAfter(last: string): Promise<void> {
    const dying = new RunningDomain(libvirtd.context, "qemu:///system", "web");
    const run = dying.run.bind(dying);
    return new Promise((died) => {
      dying.run = async (command, ...rest) => {
        const output = await run(command, ...rest);
        return command === last ? await new Promise<string>(() => died()) : output;
      };
      void switchDisks(dying, record);
    });
  }

  beforeAll(async () => {
    libvirtd = await startLibvirtd();
    domain = new RunningDomain(libvirtd.context, "qemu:///system", /<uuid>(.*)<\/uuid>/.exec(xml)?.[1] ?? "");
    writeFileSync(join(work, "web.xml"), prepared("web", 1, disks.join("")));
    await inside("chmod o+x /var/lib/libvirt/qemu");
  });
  beforeEach(async () => {
    await here(
      `cd ${work}; qemu-img create -f qcow2 vda 4M; truncate -s 8M vda; rm -f vdb; truncate -s 4M vdb; chmod 777 . vda vdb`,
    );
    loops = (await here(`cd ${work}; losetup --find --show vda; losetup --find --show vdb`))
      .trim()
      .split("\n");
    const minors = (await here(`stat -c %Lr ${loops.join(" ")}`)).trim().split("\n");
    await inside(`rm -rf /dev/quorate; mkdir /dev/quorate
      ${DEVICES.map((device, index) => `mknod ${device} b 7 ${minors[index]}; chmod 666 ${device}`).join("\n")}
      virsh define ${work}/web.xml; virsh start web`);
  });
  afterEach(async () => {
    await inside("virsh destroy web || true");
    await here(`losetup --detach ${loops.join(" ")}`);
  });
  afterAll(async () => {
    await libvirtd.end();
    rmSync(work, { recursive: true, force: true });
  });

  it("keeps the data from before and after, and libvirt's own definition, and can be repeated", async () => {
    const persistent = await domain.run("dumpxml", "--inactive");
    for (const disk of [0, 1]) await io(disk, "write -P 1 0 64k");
    expect(await switchDisks(domain, record)).toMatchObject({ kind: "switched" });
    for (const disk of [0, 1]) await io(disk, "write -P 2 1M 64k");
    expect([await sources(), (await domain.run("domstate")).trim()]).toEqual([DEVICES, "running"]);
    expect(await domain.run("dumpxml", "--inactive")).toBe(persistent);
    expect(await switchDisks(domain, record)).toEqual({ kind: "unchanged" });
    const live = restoreDisks(await domain.run("dumpxml"));
    expect([isBeingSwitched(live), runningDisks(xml, live)]).toEqual([false, null]);
    expect(withSwitchedDisks(xml, live)).toBe(withReplication(xml, record));
    await inside("virsh destroy web; ! ls /var/lib/libvirt/qemu/quorate-*");
    for (const [target, format] of Object.entries(DISKS))
      await here(`qemu-io -f ${format} -c 'read -P 1 0 64k' -c 'read -P 2 1M 64k' ${work}/${target}`);
  });

  it("switches no disk if one cannot be switched, and lets the VM run on", async () => {
    await inside(`rm ${DEVICES[1]}`);
    const error = { message: expect.stringContaining(DEVICES[1] ?? "") };
    expect(await switchDisks(domain, record)).toMatchObject({ kind: "failed", error });
    expect(await sources()).toEqual([`${work}/vda`, `${work}/vdb`]);
    expect([(await domain.run("domstate")).trim(), await domain.run("dumpxml")]).toEqual([
      "running",
      expect.not.stringContaining("quorate"),
    ]);
  });

  it.each(["suspend", "snapshot-create-as", "blockcopy", "blockjob", "resume"])(
    "completes a switch whose process died after %s",
    async (last) => {
      await interruptAfter(last);
      const live = await domain.run("dumpxml");
      expect([isBeingSwitched(live), withSwitchedDisks(xml, live)]).toEqual([true, null]);
      expect(await switchDisks(domain, record)).toMatchObject({ kind: "switched" });
      expect([await sources(), (await domain.run("domstate")).trim()]).toEqual([DEVICES, "running"]);
      expect(await domain.run("dumpxml", "--inactive")).not.toContain("quorate");
    },
  );

  it.each(["suspend", "snapshot-create-as", "blockcopy"])(
    "keeps the writes of a VM that somebody has resumed after %s",
    async (last) => {
      await interruptAfter(last);
      await domain.run("resume");
      for (const disk of [0, 1]) await io(disk, "write -P 3 2M 64k");
      expect(await switchDisks(domain, record)).toMatchObject({ kind: "switched" });
      await inside("virsh destroy web");
      for (const [target, format] of Object.entries(DISKS))
        await here(`qemu-io -f ${format} -c 'read -P 3 2M 64k' ${work}/${target}`);
    },
  );

  it("leaves a VM alone whose disks ignore flushes", async () => {
    const unsafe = disks.join("").replaceAll("<driver ", "<driver cache='unsafe' ");
    writeFileSync(join(work, "unsafe.xml"), prepared("web", 1, unsafe));
    await inside(`virsh destroy web; virsh create ${work}/unsafe.xml`);
    expect(await switchDisks(domain, record)).toMatchObject({ obstacle: expect.stringContaining("unsafe") });
  });

  it("leaves a VM alone that was started outside Quorate", async () => {
    writeFileSync(join(work, "plain.xml"), xml);
    await inside(`virsh destroy web; virsh create ${work}/plain.xml`);
    expect(await switchDisks(domain, record)).toEqual({
      kind: "refused",
      obstacle: "It was started outside Quorate.",
    });
  });

  it("leaves a VM alone that is paused, or has a snapshot", async () => {
    await domain.run("suspend");
    expect(await switchDisks(domain, record)).toEqual({ kind: "refused", obstacle: "It is paused." });
    await domain.run("snapshot-create-as", "backup", "--disk-only", "--no-metadata");
    expect(await switchDisks(domain, record)).toMatchObject({
      obstacle: expect.stringContaining("vda.backup"),
    });
    expect((await domain.run("domstate")).trim()).toBe("paused");
  });
});
