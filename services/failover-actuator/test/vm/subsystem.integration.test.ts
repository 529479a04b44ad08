import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { vmNumber, vmUser } from "@quorate/host";
import { mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import {
  configFor,
  definitionOf,
  localDefinitionOf,
  VMS_CONFIG,
  type VmHost,
  VmSite,
  nodeOf,
  uuidOf,
} from "./support/vm-site.ts";

let site: VmSite;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
});
afterEach(() => site.remove());

const BOTH = { network: true, storage: true };
const NONE = { network: false, storage: false };

async function running(config = configFor([4])): Promise<VmHost> {
  const host = await site.host(4, config);
  host.publishQuorum({});
  await host.define("vm1", 1);
  await until("vm1 is reachable", () => host.isOpen(1) && host.state("vm1") === "running");
  return host;
}

describe("a managed VM", () => {
  it("starts only on the master's order, with its storage gate opened before the start and its network gate after", async () => {
    const host = await site.host(4, configFor([4]));
    const seen: string[] = [];
    host.libvirt.listeners.add(() => {
      const { network, storage } = host.passes(1);
      seen.push(`${host.state("vm1")} network ${network} storage ${storage}`);
    });
    await host.define("vm1", 1);
    // The gates are closed from the moment the VM is defined.
    expect(host.passes(1)).toEqual(NONE);
    await until("it is written down", () => host.components.vmLoop.host.vms["vm1"]?.saved !== null);
    expect(host.state("vm1")).toBe("none");
    host.publishQuorum({});
    await until("vm1 is reachable", () => host.isOpen(1));
    expect(seen[0]).toBe("running network false storage true");
    expect(host.passes(2)).toEqual(NONE);
    const { report, obstacles, table } = await host.ask();
    expect(report?.copies).toMatchObject([{ vm: "vm1", state: "running", confirmed: true }]);
    expect(table).toMatchObject([{ vm: "vm1", owner: 4 }]);
    expect(obstacles).toEqual([]);
  });

  it("is cut off and paused when the lease expires, and resumes on a new confirmation", async () => {
    const host = await running();
    host.publishQuorum(null);
    await until("nothing passes", () => !host.passes(1).network && !host.passes(1).storage);
    await until("it is paused", () => host.state("vm1") === "paused");
    await until("it is told", () => host.logged.join("\n").includes("VM_LEASE_LAPSED"));
    const before = host.components.vmLoop.host.vms["vm1"]?.record?.placement;
    host.publishQuorum({});
    await until("it runs again", () => host.state("vm1") === "running" && host.isOpen(1));
    // The placement is unchanged, so the same instance was resumed instead of a new one being started.
    expect(host.components.vmLoop.host.vms["vm1"]?.record?.placement).toEqual(before);
  });

  it("loses its lease when its host's kernel was paused, and waits for a new confirmation", async () => {
    const host = await running();
    host.publishQuorum(null);
    host.pausedUs = 1_000_000;
    // The pause must be noticed long before the lease ends on the clock, which stopped during the pause.
    await until("the pause is noticed", () => {
      host.components.vmLoop.toHost({ kind: "tick" });
      return host.pausedUs === 0;
    });
    expect(host.components.vmLoop.host.vms["vm1"]?.confirmed).toBeNull();
    await until("nothing passes", () => !host.passes(1).network && !host.passes(1).storage);
    await until("it is paused", () => host.state("vm1") === "paused");
    host.publishQuorum({});
    await until("it runs again", () => host.state("vm1") === "running" && host.isOpen(1));
  });

  it("keeps running across a restart of the process, with its gates open throughout", async () => {
    // The restart must fit into one lease, also on a busy computer.
    const tokenMs = 3000;
    const host = await running(configFor([4], { tokenMs }));
    const states: string[] = [];
    host.libvirt.listeners.add(() => states.push(host.state("vm1")));
    let closedTimes = 0;
    const watch = setInterval(() => {
      if (!host.isOpen(1)) closedTimes += 1;
    }, 1);
    await host.restart();
    await until("the new process has it under a word", () => {
      const facts = host.components.vmLoop.host.vms["vm1"];
      return facts?.confirmed !== null && facts?.open.network === true;
    });
    const renewedUntilUs = () => host.components.vmLoop.host.vms["vm1"]?.renewedUntilUs ?? 0;
    const firstUs = renewedUntilUs();
    await until("it has renewed", () => renewedUntilUs() > firstUs + tokenMs * 1000);
    clearInterval(watch);
    expect(states).toEqual([]);
    expect(closedTimes).toBe(0);
    expect(host.state("vm1")).toBe("running");
  });

  it("waits for a libvirtd that is down, and is started when it answers", async () => {
    const host = await site.host(4, configFor([4]));
    host.publishQuorum({});
    await until("it has looked", () => host.components.vmLoop.host.instancesSeenAtUs !== null);
    host.libvirt.isDown = true;
    await expect(host.define("vm1", 1)).rejects.toMatchObject({ code: "HYPERVISOR_DOWN" });
    host.libvirt.isDown = false;
    await host.define("vm1", 1);
    await until("it runs", () => host.isOpen(1));
    host.libvirt.isDown = true;
    host.libvirt.changed();
    await until("it is said", () => Object.keys(host.components.vmLoop.host.failedSteps).length > 0);
    const { problems, report } = await host.ask();
    expect(problems[0]).toMatchObject({ code: "HYPERVISOR_DOWN" });
    expect(report?.records.map(({ vm }) => vm)).toEqual(["vm1"]);
    // A running VM does not need libvirtd, so its gates stay open.
    expect(host.passes(1)).toEqual(BOTH);
    host.libvirt.isDown = false;
    await until(
      "nothing is wrong any more",
      () => Object.keys(host.components.vmLoop.host.failedSteps).length === 0,
    );
    expect(host.state("vm1")).toBe("running");
  });

  it("is not waited for on a host without libvirt, which has no capacity until libvirt is installed", async () => {
    const host = await site.host(4, configFor([4]));
    host.libvirt.isAbsent = true;
    await host.restart();
    host.publishQuorum({});
    await until("it has reported", () => host.components.vmLoop.host.lastReport !== null);
    expect(await host.ask()).toMatchObject({ problems: [], report: { copies: [], memoryMib: 0 } });
    host.libvirt.isAbsent = false;
    await host.define("vm1", 1);
    await until("it runs", () => host.isOpen(1));
  });

  it("is not considered ended when its host's libvirt cannot be found", async () => {
    const host = await running();
    host.libvirt.isAbsent = true;
    await host.restart();
    await until("it is said", () => Object.keys(host.components.vmLoop.host.failedSteps).length > 0);
    expect(await host.ask()).toMatchObject({ problems: [{ code: "HYPERVISOR_DOWN" }], report: null });
  });

  it("is stopped, started and forgotten on request", async () => {
    const host = await running();
    await host.setDesired("vm1", "stopped");
    const isOver = () => host.components.vmLoop.host.vms["vm1"]?.saved?.released !== null;
    await until("it has ended", () => host.state("vm1") === "none");
    await until("its gates are shut", () => !host.passes(1).network && !host.passes(1).storage);
    await until("its placement is over", isOver);
    await host.setDesired("vm1", "running");
    await until("it runs again", () => host.isOpen(1) && host.state("vm1") === "running");
    await host.setDesired("vm1", "undefined");
    await until("it has ended", () => host.state("vm1") === "none");
    await until("its placement is over", isOver);
    await expect(host.setDesired("vm1", "running")).rejects.toMatchObject({ code: "MACHINE_UNKNOWN" });
    // A forgotten VM can be defined again.
    await host.define("vm1", 1);
    await until("it runs again", () => host.isOpen(1) && host.state("vm1") === "running");
  });
});

