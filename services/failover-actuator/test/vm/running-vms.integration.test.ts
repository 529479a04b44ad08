import { mkdirSync, renameSync, rmdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Replication } from "@quorate/contracts";
import { mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import {
  configFor,
  definitionOf,
  localDefinitionOf,
  VMS_CONFIG,
  type VmHost,
  VmSite,
} from "./support/vm-site.ts";

let site: VmSite;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
});
afterEach(() => site.remove());

const OVERLAY = "/var/lib/libvirt/snap/o.qcow2";

async function running(config = configFor([2]), xml = definitionOf("vm1", 1)): Promise<VmHost> {
  const host = await site.host(2, config);
  host.publishQuorum({ leader: 2 });
  await host.define("vm1", 1, xml);
  await until("vm1 is reachable", () => host.isOpen(1) && host.state("vm1") === "running");
  return host;
}

/** Simulates a backup's virsh snapshot: the disk becomes the backing image of a local overlay file. */
function snapshot(host: VmHost, vm = "vm1"): void {
  const edit = (xml: string) =>
    xml
      .replace(/<disk type="network"/, '<disk type="file"')
      .replace(/<source protocol[^]*?<.source>/, (base) => {
        const below = `<backingStore type='network'><format type='raw'/>${base}</backingStore>`;
        return `<source file='${OVERLAY}'/>${below}`;
      });
  change(host, edit, vm);
}

function change(host: VmHost, edit: (xml: string) => string, vm = "vm1"): void {
  const guest = host.libvirt.guests.get(vm);
  if (guest === undefined) throw new Error(`${vm} does not run`);
  const xml = edit(guest.xml);
  expect(xml).not.toBe(guest.xml);
  guest.xml = xml;
  host.libvirt.changed();
}

const recordOf = (host: VmHost, vm = "vm1") => host.components.vmLoop.host.vms[vm]?.saved ?? null;

describe("a running VM that was switched to a disk which cannot be gated", () => {
  const led = async () => {
    const host = await running();
    await host.define("vm2", 2);
    await until("vm2 is reachable", () => host.isOpen(2) && host.state("vm2") === "running");
    const plain = host.libvirt.guests.get("vm1")?.xml ?? "";
    const socket = `<source protocol='nbd' name='x'><host transport='unix' socket='/run/x.sock'/></source>`;
    change(host, (xml) => xml.replace(/<source protocol[^]*?<.source>/, socket));
    await until("it is bound to its host", () => recordOf(host)?.storage === "local");
    return { host, plain };
  };

  it("does not affect other VMs, keeps its gates across a restart of the process, and reports why it could not be started", async () => {
    const { host } = await led();
    expect(recordOf(host)?.started?.gated).toBe(false);
    snapshot(host, "vm2");
    await until("vm2's snapshot is on disk", () => recordOf(host, "vm2")?.snapshot === OVERLAY);
    await host.restart();
    await until(
      "the gates were renewed",
      () => host.components.vmLoop.host.vms["vm1"]?.open.storage === true,
    );
    // A gate that was only found open has no renewal of this incarnation.
    await until("it is renewed", () => (host.components.vmLoop.host.vms["vm1"]?.renewedUntilUs ?? 0) > 0);
    expect([host.isOpen(1), host.state("vm1")]).toEqual([true, "running"]);
    await until("it is told", () =>
      host.components.domains.problems.some(({ message }) => message.includes("vm1: ")),
    );
    expect((await host.ask()).problems).toMatchObject([{ code: "DEFINITION_BROKEN" }]);
  });

  it("recovers once it is switched back", async () => {
    const { host, plain } = await led();
    change(host, () => plain);
    await until("it is free", () => recordOf(host)?.storage === "shared");
    expect(recordOf(host)).toMatchObject({ gated: true, started: { gated: true } });
    expect(host.components.domains.problems).toEqual([]);
  });

  it("is not started from an older definition unless it is defined again", async () => {
    const { host } = await led();
    await host.setDesired("vm1", "stopped");
    await until("it is down", () => host.state("vm1") === "none" && recordOf(host)?.released != null);
    await host.setDesired("vm1", "running");
    const failedSteps = () => Object.values(host.components.vmLoop.host.failedSteps);
    await until("it is refused", () => failedSteps().some(({ error }) => error.code === "DEFINITION_BROKEN"));
    expect(host.state("vm1")).toBe("none");
    await host.define("vm1", 1);
    await until("it runs", () => host.isOpen(1) && host.state("vm1") === "running");
    expect(recordOf(host)).toMatchObject({ storage: "shared", gated: true });
  });
});

