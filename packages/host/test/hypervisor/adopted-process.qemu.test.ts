/** What the drivers do with a process that libvirt has started by itself (ADR 116). */
import { chmodSync } from "node:fs";
import { dirname, join } from "node:path";
import { UNGATED_PROCESS_NOTE } from "@quorate/contracts";
import { temporaryDirectory } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import {
  createRealHypervisor,
  hasEmulatedTpm,
  type Hypervisor,
  liveObstacles,
  readDefinition,
  runningChanges,
} from "../../src/index.ts";
import { resolveDefinition } from "../../src/resources.ts";
import { runToolOrThrow } from "../../src/tools/run-tool.ts";
import { definitionOf } from "./hypervisor-suite.ts";
import { connect, type OwnLibvirtd, startLibvirtd } from "./isolated-libvirtd.ts";

const NAME = "büro 東京";
const TPM = "<tpm model='tpm-crb'><backend type='emulator' version='2.0'/></tpm>";
const disk = (path: string) =>
  `<disk type='file'><driver name='qemu' type='qcow2'/><source file='${path}'/><target dev='vda' bus='virtio'/></disk>`;

describe("a domain that libvirt has started", { timeout: 120_000 }, () => {
  const work = temporaryDirectory();
  const hosts: (OwnLibvirtd & { hypervisor: Hypervisor })[] = [];
  const host = (index: number) => hosts[index] as (typeof hosts)[number];
  const shell = (script: string, index = 0) =>
    runToolOrThrow(host(index).insideContext, ["sh", "-ec", script], { timeoutMs: 90_000 });
  const liveOf = async (name: string, index = 0) => (await host(index).hypervisor.live([name]))[0]?.xml ?? "";

  /** Returns the definition as `vm adopt` stores it. */
  async function start(name: string, number: number, devices: string) {
    const { hypervisor } = host(0);
    await shell(
      `echo "${definitionOf(name, number, devices)}" > ${work}/vm.xml; virsh -q define ${work}/vm.xml; virsh -q start '${name}'`,
    );
    const found = (await hypervisor.definitions()).find((each) => each.name === name);
    const xml = await resolveDefinition(found?.xml ?? "", name, hypervisor.resources);
    const parsed = readDefinition(xml, name, [`${work}/shared`]);
    for (const each of hosts) each.hypervisor.claim(parsed);
    return { xml, parsed };
  }

  beforeAll(async () => {
    chmodSync(work, 0o755);
    for (const own of await Promise.all([startLibvirtd(), startLibvirtd()])) {
      const options = { uri: "qemu:///system", statusDirectory: join(dirname(own.socket), "qemu") };
      hosts.push({ ...own, hypervisor: createRealHypervisor(own.context, options) });
    }
    await connect(host(0), host(1));
  }, 120_000);
  afterAll(async () => {
    for (const each of hosts) await each.hypervisor.close();
    await Promise.all(hosts.map((each) => each.end()));
  });

  it("is read and controlled with a backing file, a medium, a snapshot, an isolated network and any name", async () => {
    const { hypervisor } = host(0);
    await shell(`cd ${work}; qemu-img create -q -f qcow2 base.qcow2 8M; truncate -s 64K seed.iso
      qemu-img create -q -f qcow2 -b ${work}/base.qcow2 -F qcow2 top.qcow2
      echo '<network><name>lonely</name></network>' > net.xml; virsh -q net-create net.xml`);
    const medium = `<disk type='file' device='cdrom'><source file='${work}/seed.iso'/><target dev='hda'/></disk>`;
    const nic = "<interface type='network'><source network='lonely'/></interface>";
    const { xml, parsed } = await start(NAME, 1, disk(`${work}/top.qcow2`) + medium + nic);
    await shell(`virsh -q snapshot-create-as '${NAME}' before; virsh -q autostart '${NAME}'`);
    expect(parsed.nics.map(({ isPerHost }) => isPerHost)).toEqual([true, undefined]);
    expect(liveObstacles(await liveOf(NAME), parsed)).toEqual([expect.stringContaining("top.qcow2")]);
    const known = { ran: xml, next: xml, isNextReadable: true, arrived: null, removed: [] };
    expect(runningChanges(await liveOf(NAME), known, [])).toMatchObject({
      given: { names: [UNGATED_PROCESS_NOTE] },
      removed: [],
      unprepared: [],
    });
    expect(await hypervisor.snapshots(NAME)).toEqual(["before"]);
    expect(await hypervisor.liveStamp(NAME)).not.toBeNull();
    expect(await hypervisor.autostarting()).toEqual([NAME]);
    await hypervisor.setAutostart(parsed, false);
    expect(await hypervisor.autostarting()).toEqual([]);
    const managed = () => ({ isPlaced: true, uuids: [parsed.uuid], isComplete: true });
    await hypervisor.pause(NAME);
    expect(await hypervisor.inspect(managed)).toEqual([{ name: NAME, state: "paused", held: true }]);
    await hypervisor.resume(NAME);
    expect(await hypervisor.inspect(managed)).toEqual([{ name: NAME, state: "running" }]);

    // This is why an adoption leaves such a definition in libvirt.
    await hypervisor.undefine(parsed.uuid);
    await hypervisor.destroy(NAME);
    expect(await shell("find /var/lib/libvirt/qemu/snapshot -name '*.xml'")).toBe("");
  });

  it("loses its TPM state when it ends without its definition", async () => {
    const { hypervisor } = host(0);
    const { xml, parsed } = await start("sealed", 2, TPM);
    const states = () => shell("find /var/lib/libvirt/swtpm -name '*.permall'");
    expect([hasEmulatedTpm(xml), hasEmulatedTpm(definitionOf("a", 1))]).toEqual([true, false]);
    await hypervisor.undefine(parsed.uuid);
    expect(await states()).not.toBe("");
    await hypervisor.destroy("sealed");
    expect(await states()).toBe("");
  });

  it("keeps libvirt's user when it is live-migrated in a shared_mount, and leaves no definition behind", async () => {
    const name = `${NAME}2`;
    await shell(`mkdir ${work}/shared; qemu-img create -q -f qcow2 ${work}/shared/a.qcow2 8M`);
    const { xml } = await start(name, 3, disk(`${work}/shared/a.qcow2`));
    const userOn = async (index: number) => /<label>(\+\d+):/.exec(await liveOf(name, index))?.[1];
    const user = await userOn(0);
    await host(1).hypervisor.receive();
    const target = { address: "10.77.0.2", port: 49_215, libvirtSocket: host(1).socket };
    await host(0).hypervisor.migrate(name, { ...target, definition: xml, keepsUser: true });
    await host(1).hypervisor.resume(name);
    expect(user).toBeDefined();
    expect(await userOn(1)).toBe(user);
    expect(await host(0).hypervisor.domains()).toEqual([]);
  });
});