describe("a storage that does not answer", () => {
  const SAN = "10.99.0.1:10809";
  const goneAt = (host: VmHost) =>
    host.components.inventory.reports.find(({ node }) => node === host.id)?.storageGone ?? [];

  it("is detected by the host's own probe, reported, and cleared by its first answer", async () => {
    const host = await running();
    expect((await host.ask()).problems).toEqual([]);
    host.storages.refusing.add(SAN);
    await until("it is known", () => goneAt(host).includes(SAN));
    const { problems } = await host.ask();
    expect(problems).toMatchObject([{ code: "STORAGE_GONE", message: mentioning(SAN) }]);
    expect(host.components.storages.reached).toEqual([[SAN, false]]);
    // The host is not at fault, so the VM is not killed, paused or cut off.
    await until("its gates are open", () => host.isOpen(1));
    expect(host.state("vm1")).toBe("running");
    host.storages.refusing.clear();
    await until("it is back", () => goneAt(host).length === 0);
    expect((await host.ask()).problems).toEqual([]);
    const log = host.logged.join("\n");
    expect(log).toMatch(/problem_found STORAGE_GONE[^]*problem_gone STORAGE_BACK/);
  });

  it("is probed by hosts that have no VM on it yet, and no VM is placed on them", async () => {
    const config = configFor([2, 4], { machines: { ...VMS_CONFIG, storage: [] } });
    const two = await site.host(2, config);
    const four = await site.host(4, config);
    const publishQuorum = (change: Parameters<VmHost["publishQuorum"]>[0]) => {
      two.publishQuorum(change);
      four.publishQuorum(change);
    };
    four.storages.refusing.add(SAN);
    publishQuorum({ members: [2, 4], leader: 4 });
    await two.define("vm1", 1);
    await until("it runs on the node that defined it", () => two.isOpen(1));
    await until("the other node lacks its storage", () => goneAt(four).includes(SAN));
    two.publishQuorum(null);
    four.publishQuorum({ number: 2, members: [4], fenced: [2] });
    const blocked = () => four.components.vmLoop.master.blocked["vm1"]?.code;
    await until("the storage is blamed", () => blocked() === "VM_STORAGE_GONE");
    expect(four.state("vm1")).toBe("none");
    four.storages.refusing.clear();
    await until("it runs on the other node", () => four.isOpen(1));
  });
});