describe("a VM whose bridge was recreated", () => {
  it("is reconnected, even if libvirt does not answer at first, and that is logged", async () => {
    const host = await running();
    host.libvirt.isDown = true;
    host.libvirt.unplugged.add("vm1");
    host.components.upkeep.onLinksChanged({ mayBeNewBridge: true });
    await until("libvirt was asked", () => host.logged.join().includes("ports of the running VMs"));
    host.libvirt.isDown = false;
    host.libvirt.changed();
    await until("it is told", () => host.logged.join("\n").includes("VM_REPLUGGED"));
    expect(host.libvirt.unplugged.size).toBe(0);
  });

  it("is also reconnected if that happened while Quorate was not running", async () => {
    const host = await running();
    host.libvirt.unplugged.add("vm1");
    await host.restart();
    await until("it is told", () => host.logged.join("\n").includes("VM_REPLUGGED"));
  });
});

describe("a VM whose tap was taken off its bridge", () => {
  it("is a problem until the tap is back", async () => {
    const { libvirt, components } = await running();
    const isReported = () => components.upkeep.problems.some(({ code }) => code === "VM_NIC_DETACHED");
    libvirt.detached.add("vm1");
    components.upkeep.onLinksChanged({ mayBeNewBridge: false });
    await until("it is reported", isReported);
    libvirt.detached.clear();
    components.upkeep.onLinksChanged({ mayBeNewBridge: false });
    await until("it is over", () => !isReported());
    expect(components.upkeep.problems).toEqual([]);
  });
});

describe("a VM with a hot-plugged device", () => {
  it("keeps its failover with a bridged NIC, which is gated", async () => {
    const host = await running();
    const nic = `<interface type='bridge'><mac address='52:54:00:a1:3d:f9'/><source bridge='vmbr0'/><target dev='vnet0'/></interface>`;
    change(host, (xml) => xml.replace("</devices>", `${nic}</devices>`));
    await until("that is on disk", () => recordOf(host)?.started?.given !== undefined);
    expect([recordOf(host)?.started?.gated, host.kernel.groups.has("vnet0")]).toEqual([true, true]);
  });

  it("cannot be fenced by its lease alone while it has an ungated device", async () => {
    const host = await running();
    host.kernel.unhookable.add("vnet0");
    const nic = `<interface type='bridge'><mac address='52:54:00:a1:3d:f9'/><source bridge='vmbr0'/><target dev='vnet0'/></interface>`;
    change(host, (xml) => xml.replace("</devices>", `${nic}</devices>`));
    await until("that is on disk", () => recordOf(host)?.started?.gated === false);
    expect(recordOf(host)).toMatchObject({
      ...{ gated: true, storage: "shared", failoverEnded: true },
      started: { given: ["interface vnet0 (52:54:00:a1:3d:f9)"] },
    });
    change(host, (xml) =>
      xml.replace(
        /<interface[^>]*><mac address="52[^]*?<.interface>|<interface type='bridge'><mac[^]*?<.interface>/,
        "",
      ),
    );
    await until("that is on disk", () => recordOf(host)?.started?.gated === true);
    expect(recordOf(host)?.started).not.toHaveProperty("given");
  });

  it("is not promised a live migration while it has a local disk that its definition lacks", async () => {
    const config = configFor([2, 4]);
    const [two, four] = [await site.host(2, config), await site.host(4, config)];
    for (const host of [two, four]) host.publishQuorum({ members: [2, 4], leader: 4 });
    await two.define("vm1", 1);
    await until("it runs", () => two.isOpen(1));
    const disk = "<disk type='file' device='disk'><source file='/var/more.raw'/><target dev='vdb'/></disk>";
    change(two, (xml) => xml.replace("</devices>", `${disk}</devices>`));
    await until(
      "the master knows",
      () => four.components.vmLoop.cluster.reports[2]?.records[0]?.failoverEnded === true,
    );
    const plan = await four.bus.request("failover-actuator", "machine-plan-drain", 4, { node: 2 }, 20_000);
    expect(plan.leaving).toMatchObject([{ vm: "vm1", how: "stop" }]);
  });

  it("is not promised a live migration that libvirt would refuse", async () => {
    const config = configFor([2, 4]);
    const [two, four] = [await site.host(2, config), await site.host(4, config)];
    for (const host of [two, four]) host.publishQuorum({ members: [2, 4], leader: 4 });
    const cpu = "<cpu><model>EPYC</model><feature policy='require' name='invtsc'/></cpu>";
    const defined = await two.define(
      "vm1",
      1,
      definitionOf("vm1", 1).replace("<devices>", `${cpu}<devices>`),
    );
    expect(defined).toMatchObject({ warnings: [expect.stringContaining("invtsc")] });
    await until(
      "the master knows",
      () => four.components.vmLoop.cluster.reports[2]?.migrationBlockers !== undefined,
    );
    const plan = await four.bus.request("failover-actuator", "machine-plan-drain", 4, { node: 2 }, 20_000);
    expect(plan.leaving).toEqual([{ vm: "vm1", how: "stop", why: expect.stringContaining("invtsc") }]);
  });

  it("gets a new disk's storage gated, and its record lists the disk as one that a restart loses", async () => {
    const host = await running();
    const other = { address: "10.99.0.7", port: 10_809 };
    const disk = `<disk type='network' device='disk'><driver name='qemu'/><source protocol='nbd' name='more'><host name='${other.address}' port='${other.port}'/></source><target dev='vdb'/></disk>`;
    change(host, (xml) => xml.replace("</devices>", `${disk}</devices>`));
    await until("others are kept from it", () => !host.kernel.passesStorage(null, other));
    await until("that is on disk", () => recordOf(host)?.started?.given !== undefined);
    expect(recordOf(host)?.started).toMatchObject({
      gated: true,
      given: ["disk vdb (nbd:more)"],
    });
    expect(recordOf(host)?.started?.unprepared).toBeUndefined();
    await until("its gates are open", () => host.isOpen(1));
  });
});

