import { UNGATED_PROCESS_NOTE } from "@quorate/contracts";
import { libvirtAccount, prepareDefinition, vmNumber } from "@quorate/host";
import { until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { configFor, definitionOf, VMS_CONFIG, type VmHost, VmSite, uuidOf } from "./support/vm-site.ts";

const STORAGE = { address: "10.99.0.1", port: 10_809 };
const LIBVIRTS = 64_055;
const SECLABEL = `<seclabel type='dynamic' model='dac' relabel='yes'><label>+${LIBVIRTS}:+${LIBVIRTS}</label></seclabel></domain>`;

let site: VmSite;
let host: VmHost;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
  // A lease that lapsed on a busy computer would pause the VM.
  host = await site.host(2, configFor([2], { tokenMs: 3000, machines: { ...VMS_CONFIG, storage: [] } }));
  host.publishQuorum({ leader: 2 });
  host.kernel.libvirtUsers.add(LIBVIRTS);
  for (const index of [1, 2]) runByLibvirt(index);
});
afterEach(() => site.remove());

function runByLibvirt(index: number): void {
  const [name, uuid] = [`vm${index}`, uuidOf(index)];
  const xml = definitionOf(name, index).replace("</domain>", SECLABEL);
  host.libvirt.guests.set(name, { name, uuid, xml, state: "running", answersShutdown: true });
  expect(host.kernel.connect(LIBVIRTS, STORAGE)).toBeDefined();
  host.libvirt.changed();
}

function take(index: number, isRunning: boolean) {
  const body = { xml: definitionOf(`vm${index}`, index), prio: null, wanted: null, running: isRunning };
  return host.bus.request("failover-actuator", "machine-define", 2, body, 20_000);
}

const record = () => host.components.vmLoop.host.vms["vm1"]?.saved ?? null;
const passes = (user: number | null) => host.kernel.passesStorage(user, STORAGE);

describe("a VM that was started through libvirt directly", () => {
  it("is adopted while running on request, and other unmanaged VMs keep access to the newly gated storage", async () => {
    await until("it is seen", () => host.components.vmLoop.host.unmanagedDomains["vm1"] !== undefined);
    await expect(take(1, false)).rejects.toMatchObject({
      code: "MACHINE_BUSY",
      hint: expect.stringContaining("quorate vm adopt vm1"),
    });
    const states = new Set<string>();
    host.libvirt.listeners.add(() => states.add(host.state("vm1")));
    await take(1, true);
    await until("a master has spoken of it", () => host.isOpen(1));
    expect(record()?.started).toMatchObject({ gated: false, given: [UNGATED_PROCESS_NOTE] });
    expect([passes(LIBVIRTS), passes(0), passes(null)]).toEqual([true, false, false]);
    expect([...states]).toEqual([]);

    // This simulates a live migration, after which the VM runs as its own user.
    const guest = host.libvirt.guests.get("vm1");
    if (guest === undefined) throw new Error("vm1 does not run");
    guest.xml = prepareDefinition(guest.xml, { number: vmNumber(uuidOf(1)) });
    host.libvirt.changed();
    await until("the gates hold it", () => record()?.started?.gated === true);
    expect(record()?.started?.given).toBeUndefined();
    expect(passes(LIBVIRTS)).toBe(true);
    host.kernel.kill(LIBVIRTS);
    host.libvirt.end("vm2");
    await until("the last of libvirt's own has ended, and its user is shut out", () => !passes(LIBVIRTS));
  });

  it("keeps libvirt's user admitted while its storage connection is down", async () => {
    await until("it is seen", () => host.components.vmLoop.host.unmanagedDomains["vm1"] !== undefined);
    await take(1, true);
    await until("a master has spoken of it", () => host.isOpen(1));
    host.kernel.kill(LIBVIRTS);
    host.components.ruleset.recheckOutsiders();
    await host.components.ruleset.load();
    expect(passes(libvirtAccount().user)).toBe(true);
  });

  it("is adopted again under its name after it was forgotten", async () => {
    const isSeen = () => host.components.vmLoop.host.unmanagedDomains["vm1"]?.state === "running";
    await until("it is seen", isSeen);
    await take(1, true);
    await until("a master has spoken of it", () => host.isOpen(1));
    const forget = { vm: "vm1", wanted: "undefined" as const, prio: null, move: null };
    await host.bus.request("failover-actuator", "machine-wish", 2, forget, 20_000);
    await until("it has ended", () => record()?.released != null && !host.isOpen(1));
    runByLibvirt(1);
    await until("its next process is seen", isSeen);
    const states = new Set<string>();
    host.libvirt.listeners.add(() => states.add(host.state("vm1")));
    await take(1, true);
    await until("a master has spoken of it again", () => host.isOpen(1));
    expect(host.components.vmLoop.cluster.desired?.vms["vm1"]?.record).toMatchObject({
      wanted: "running",
      keepsNetworks: true,
      started: { gated: false },
    });
    expect([...states]).toEqual([]);
  });
});