describe("a storage that takes no new connections", () => {
  it("strands a VM only when the VM's own connection stalls too", async () => {
    const host = await running(configFor([4], { machines: { ...VMS_CONFIG, storagePatienceMs: 100 } }));
    const user = vmUser(vmNumber(uuidOf(1)));
    const connection = host.kernel.connect(user, { address: "10.99.0.1", port: 10_809 });
    if (connection === undefined) throw new Error("its storage gate is open");
    const { vmLoop, inventory } = host.components;
    const instance = () => inventory.reports[0]?.copies[0];
    host.storages.refusing.add("10.99.0.1:10809");
    await until("it is known", () => vmLoop.host.storageGone.length > 0);
    // The watcher polls once a second, which is far longer than the patience.
    const polls = vi.spyOn(host.kernel, "served");
    await until("it has polled twice", () => polls.mock.calls.length >= 2);
    expect(instance()).not.toHaveProperty("stranded");
    connection.queuedBytes = 512;
    await until("it is stranded", () => instance()?.stranded === true);
  });
});

describe("an invalid definition or command", () => {
  it("is refused with the position of the error and a remedy", async () => {
    const host = await running();
    await expect(host.define("x", 9, "<domain>\n<name>x</nam></domain>")).rejects.toMatchObject({
      code: "DEFINITION_BROKEN",
      message: expect.stringContaining("the definition:2"),
      hint: expect.stringContaining("virsh dumpxml"),
    });
    await expect(host.define("vm2", 1)).rejects.toMatchObject({
      code: "MACHINE_EXISTS",
      message: mentioning("vm1", "node 4", uuidOf(1)),
      hint: expect.stringContaining("quorate vm list"),
    });
    await expect(host.setDesired("vm9", "stopped")).rejects.toMatchObject({
      code: "MACHINE_UNKNOWN",
      message: mentioning("vm9"),
    });
    expect(host.state("vm1")).toBe("running");
    expect(Object.keys(host.components.vmLoop.host.vms)).toEqual(["vm1"]);
  });

  it("does not take over a domain that was started through libvirt directly", async () => {
    const host = await site.host(4, configFor([4]));
    const uuid = "00000000-0000-4000-8000-000000000001";
    host.libvirt.guests.set("vm1", { name: "vm1", uuid, xml: "", state: "running", answersShutdown: true });
    host.libvirt.changed();
    host.publishQuorum({});
    await until("it was seen", () => host.components.vmLoop.host.unmanagedDomains["vm1"] !== undefined);
    await until("it is told", () => host.logged.join("\n").includes("VM_FOREIGN"));
    await expect(host.define("vm1", 1)).rejects.toMatchObject({
      code: "MACHINE_BUSY",
      message: mentioning("vm1"),
      hint: expect.stringContaining("virsh shutdown vm1"),
    });
    expect(host.state("vm1")).toBe("running");
  });

  it("is refused if another node has a VM of that name", async () => {
    const config = configFor([2, 4]);
    const two = await site.host(2, config);
    const four = await site.host(4, config);
    four.publishQuorum({ members: [2, 4], leader: 4 });
    two.publishQuorum({ members: [2, 4], leader: 4 });
    await two.define("vm1", 1);
    await until("node 4 knows", () =>
      four.components.inventory.reports.some(({ records }) => records.length > 0),
    );
    const ofTwo = { code: "MACHINE_EXISTS", hint: mentioning("--node 2") };
    await expect(four.define("vm1", 2)).rejects.toMatchObject(ofTwo);
    // The UUID is compared although this node never had the other definition.
    await expect(four.define("vm2", 1)).rejects.toMatchObject({
      code: "MACHINE_EXISTS",
      message: mentioning("vm1", "node 2", uuidOf(1)),
    });
    await until("it runs", () => two.isOpen(1));
    await two.setDesired("vm1", "stopped");
    await until(
      "its placement is over",
      () => two.components.vmLoop.host.vms["vm1"]?.saved?.released !== null,
    );
    await until("node 4 knows", () => four.components.inventory.all()[0]?.record.released !== null);
    await expect(four.define("vm1", 2)).rejects.toMatchObject(ofTwo);
    // A definition with the VM's UUID is the same VM's, on whichever host it is given.
    expect(await four.define("vm1", 1)).toMatchObject({ changes: [] });
  });

  it("is refused while a forgotten VM of that name is still shutting down on another node", async () => {
    const config = configFor([2, 4], { machines: { ...VMS_CONFIG, shutdownGraceMs: 3000 } });
    const two = await site.host(2, config);
    const four = await site.host(4, config);
    four.publishQuorum({ members: [2, 4], leader: 4 });
    two.publishQuorum({ members: [2, 4], leader: 4 });
    await two.define("deaf1", 1);
    await until("it runs", () => two.isOpen(1));
    await two.setDesired("deaf1", "undefined");
    await until("node 4 knows", () => four.components.inventory.all()[0]?.record.wanted === "undefined");
    await expect(four.define("deaf1", 1)).rejects.toMatchObject({
      code: "MACHINE_BUSY",
      message: mentioning("deaf1", "removed", "node 2"),
    });
  });
});

