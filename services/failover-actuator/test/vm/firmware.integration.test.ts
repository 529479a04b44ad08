import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { configFor, definitionOf, type VmHost, VmSite, uuidOf } from "./support/vm-site.ts";

const NVRAM = "/var/lib/libvirt/qemu/nvram/vm1_VARS.fd";
const TPM = `/var/lib/libvirt/swtpm/${uuidOf(1)}/tpm2/tpm2-00.permall`;
const POLL = { timeout: 15_000 };

const withFirmware = (index: number) =>
  definitionOf("vm1", index).replace(
    "<devices>",
    "<os firmware='efi'/><devices><tpm><backend type='emulator'/></tpm>",
  );

/** Defining this VM reads files and queries the other hosts, so it gets a longer timeout than in `VmHost.define`. */
async function define({ bus, id }: VmHost, index: number): Promise<void> {
  const body = { xml: withFirmware(index), prio: null, wanted: null };
  await bus.request("failover-actuator", "machine-define", id, body, 30_000);
}

function write({ root }: VmHost, content: string): void {
  for (const path of [NVRAM, TPM]) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content);
  }
}

function filesOf({ root }: VmHost): (string | null)[] {
  return [NVRAM, TPM].map((path) =>
    existsSync(join(root, path)) ? readFileSync(join(root, path), "utf8") : null,
  );
}

