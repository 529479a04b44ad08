/** VMs whose definitions have storage marks. The driver is a stand-in, because this kernel may lack NFS. */
import { QuorateError, type VmRecord } from "@quorate/contracts";
import { createStorageDrivers, type StorageDriver, type StorageDriverContext, vmNumber } from "@quorate/host";
import { until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { configFor, localDefinitionOf, uuidOf, type VmHost, VMS_CONFIG, VmSite } from "./support/vm-site.ts";

const MARK = { path: "/srv/vms", address: "10.0.9.1", port: "2049", directory: "/vms", version: "4.2" };
const STORAGE = "10.0.9.1:/vms";
const LUN = `naa.${"1".repeat(32)}`;
const onNfs = (index: number, directory = "/srv/vms") =>
  localDefinitionOf(`vm${index}`, index).replace("/var/lib/vm", directory);
const failure = () => Promise.reject(new QuorateError("TOOL_FAILED", "It hangs.", "Check the server."));

let site: VmSite;
let host: VmHost;
let nfs: { isMounted: boolean; canConfine: boolean; canReconnect: boolean; confinements: number };

const driver: StorageDriver = {
  async recognise(images) {
    if (images.some(({ path }) => path.startsWith("/srv/hung/"))) await failure();
    return { marks: nfs.isMounted ? [MARK] : [], warnings: [] };
  },
  async confine() {
    nfs.confinements += 1;
    if (!nfs.canConfine) await failure();
  },
  reconnect: () => (nfs.canReconnect ? Promise.resolve() : failure()),
  prepare: () => Promise.resolve(),
  release: () => Promise.resolve(),
  canProbe: (name) => name === STORAGE,
  probe: () => Promise.resolve({ kind: "answers" }),
  served: () => Promise.resolve([vmNumber(uuidOf(1))]),
  close: () => Promise.resolve(),
};

beforeEach(async () => {
  nfs = { isMounted: true, canConfine: true, canReconnect: true, confinements: 0 };
  site = new VmSite();
  await site.start();
  host = await site.host(2, configFor([2]));
  host.storageDrivers.set("nfs", driver);
  host.publishQuorum({ leader: 2 });
  await host.define("vm1", 1, onNfs(1));
  await until("vm1 runs", () => host.state("vm1") === "running" && confinement() === "confined");
});
afterEach(() => site.remove());

const record = () => host.components.vmLoop.host.vms["vm1"]?.saved;
const confinement = () => host.components.storage.confinements.stateOf("vm1");

async function pauseAndResume(): Promise<void> {
  host.publishQuorum({ out: true });
  await until("vm1 is paused", () => host.state("vm1") === "paused");
  host.publishQuorum({ out: false });
  await until("vm1 runs again", () => host.state("vm1") === "running");
}

describe("an instance that cannot be confined", () => {
  it("is resumed, but does not count as gated until a retry succeeds, even in a new process", async () => {
    nfs.canConfine = false;
    await pauseAndResume();
    await until("it is not gated", () => record()?.started?.gated === false);
    expect((await host.ask()).problems).toMatchObject([{ facts: { subject: "mounts/vm1" } }]);
    const changes = () => host.logged.filter((line) => line.includes("VM_CHANGED")).length;
    // Logging is deferred, so the record may be saved first.
    await until("the change is logged", () => changes() === 1);
    await host.restart();
    await until("it is tried again", () => confinement() === "unconfined");
    expect([record()?.started?.gated, changes()]).toEqual([false, 1]);
    nfs.canConfine = true;
    host.components.upkeep.poll();
    await until("it is gated again", () => record()?.started?.gated === true);
    expect((await host.ask()).problems).toEqual([]);
  });

  it("is found by a new process", async () => {
    nfs.canConfine = false;
    await host.restart();
    await until("it is not gated", () => record()?.started?.gated === false);
  });
});

it("confines an instance before it resumes, although its reconnection fails", async () => {
  nfs = { ...nfs, canReconnect: false, confinements: 0 };
  await pauseAndResume();
  expect(nfs.confinements).toBeGreaterThan(0);
});

describe("what does not agree with the marks", () => {
  /** Changes the record regardless of the marks. */
  function rewrite(change: Partial<VmRecord>, before = record()): void {
    const { placement: _p, revision: _r, released: _e, ...settings } = before as VmRecord;
    host.components.vmLoop.toHost({ kind: "define", record: { ...settings, ...change } });
  }

  it("is not confined, if it is an instance without an NFS client of its own", async () => {
    const context = { host: { nowUs: () => 0 }, node: 2, clusterName: "test" } as StorageDriverContext;
    const vm = { vm: "vm1", number: vmNumber(uuidOf(1)), images: [], marks: [MARK] };
    const confined = createStorageDrivers(context).get("nfs")?.confine?.(vm);
    await expect(confined).rejects.toThrow("host's own NFS mount");
  });

  it("is corrected, if it is a record without the need for a storage fence", async () => {
    const path = "/dev/vms/vm2";
    const marks = [{ path, luns: LUN, volume: "vms/vm2", reserved: "yes" }];
    nfs.isMounted = false;
    host.storageDrivers.set("san", { ...driver, recognise: () => Promise.resolve({ marks, warnings: [] }) });
    await host.controller.configure(configFor([2], { machines: { ...VMS_CONFIG, luns: [LUN] } }));
    const xml = onNfs(2)
      .replace("type='file'", "type='block'")
      .replace("file='/srv/vms/vm2'", `dev='${path}'`);
    await host.define("vm2", 2, xml);
    const saved = () => host.components.vmLoop.host.vms["vm2"]?.saved;
    await until("it is stored", () => saved()?.fencedByStorage === true);
    expect(saved()?.storages).toEqual([LUN]);
    rewrite({ fencedByStorage: undefined }, saved());
    const current = () => host.components.vmLoop.host.vms["vm2"]?.record;
    await until("it is restored", () => current()?.fencedByStorage === true);
  });
});

describe("a new definition", () => {
  const larger = onNfs(1).replace(">96<", ">128<");

  it("keeps its marks while a host has not reported, and so does a new VM on the same kind", async () => {
    await host.controller.configure(configFor([2, 4]));
    expect(await host.define("vm1", 1, larger)).toMatchObject({ obstacles: [] });
    const { xml } = await host.components.storage.recognise(onNfs(2), {});
    expect(host.components.definitions.read(xml, "vm2").obstacles).toEqual([]);
  });

  it("is refused on a host that lacks the storage, unless the disk has another path", async () => {
    const before = record()?.definition;
    nfs.isMounted = false;
    await expect(host.define("vm1", 1, larger)).rejects.toMatchObject({ code: "STORAGE_UNREACHABLE" });
    expect(record()?.definition).toBe(before);
    expect((await host.define("vm1", 1, onNfs(1, "/var/vms"))).obstacles).toHaveLength(1);
  });

  it("gets the administrator's paths back if it was dumped from the running VM", async () => {
    const dumped = host.libvirt.guests.get("vm1")?.xml ?? "";
    expect(dumped).toContain("/run/quorate-storage/");
    expect((await host.define("vm1", 1, dumped.replace(">96<", ">128<"))).obstacles).toEqual([]);
  });
});

it("does not count a VM as unserved while its own connection works, whatever the probe says", async () => {
  await host.define("vm2", 2, onNfs(2));
  await until("vm2 runs", () => host.state("vm2") === "running");
  const unserved = () => Object.keys(host.components.vmLoop.host.unserved);
  host.components.served.follow([STORAGE]);
  await until("a VM is unserved", () => unserved().length > 0);
  expect(unserved()).toEqual(["vm2"]);
});

it("lists a host's other domains although the storage of one cannot be examined", async () => {
  host.libvirt.persistentDomains.set("vm2", { xml: onNfs(2, "/srv/hung"), autostart: false });
  host.libvirt.persistentDomains.set("vm3", { xml: onNfs(3), autostart: false });
  const { domains } = await host.bus.request("failover-actuator", "machine-discover", 2, {}, 20_000);
  expect(domains).toMatchObject([
    { name: "vm2", meaning: null, problem: expect.any(String) },
    { name: "vm3", meaning: { obstacles: [] }, problem: null },
  ]);
});

it("does not report a volume as missing that is activated only at the VM's start", async () => {
  const path = "/dev/vms/vm2";
  const recognise = () =>
    Promise.resolve({ marks: [{ path, luns: "naa.1", volume: "vms/vm2" }], warnings: [] });
  nfs.isMounted = false;
  host.storageDrivers.set("san", { ...driver, recognise });
  host.libvirt.resources.missing.add(path);
  const xml = onNfs(2).replace("type='file'", "type='block'").replace("file='/srv/vms/vm2'", `dev='${path}'`);
  const { offers } = await host.bus.request("failover-actuator", "machine-needs", 2, { xml }, 20_000);
  expect(offers.lacking).toEqual([]);
});