describe("a forgotten VM", () => {
  it("can be defined again on another node, with a local disk", async () => {
    const config = configFor([2, 4]);
    const two = await site.host(2, config);
    const four = await site.host(4, config);
    four.publishQuorum({ members: [2, 4], leader: 4 });
    two.publishQuorum({ members: [2, 4], leader: 4 });
    await two.define("vm1", 1);
    await until("it runs", () => two.isOpen(1));
    await two.setDesired("vm1", "undefined");
    await until("node 4 knows that it is over", () => {
      const record = four.components.inventory.all()[0]?.record;
      return record?.wanted === "undefined" && record.released !== null;
    });
    await four.define("vm1", 1, localDefinitionOf("vm1", 1));
    await until("it runs on node 4", () => four.state("vm1") === "running");
    expect(two.state("vm1")).toBe("none");
    await until("node 2 has let it go", () => two.components.vmLoop.host.vms["vm1"]?.saved == null);
    expect(two.components.inventory.all()).toMatchObject([
      { node: 4, record: { wanted: "running", storage: "local" } },
    ]);
  });
});

describe("a host that lost its lease", () => {
  it("has its VM started elsewhere from the same definition, and destroys its own instance", async () => {
    const config = configFor([2, 4]);
    const two = await site.host(2, config);
    const four = await site.host(4, config);
    const publishQuorum = (change: Parameters<VmHost["publishQuorum"]>[0]) => {
      two.publishQuorum(change);
      four.publishQuorum(change);
    };
    publishQuorum({ members: [2, 4], leader: 4 });
    await two.define("vm1", 1);
    await until("it runs on the node that defined it", () => two.isOpen(1));
    const digest = two.components.vmLoop.host.vms["vm1"]?.record?.definition ?? "";
    expect(four.components.definitions.peek(digest)).toBeUndefined();
    // Node 2 is cut off from its evaluator, so its gates close while its process keeps running.
    two.publishQuorum(null);
    await until("its gates are shut", () => !two.passes(1).network && !two.passes(1).storage);
    await until("its copy is paused", () => two.state("vm1") === "paused");
    // libvirt is made unavailable, or the master's order might destroy the instance before the new one runs.
    two.libvirt.isDown = true;
    four.publishQuorum({ number: 2, members: [4], fenced: [2] });
    await until("it runs on the other node", () => four.isOpen(1));
    expect(four.components.definitions.peek(digest)?.xml).toBe(definitionOf("vm1", 1));
    expect(two.isOpen(1)).toBe(false);
    expect(two.state("vm1")).not.toBe("running");
    expect(four.reportUnder(1).strays).toEqual([2]);
    expect(two.reportUnder(1).cleanUnderTerm).toBeNull();
    two.libvirt.isDown = false;
    // Node 2 learns that it is out of the view, and must destroy its instance before it reports itself clean.
    two.publishQuorum({ number: 2, members: [4], out: true });
    await until("its copy is gone", () => two.state("vm1") === "none");
    await until("it is clean", () => two.reportUnder(1).cleanUnderTerm === 1);
    await until("it is no stray", () => four.reportUnder(1).strays === undefined);
    await until("its gates are open", () => four.isOpen(1));
  });
});