describe("XML that names an image which the VM has left", () => {
  const file = (path: string) => `<source file='${path}'/>`;
  const BASE = /<source file=.([^'"]*)/.exec(localDefinitionOf("vm1", 1))?.[1] ?? "";
  const withImages = (xml: string, [top = "", below]: readonly string[]) =>
    xml
      .replace(/<backingStore type[^]*<\/backingStore>/, "")
      .replace(
        /<source file=[^>]*>/,
        file(top) +
          (below === undefined
            ? ""
            : `<backingStore type='file'><format type='raw'/>${file(below)}</backingStore>`),
      );
  const naming = (...images: string[]) => withImages(localDefinitionOf("vm1", 1), images);

  async function after(...chains: string[][]): Promise<VmHost> {
    const host = await running(configFor([2]), naming(BASE));
    for (const chain of chains) {
      const old = recordOf(host)?.definition;
      change(host, (xml) => withImages(xml, chain));
      await until("that is on disk", () => recordOf(host)?.definition !== old);
    }
    return host;
  }

  it.each([
    ["a merged overlay", [[OVERLAY, BASE], [BASE]], OVERLAY],
    ["an image that was pulled into its overlay", [[OVERLAY, BASE], [OVERLAY]], BASE],
    ["the source of a block copy", [["/srv/copy.raw"]], BASE],
  ])("is refused unless forced: %s", async (_, chains, stale) => {
    const host = await after(...chains);
    const request = { xml: naming(stale), prio: null, wanted: null };
    const ask = (verb: "machine-define" | "machine-define-check", force?: boolean) =>
      host.bus.request("failover-actuator", verb, 2, { ...request, force }, 20_000);
    const refusal = {
      code: "UNSAFE",
      message: mentioning(`${stale} has old data`),
      hint: mentioning("quorate vm dumpxml vm1", "quorate vm define with --force"),
    };
    const before = recordOf(host)?.definition;
    await expect(ask("machine-define-check")).rejects.toMatchObject(refusal);
    await expect(ask("machine-define")).rejects.toMatchObject(refusal);
    expect(recordOf(host)?.definition).toBe(before);
    expect(await ask("machine-define", true)).toMatchObject({ changes: ["definition"] });
    expect(await ask("machine-define")).toMatchObject({ changes: [] });
  });

  it("is still refused after a stop and another change of the definition", async () => {
    const host = await after(["/srv/copy.raw"]);
    const stop = { vm: "vm1", wanted: "stopped" as const, prio: null, move: null };
    await host.bus.request("failover-actuator", "machine-wish", 2, stop, 20_000);
    await until("it is stopped", () => recordOf(host)?.released?.to === null);
    await host.define("vm1", 1, naming("/srv/copy.raw").replace("'>96<", "'>128<"));
    await expect(host.define("vm1", 1, naming(BASE))).rejects.toThrow(`${BASE} has old data`);
  });

  it("is refused for a new VM too, with a hint that also serves vm adopt", async () => {
    const host = await after();
    const kept = { id: "00000002", node: 2, paths: ["/srv/kept.raw"], hasOwnFiles: true, stamp: null };
    const ended: Replication = {
      ...{ id: "00000001", epoch: 1, vmNumber: 1, port: 17_400, secret: "", spared: [], end: "ended" },
      disks: [{ target: "vda", path: "/srv/old.raw", sizeBytes: 512 }],
      copies: [{ ...kept, stage: "created", isCurrent: true }],
    };
    vi.spyOn(host.components.records, "replications", "get").mockReturnValue(new Map([[ended.id, ended]]));
    const xml = withImages(localDefinitionOf("vm2", 2), ["/srv/old.raw"]);
    await expect(host.define("vm2", 2, xml)).rejects.toMatchObject({
      code: "UNSAFE",
      hint: mentioning("quorate vm define --force --stopped --domain vm2"),
    });
  });

  it("is told from a file that is edited after a backup, and from a disk that is replaced on purpose", async () => {
    const host = await after([OVERLAY, BASE], [BASE]);
    for (const xml of [naming(BASE).replace("'>96<", "'>128<"), naming("/srv/new.raw"), naming(BASE)])
      expect(await host.define("vm1", 1, xml)).toMatchObject({ changes: ["definition"] });
  });
});

describe("a VM with a backup's snapshot", () => {
  it("is bound to its host exactly as long as it writes to the overlay file", async () => {
    const config = configFor([2, 4]);
    const two = await site.host(2, config);
    const four = await site.host(4, config);
    for (const host of [two, four]) host.publishQuorum({ members: [2, 4], leader: 4 });
    await two.define("vm1", 1);
    await until("it runs", () => two.isOpen(1));
    const plain = two.libvirt.guests.get("vm1")?.xml ?? "";
    const heard = () => four.components.vmLoop.cluster.reports[2]?.records[0];
    snapshot(two);
    await until("the master knows", () => heard()?.snapshot === OVERLAY);
    expect(heard()).toMatchObject({ storage: "local", gated: false, started: { gated: false } });
    const plan = () => four.bus.request("failover-actuator", "machine-plan", 4, { down: [2] }, 20_000);
    expect((await plan()).left).toMatchObject([
      { vm: "vm1", reason: { code: "VM_LOCAL_STORAGE", message: expect.stringContaining(OVERLAY) } },
    ]);
    await until("it is told", () => two.logged.join("\n").includes("VM_CHANGED"));
    await until("it needs no lease", () => heard()?.unprotected?.stage === "open");
    change(two, () => plain);
    await until("the master knows that it is merged", () => heard()?.storage === "shared");
    await until("it needs its lease again", () => heard()?.unprotected === undefined);
    expect(heard()).toMatchObject({ gated: true, snapshot: null, started: { gated: true } });
    expect((await plan()).placed).toMatchObject([{ vm: "vm1", from: 2, to: 4 }]);
    await until("its gates are open", () => two.isOpen(1));
  });

  it("is next started from the overlay file, even if it is redefined from an older XML file", async () => {
    const host = await running();
    snapshot(host);
    await until("that is on disk", () => recordOf(host)?.snapshot === OVERLAY);
    await host.setDesired("vm1", "stopped");
    await until("it is down", () => host.state("vm1") === "none" && recordOf(host)?.released != null);
    const { obstacles, replicable } = await host.define(
      "vm1",
      1,
      definitionOf("vm1", 1).replace("'>96<", "'>128<"),
    );
    expect([obstacles, replicable]).toEqual([[expect.stringContaining(OVERLAY)], false]);
    await host.setDesired("vm1", "running");
    await until("it runs again", () => host.isOpen(1));
    expect(host.libvirt.guests.get("vm1")?.xml).toContain(OVERLAY);
    expect(recordOf(host)).toMatchObject({ memoryMib: 128, snapshot: OVERLAY });
  });

  it.each([
    ["on a disk of its host", [], ""],
    ["on a mount that all hosts have", ["/var/lib/vm"], ""],
    ["on a mount, over a disk of its host", ["/mnt/snap"], "/mnt/snap"],
  ])("%s too", async (_where, sharedMounts, directory) => {
    const config = configFor([2], { machines: { ...VMS_CONFIG, sharedMounts } });
    const host = await running(config, localDefinitionOf("vm1", 1));
    const file = `${directory === "" ? "/var/lib/vm" : directory}/vm1.b1`;
    const old = recordOf(host)?.definition;
    change(host, (xml) =>
      xml.replace(/<source file="([^"]*)"\/>/, (base) => {
        const below = `<backingStore type='file'><format type='raw'/>${base}</backingStore>`;
        return `<source file='${file}'/>${below}`;
      }),
    );
    await until("that is on disk", () => recordOf(host)?.definition !== old);
    expect(recordOf(host)?.storage).toBe(sharedMounts[0] === "/var/lib/vm" ? "shared" : "local");
    await host.setDesired("vm1", "stopped");
    await until("it is down", () => host.state("vm1") === "none" && recordOf(host)?.released != null);
    await host.define("vm1", 1, localDefinitionOf("vm1", 1).replace("'>96<", "'>128<"));
    await host.setDesired("vm1", "running");
    await until("it runs again", () => host.isOpen(1) && host.state("vm1") === "running");
    expect(host.libvirt.guests.get("vm1")?.xml).toContain(file);
    expect(recordOf(host)).toMatchObject({ memoryMib: 128 });
  });

  it("keeps the overlay after a crash of its host or of the process", async () => {
    const host = await running();
    await host.controller.close();
    // The snapshot is taken while the process is not running.
    snapshot(host);
    await host.open();
    await until("it is seen", () => recordOf(host)?.snapshot === OVERLAY);
    await host.controller.close();
    host.libvirt.end("vm1");
    await host.open();
    await until("it runs again", () => host.isOpen(1) && host.state("vm1") === "running");
    expect(host.libvirt.guests.get("vm1")?.xml).toContain(OVERLAY);
  });
});