describe("UEFI variables and TPM state", { timeout: 60_000 }, () => {
  let site: VmSite;
  let [two, four, eight] = [] as unknown as [VmHost, VmHost, VmHost];
  const versionOn = ({ components }: VmHost) => components.firmware.store.header(uuidOf(1))?.version;
  const unchecked = async () => (await four.ask()).offers?.unchecked;

  async function stop(host: VmHost, wanted: "stopped" | "undefined"): Promise<void> {
    await host.setDesired("vm1", wanted);
    await until("it has ended", () => four.components.inventory.all()[0]?.record.released?.to === null);
  }

  beforeEach(async () => {
    site = new VmSite();
    await site.start();
    const config = configFor([2, 4, 8]);
    [two, four, eight] = [await site.host(2, config), await site.host(4, config), await site.host(8, config)];
    for (const host of [two, four, eight]) host.publishQuorum({ leader: 4, members: [2, 4, 8] });
    await until("all have reported", () =>
      [two, four, eight].every(
        ({ components }) =>
          components.inventory.reports.filter(({ memoryMib }) => memoryMib > 0).length === 3,
      ),
    );
    write(two, "secret-1");
    await define(two, 1);
    await until("it runs", () => two.state("vm1") === "running");
    await until("all have its state", () =>
      [two, four, eight].every((host) => (versionOn(host)?.placement.term ?? 0) > 0),
    );
  });
  afterEach(() => site.remove());

  it("are installed after a failover, and the failed host's later writes never win", async () => {
    write(two, "secret-2");
    await until("the write is copied", () => [four, eight].every((host) => versionOn(host)?.sequence === 1));
    // This test has no config-distributor to replicate the definition, so the other hosts fetch it now.
    for (const { components } of [four, eight])
      await components.definitions.get(components.inventory.recordOf("vm1")?.definition ?? "", [2]);
    two.publishQuorum(null);
    await two.controller.close();
    write(two, "stale");
    for (const host of [four, eight]) host.publishQuorum({ number: 2, members: [4, 8], fenced: [2] });
    await until("it runs elsewhere", () => [four, eight].some((host) => host.state("vm1") === "running"));
    const next = four.state("vm1") === "running" ? four : eight;
    expect(filesOf(next)).toEqual(["secret-2", "secret-2"]);
    await until("the new run is saved", () => versionOn(next)?.node === next.id);
    two.libvirt.end("vm1");
    await two.open();
    for (const host of [two, four, eight])
      host.publishQuorum({ leader: 4, number: 3, members: [2, 4, 8], fenced: [] });
    await until("the returned host has it", () => versionOn(two)?.node === next.id);
    expect(versionOn(next)?.node).toBe(next.id);
    const directory = join(two.stateDir, "machines/firmware");
    for (const name of readdirSync(directory).filter((each) => each.endsWith(".state")))
      expect(statSync(join(directory, name)).mode & 0o777).toBe(0o600);
    const { gzip = "" } = two.components.firmware.store.read(uuidOf(1))?.files[0] ?? {};
    const shown = JSON.stringify([two.logged, four.logged, eight.logged, await next.ask()]);
    expect([shown.includes(gzip), shown.includes("secret-")]).toEqual([false, false]);
  });

  it("keep the last write before a VM is forgotten, for when it is defined on another host", async () => {
    two.components.firmware.close();
    write(two, "last");
    await stop(two, "undefined");
    await define(eight, 1);
    await until("it runs again", () => eight.state("vm1") === "running");
    expect(filesOf(eight)).toEqual(["last", "last"]);
  });

  it("follow a VM that has crashed on a host which can store nothing", async () => {
    for (const { components } of [four, eight])
      await components.definitions.get(components.inventory.recordOf("vm1")?.definition ?? "", [2]);
    // Root may write anywhere, but not into a directory that has become a file. A full disk could still be read.
    const { store } = two.components.firmware;
    const stored = store.read(uuidOf(1));
    vi.spyOn(store, "read").mockReturnValue(stored);
    const directory = join(two.stateDir, "machines");
    rmSync(directory, { recursive: true });
    writeFileSync(directory, "");
    write(two, "last");
    two.libvirt.end("vm1");
    await until("it runs elsewhere", () => [four, eight].some((host) => host.state("vm1") === "running"));
    expect(filesOf(four.state("vm1") === "running" ? four : eight)).toEqual(["last", "last"]);
  });

  it("are not replaced by older ones that a full disk still has", async () => {
    const { firmware } = two.components;
    // A file cannot be renamed onto a directory.
    const { store } = firmware;
    const read = vi.spyOn(store, "read").mockReturnValue(store.read(uuidOf(1)));
    const file = join(two.stateDir, "machines/firmware", `${uuidOf(1)}.state`);
    rmSync(file);
    mkdirSync(file);
    write(two, "last");
    await stop(two, "stopped");
    const install = () => firmware.install(withFirmware(1), { term: 9, number: 1 });
    await expect(install()).rejects.toMatchObject({ code: "DISK_FULL" });
    rmSync(file, { recursive: true });
    read.mockRestore();
    await install();
    expect(filesOf(two)).toEqual(["last", "last"]);
  });

  it("make a stopping host wait while no other host has the last write", async () => {
    const body = { vm: "vm1", wanted: null, prio: null, move: "restart" as const };
    await two.bus.request("failover-actuator", "machine-wish", 2, body, 30_000);
    for (const { components } of [four, eight]) components.firmware.close();
    write(two, "last");
    const startMs = performance.now();
    two.controller.leave({ leftMs: 60_000 });
    await until("it is released", () => two.components.vmLoop.host.vms["vm1"]?.record?.released !== null);
    expect(performance.now() - startMs).toBeGreaterThan(3000);
  });

  it("are saved while a file of another VM hangs", async (test) => {
    const otherNvram = join(two.root, NVRAM.replace("vm1", "vm2"));
    const otherVersion = () => four.components.firmware.store.header(uuidOf(2))?.version;
    writeFileSync(otherNvram, "first");
    await two.define("vm2", 2, definitionOf("vm2", 2).replace("<devices>", "<os firmware='efi'/><devices>"));
    await until("the other VM is saved", () => (otherVersion()?.placement.term ?? 0) > 0);
    const stamps = two.firmwareDisk.stamps.bind(two.firmwareDisk);
    const mount = Promise.withResolvers<void>();
    test.onTestFinished(() => mount.resolve());
    const isNoticed = () => two.components.firmware.index.failing.length > 0;
    vi.spyOn(two.firmwareDisk, "stamps").mockImplementation(async (files) => {
      if (!files.some(({ path }) => path === NVRAM)) return await stamps(files);
      if (isNoticed()) await mount.promise;
      throw new QuorateError("REQUEST_TIMEOUT", "stat did not end.", "");
    });
    await until("the hanging file is noticed", isNoticed);
    for (const content of ["second", "third"]) {
      const before = otherVersion()?.sequence;
      writeFileSync(otherNvram, content);
      await until("the other VM's write is copied", () => otherVersion()?.sequence !== before);
    }
    expect(two.components.firmware.index.failing).toEqual([uuidOf(1)]);
  });

  it("are installed with a warning when a silent host is known to have newer ones", async () => {
    for (const { components } of [two, four, eight]) components.firmware.close();
    const { settledResults } = vi.spyOn(eight.bus, "request").mock;
    write(two, "newer");
    await two.components.firmware.stateAfter(uuidOf(1), null);
    const index = JSON.stringify(two.components.firmware.index.entries);
    await until("node 8 has fetched the index with the write", () =>
      settledResults.some(({ value }) => JSON.stringify(value ?? null).includes(index)),
    );
    await two.controller.close();
    await eight.components.firmware.install(withFirmware(1), { term: 1, number: 99 });
    expect(filesOf(eight)).toEqual(["secret-1", "secret-1"]);
    expect(eight.logged.join()).toContain("FIRMWARE_STATE_UNAVAILABLE");
  });

  it("are taken from a host where the VM has run without Quorate since", async () => {
    await stop(two, "undefined");
    write(eight, "unmanaged");
    await define(eight, 1);
    await until("it runs again", () => eight.state("vm1") === "running");
    expect(filesOf(eight)).toEqual(["unmanaged", "unmanaged"]);
  });

  it("are not taken from what a failed migration has left on its target", async () => {
    await eight.components.firmware.expectArrival(withFirmware(1));
    write(eight, "blank");
    const noted = () => eight.components.firmware.store.claim(uuidOf(1))?.files ?? [];
    await until("the leftovers are noted", () => noted().every(({ digest }) => digest !== null));
    await stop(two, "undefined");
    await until("it is not managed", () => eight.components.offers.firmware.size === 0);
    writeFileSync(join(eight.root, NVRAM), "edited");
    await define(eight, 1);
    await until("it runs again", () => eight.state("vm1") === "running");
    expect(filesOf(eight)).toEqual(["edited", "secret-1"]);
  });

  it("are saved for a VM that is adopted while it runs, although an earlier state is stored", async () => {
    await stop(two, "undefined");
    const xml = withFirmware(1).replace("<name>vm1<", "<name>web1<");
    write(eight, "adopted");
    await eight.components.hypervisor.start("web1", xml, { paused: false });
    await until(
      "it is seen",
      () => eight.components.vmLoop.host.unmanagedDomains["web1"]?.state === "running",
    );
    const body = { xml, prio: null, wanted: null, running: true };
    await eight.bus.request("failover-actuator", "machine-define", 8, body, 30_000);
    await until("another host has its state", () => versionOn(four)?.node === 8);
  });

  it("are not inherited by another VM of the same name", async () => {
    await stop(two, "undefined");
    await define(two, 2);
    await until("it runs", () => two.state("vm1") === "running");
    expect(filesOf(two)[0]).toBeNull();
    expect(two.logged.join()).toContain("VM_FIRMWARE_REPLACED");
  });

  it("are saved after an upgrade for a VM that was stopped under the older version", async () => {
    await stop(two, "stopped");
    for (const host of [two, four, eight]) await host.controller.close();
    for (const { stateDir } of [two, four, eight])
      for (const name of ["firmware", "life.state"])
        rmSync(join(stateDir, "machines", name), { recursive: true });
    for (const host of [two, four, eight]) await host.open();
    await until("another host has them", () => versionOn(eight)?.node === 2);
  });

  it("make a failover unconfirmed while a file cannot be read", async () => {
    await expect.poll(unchecked, POLL).toEqual([]);
    rmSync(join(two.root, TPM));
    await expect.poll(unchecked, POLL).toMatchObject([{ vms: ["vm1"] }]);
    expect((await two.ask()).problems).toMatchObject([{ code: "FIRMWARE_STATE_UNAVAILABLE" }]);
    write(two, "back");
    await expect.poll(unchecked, POLL).toEqual([]);
    expect((await two.ask()).problems).toEqual([]);
  });

  it("are not installed while most hosts, which may have newer ones, do not answer", async () => {
    for (const host of [two, four]) await host.controller.close();
    const install = eight.components.firmware.install(withFirmware(1), { term: 1, number: 99 });
    await expect(install).rejects.toMatchObject({ code: "FIRMWARE_STATE_UNAVAILABLE" });
    expect(filesOf(eight)).toEqual([null, null]);
  });
});