describe("the state on disk", () => {
  it("is set aside and logged if damaged, and the running instance is cut off, then destroyed once the VM has another owner", async () => {
    const config = configFor([2, 4]);
    const two = await site.host(2, config);
    const four = await site.host(4, config);
    const members = [2, 4];
    four.publishQuorum({ members, leader: 4 });
    two.publishQuorum({ members, leader: 4 });
    await two.define("vm1", 1);
    await until("it runs where it was defined", () => two.isOpen(1));
    // Node 4 fetches the definition now, as a replica would, because node 2 will stop answering.
    const digest = two.components.vmLoop.host.vms["vm1"]?.record?.definition ?? "";
    await four.components.definitions.get(digest, [2]);
    two.publishQuorum(null);
    await two.controller.close();
    const directory = join(two.stateDir, "machines");
    writeFileSync(join(directory, "records.state"), "torn");
    await until("its gates are shut", () => !two.passes(1).network && !two.passes(1).storage);
    four.publishQuorum({ number: 2, members: [4], fenced: [2] });
    await until("it runs on the other node", () => four.isOpen(1));
    two.logged.length = 0;
    await two.open();
    expect(readdirSync(directory)).toContain("records.state.refused");
    expect(two.logged.join("\n")).toMatch(/STATE_\w+.*records\.state/);
    expect(two.passes(1)).toEqual(NONE);
    await until("the master knows of the copy", () => four.reportUnder(1).strays?.includes(2) === true);
    two.publishQuorum({ number: 2, members: [4], out: true });
    await until("it is gone", () => two.state("vm1") === "none");
    await until("node 2 is clean", () => two.reportUnder(1).cleanUnderTerm === 1);
    await until("it is no stray", () => four.reportUnder(1).strays === undefined);
    expect(two.isOpen(1)).toBe(false);
    await until("its gates are open", () => four.isOpen(1));
  });

  it("closes the gates of recorded VMs at startup, and the host sends no report before its first inspection", async () => {
    const host = await running();
    host.publishQuorum(null);
    await host.controller.close();
    await until("its gates are shut", () => !host.isOpen(1));
    host.kernel.flushRuleset();
    host.libvirt.isDown = true;
    await host.open();
    expect(host.passes(1)).toEqual(NONE);
    host.publishQuorum({ number: 2, members: [2], leader: 2, out: true });
    await until("libvirt was asked", () => Object.keys(host.components.vmLoop.host.failedSteps).length > 0);
    expect((await host.ask()).report).toBeNull();
    expect(host.reportUnder(1).cleanUnderTerm).toBeNull();
  });

  it("gives every start a higher incarnation", async () => {
    const host = await site.host(4, configFor([4]));
    const first = host.components.vmLoop.host.incarnation;
    await host.restart();
    expect(host.components.vmLoop.host.incarnation).toBeGreaterThan(first);
  });
});