describe("a guest that is paused for lack of a lease while records cannot be written", () => {
  it("is resumed by the next incarnation of the process, once it has a lease", async () => {
    const host = await running();
    const file = join(host.stateDir, "machines", "records.state");
    renameSync(file, `${file}.kept`);
    // A directory in the file's place makes every write fail.
    mkdirSync(file);
    host.publishQuorum({ out: true });
    await until("it is paused", () => host.state("vm1") === "paused");
    await host.controller.close();
    rmdirSync(file);
    renameSync(`${file}.kept`, file);
    await host.open();
    await until(
      "it was looked at",
      () => host.components.vmLoop.host.vms["vm1"]?.instance?.state === "paused",
    );
    expect(recordOf(host)?.suspended).toBe(false);
    expect(host.state("vm1")).toBe("paused");
    host.publishQuorum({ out: false });
    await until("it runs", () => host.isOpen(1) && host.state("vm1") === "running");
  });
});

describe("a VM whose definition is lost on all hosts", () => {
  it("can be defined again", async () => {
    const host = await running();
    await host.setDesired("vm1", "stopped");
    await until("it is down", () => host.state("vm1") === "none" && recordOf(host)?.released != null);
    await host.controller.close();
    rmSync(join(host.stateDir, "machines", "definitions"), { recursive: true });
    await host.open();
    await host.define("vm1", 1, definitionOf("vm1", 1).replace("'>96<", "'>128<"));
    await until("that is on disk", () => recordOf(host)?.memoryMib === 128);
  });
});