describe("the configuration", () => {
  it("removes the gates and leaves the VMs running when the section is deleted", async () => {
    const host = await running();
    const { machines: _section, ...without } = host.config;
    await host.controller.configure(without);
    expect(host.controller.subsystem).toBeNull();
    expect(host.kernel.storage).toBeUndefined();
    expect(host.passes(1)).toEqual(BOTH);
    expect(host.state("vm1")).toBe("running");
    expect(host.reportUnder(1).cleanUnderTerm).toBe(1);
    await expect(host.ask()).rejects.toMatchObject({ code: expect.any(String) });
  });

  it("leaves the host unclean between adding the section and the first inspection", async () => {
    const { machines: _section, ...without } = configFor([4]);
    const host = await site.host(4, without);
    expect(host.reportUnder(1).cleanUnderTerm).toBe(1);
    const opening = host.controller.configure({ ...without, machines: VMS_CONFIG });
    expect(host.reportUnder(1).cleanUnderTerm).toBeNull();
    await opening;
    host.publishQuorum({ out: true });
    await until("it has looked and is clean", () => host.reportUnder(1).cleanUnderTerm === 1);
  });

  it("places nothing on a drained node until the drain expires", async () => {
    const drainedUntil = (endMs: number) =>
      configFor([4], { nodes: [nodeOf(4, { maintenanceUntil: new Date(endMs).toISOString() })] });
    const host = await site.host(4, drainedUntil(Date.now() + 3_600_000));
    host.publishQuorum({});
    await host.define("vm1", 1);
    await until("it waits", () => host.components.vmLoop.master.blocked["vm1"] !== undefined);
    expect(host.components.vmLoop.cluster.policy.blocked).toEqual([4]);
    const endMs = Date.now() + 500;
    await host.controller.configure(drainedUntil(endMs));
    await until("it runs", () => host.isOpen(1));
    expect(Date.now()).toBeGreaterThanOrEqual(endMs);
    expect(host.components.vmLoop.cluster.policy.blocked).toEqual([]);
  });
});
