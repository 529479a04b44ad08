import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { vmUser, tapName } from "../../src/definition/vm-number.ts";
import type { GatedVm, VmGate } from "../../src/vm-gate/vm-gate.ts";
import { createRealVmGate } from "../../src/vm-gate/real-vm-gate.ts";
import { renderBridgeChange } from "../../src/vm-gate/vm-ruleset.ts";
import { monotonicNowUs } from "../../src/tools/host-context.ts";
import { ALPHA, BETA, RealVmWorld, STORAGE, UNKNOWN } from "./vm-gate-world.ts";
import { run } from "../namespaces.ts";

const PERMIT_US = 200_000;
const [STORAGE4 = { address: "", port: 0 }] = STORAGE;

describe("the VM gate on this kernel", () => {
  let world: RealVmWorld;
  let gate: VmGate;
  beforeEach(async () => {
    world = new RealVmWorld();
    gate = world.gate();
    await gate.load([ALPHA, BETA], STORAGE);
  });
  afterEach(() => world.end());

  function open(us: number, gatedVms: readonly GatedVm[] = [ALPHA, BETA], permitUs = PERMIT_US) {
    const openings = gatedVms.map(({ vm }) => ({ vm, network: true, storage: true }));
    return gate.renew({ open: openings, leaseEndUs: monotonicNowUs() + us, permitUs });
  }

  /** Returns the number of frames that the guest's NIC has received or sent. */
  function counted(gatedVm: GatedVm, what: "rx_packets" | "tx_packets", nic = 0): number {
    const guest = world.namespaceOf(gatedVm, nic);
    const text = run("nsenter", `--net=/run/netns/${guest}`, "ip", "-s", "-j", "link", "show", "eth0");
    const [link] = JSON.parse(text) as { stats64: { rx: { packets: number }; tx: { packets: number } } }[];
    return (what === "rx_packets" ? link?.stats64.rx.packets : link?.stats64.tx.packets) ?? -1;
  }

  test("no frame enters or leaves a guest behind a closed gate, including broadcasts and the host's own", async () => {
    const guest = world.namespaceOf(UNKNOWN, 0);
    world.cable.inPeer("nft", "add table arp seen");
    world.cable.inPeer("nft", "add chain arp seen input { type filter hook input priority 0 ; }");
    world.cable.inPeer("nft", "add rule arp seen input arp saddr ip 10.9.0.14 counter");
    const before = counted(UNKNOWN, "rx_packets");
    const sent = counted(UNKNOWN, "tx_packets");
    // The bridge itself now sends multicast queries to every port.
    world.cable.inHost("ip", "link", "set", "br0", "type", "bridge", "mcast_querier", "1");
    expect(await world.hostReaches(UNKNOWN, 0)).toBe(false);
    expect(world.cable.peerSucceeds("ping", "-n", "-c", "2", "-W", "0.2", "10.9.0.14")).toBe(false);
    expect(world.cable.peerSucceeds("ping", "-n", "-c", "2", "-W", "0.2", "-I", "net0", "ff02::1")).toBe(
      true,
    );
    expect(await world.guestReaches(UNKNOWN, 0)).toBe(false);
    expect(counted(UNKNOWN, "rx_packets")).toBe(before);
    expect(counted(UNKNOWN, "tx_packets")).toBeGreaterThan(sent);
    expect(world.cable.inPeer("nft", "list", "table", "arp", "seen")).toContain("counter packets 0");
    expect(run("ip", "-n", guest, "neigh")).not.toContain("lladdr");
  });

  test("spares other programs' ports with the taps' prefix, and adds that to older rules without closing a gate", async () => {
    world.addGuest(UNKNOWN, 1, "qvb1234abcd-5e");
    world.addGuest(UNKNOWN, 2, "qvm.10");
    const reached = async () => [
      await world.guestReaches(ALPHA, 0),
      await world.guestReaches(UNKNOWN, 0),
      await world.guestReaches(UNKNOWN, 1),
      await world.hostReaches(UNKNOWN, 2),
    ];
    await open(60_000_000, [ALPHA]);
    expect(await reached()).toEqual([true, false, true, true]);
    const directory = temporaryDirectory();
    writeFileSync(
      join(directory, "older"),
      renderBridgeChange({ hasGroups: false, sparesOtherPorts: false }),
    );
    world.cable.inHost("nft", "-f", join(directory, "older"));
    rmSync(directory, { recursive: true });
    expect(await reached()).toEqual([true, false, false, false]);
    await world.gate().load([ALPHA, BETA], STORAGE);
    expect(await reached()).toEqual([true, false, true, true]);
  });

  describe("with a tap that libvirt has named", () => {
    const added = { number: BETA.number, taps: ["vnet0"], confirm: async () => ["vnet0"] };
    beforeEach(async () => {
      world.addGuest(BETA, 1, "vnet0");
      await open(60_000_000, [ALPHA]);
      await gate.load([ALPHA, { ...BETA, hasAddedTaps: true }], STORAGE);
    });

    test("gates it with its VM, also in a new process and after a flush", async () => {
      expect(await gate.groupTaps(added)).toEqual(["vnet0"]);
      const [received, reaches] = [() => counted(BETA, "rx_packets", 1), () => world.guestReaches(BETA, 1)];
      const before = received();
      expect([await world.guestReaches(ALPHA, 0), await reaches(), received()]).toEqual([
        true,
        false,
        before,
      ]);
      expect(world.cable.inPeer("ip", "neigh")).not.toContain("10.9.0.15");
      gate = world.gate();
      expect(await gate.load([ALPHA, BETA], STORAGE)).toMatchObject([{ vm: "alpha" }]);
      await open(60_000_000);
      await open(60_000_000, [ALPHA]);
      expect(await reaches()).toBe(false);
      await open(60_000_000);
      expect(await reaches()).toBe(true);
      expect(await gate.closeGate(["beta"])).toMatchObject({ outcome: "confirmed" });
      expect(await reaches()).toBe(false);
      world.flushRuleset();
      gate = world.gate();
      await gate.load([ALPHA, BETA], STORAGE);
      expect([await reaches(), (await gate.inspect()).intact]).toEqual([false, true]);
    });

    test("leaves another VM's tap alone that gets the name meanwhile", async () => {
      const confirm = async () => {
        world.cable.inHost("ip", "link", "delete", "vnet0");
        world.addGuest(UNKNOWN, 1, "vnet0");
        return ["vnet0"];
      };
      await expect(gate.groupTaps({ ...added, confirm })).rejects.toMatchObject({ code: "TOOL_FAILED" });
      expect(await gate.groupTaps({ ...added, confirm: async () => [] })).toEqual([]);
      expect(await world.guestReaches(UNKNOWN, 1)).toBe(true);
    });
  });

  test("guests on one host cannot reach each other through a closed gate", async () => {
    const ping = ["ping", "-n", "-c", "1", "-W", "0.25", "10.9.0.13"];
    const fromAlpha = (): boolean => {
      try {
        run("nsenter", `--net=/run/netns/${world.namespaceOf(ALPHA, 0)}`, ...ping);
        return true;
      } catch {
        return false;
      }
    };
    await open(60_000_000, [ALPHA]);
    expect(fromAlpha()).toBe(false);
    await open(60_000_000);
    await expect.poll(fromAlpha).toBe(true);
  });

  test("an orphan's bytes are not delivered even while the gate is open, and the storage sees the connection end", async () => {
    await open(60_000_000);
    const wire = await world.wire(ALPHA, STORAGE4);
    await wire.writeMuch();
    const arrived = wire.arrived();
    await wire.killProcess();
    expect(await wire.arrivedAtTheEnd()).toBeLessThanOrEqual(arrived);
  });

  test("a reset leaves other VMs' connections alone", async () => {
    await open(60_000_000);
    const server = await world.server();
    await world.client(ALPHA, STORAGE4);
    const beta = await world.client(BETA, STORAGE4);
    await open(60_000_000, [BETA]);
    await gate.resetStorage("alpha");
    await gate.resetStorage("alpha");
    server.sendCommand("read");
    beta.sendCommand("write 1000");
    expect(await server.waitForLine("read 1000")).toContain("1000");
    const left = world.cable.inHost("ss", "-Htne", "state", "established", "dport", "=", ":10809");
    expect(left).toContain(`uid:${vmUser(BETA.number)}`);
    expect(left).not.toContain(`uid:${vmUser(ALPHA.number)}`);
  });

  test("an unmanaged VM that was connected before the gate keeps its storage until it stops", async () => {
    const directory = temporaryDirectory();
    const [libvirts, another] = [64_055, 65_534];
    await gate.load([ALPHA, BETA], []);
    const server = await world.server();
    const guest = await world.clientOf(libvirts, STORAGE4);
    const backup = await world.clientOf(another, STORAGE4);
    writeFileSync(join(directory, "web1.pid"), `${guest.pid}\n`);
    const successor = createRealVmGate(world.cable.context, {
      answerTimeoutMs: 2_000,
      processesDirectory: directory,
    });
    try {
      await successor.load([ALPHA, BETA], STORAGE);
      const reachBoth = () =>
        Promise.all([world.connects(libvirts, STORAGE4), world.connects(another, STORAGE4)]);
      expect(await reachBoth()).toEqual([true, false]);
      // Renewing and closing both flush the set of open users, and must not cut the unmanaged VM off.
      const leaseEndUs = monotonicNowUs() + 60_000_000;
      const opening = { open: [{ vm: "alpha", network: true, storage: true }], leaseEndUs };
      expect(await successor.renew({ ...opening, permitUs: PERMIT_US })).toMatchObject({ outcome: "open" });
      expect(await reachBoth()).toEqual([true, false]);
      expect(await successor.closeGate(["alpha"])).toMatchObject({ outcome: "confirmed" });
      expect(await successor.closeGate()).toMatchObject({ outcome: "confirmed" });
      expect(await reachBoth()).toEqual([true, false]);
      guest.sendCommand("write 1000");
      server.sendCommand("read");
      expect(await server.waitForLine("read 1000")).toContain("1000");
      expect(await successor.inspect()).toMatchObject({ intact: true, open: [] });
      await successor.load([ALPHA], STORAGE);
      expect(await reachBoth()).toEqual([true, false]);
      await guest.kill();
      expect(successor.hasUnmanagedVms).toBe(true);
      await successor.load([ALPHA], STORAGE);
      expect([successor.hasUnmanagedVms, ...(await reachBoth())]).toEqual([false, false, false]);
    } finally {
      await backup.kill();
      await successor.close();
      rmSync(directory, { recursive: true });
    }
  });

  test("renewals of fifty VMs do not disturb traffic", async () => {
    const gatedVms = Array.from({ length: 48 }, (_, index) => ({
      vm: `vm${index}`,
      number: 0x100 + index,
      nicCount: 2,
    }));
    const all = [ALPHA, { ...BETA, nicCount: 2 }, ...gatedVms];
    await gate.load(all, STORAGE);
    await open(60_000_000, all);
    const server = await world.server();
    server.sendCommand("read");
    const client = await world.client(ALPHA, STORAGE4);
    client.sendCommand("stream 65536");
    const guest = world.namespaceOf(ALPHA, 0);
    const pings = world.startProcess([
      "nsenter",
      `--net=/run/netns/${guest}`,
      "ping",
      "-n",
      "-q",
      "-i",
      "0.002",
      "10.9.0.2",
    ]);
    for (let count = 0; count < 200; count += 1) {
      // The permit is long, because other tests may delay a renewal. vm-gate-lease.lab.test.ts measures its time.
      const renewal = await open(60_000_000, all, 5_000_000);
      expect(renewal.outcome).toBe("open");
    }
    process.kill(pings.pid, "SIGINT");
    // A single refused packet would have ended the connection.
    expect(client.outputLines).toEqual(["connected"]);
    expect(await pings.waitForLine("")).toBeDefined();
    await pings.closed();
    expect(pings.outputLines.join("\n")).toContain(" 0% packet loss");
    expect((await gate.inspect()).open).toHaveLength(50);
  });

  test.each([
    ["flush chain inet quorate_machines storage"],
    ["delete element inet quorate_machines storage4 { 10.9.0.2 . 10809 }"],
    [`add element bridge quorate_machines tap { "${tapName(ALPHA.number, 0)}" }`],
    ["add element inet quorate_machines user { 0 }"],
    ["insert rule bridge quorate_machines prerouting accept"],
    ["delete table bridge quorate_machines"],
  ])("detects tampering (%s), and load repairs it with the gate closed", async (tampering) => {
    expect((await gate.inspect()).intact).toBe(true);
    world.cable.inHost("nft", tampering);
    const seen = await gate.inspect();
    expect(seen.intact).toBe(false);
    expect(seen.differences.length).toBeGreaterThan(0);
    await gate.load([ALPHA, BETA], STORAGE);
    expect(await gate.inspect()).toEqual({ intact: true, differences: [], open: [] });
  });

  test("adopts open tables and still detects tampering when nft prints rules as 1.1 does", async () => {
    const directory = temporaryDirectory();
    const [old, now] = ["tcp flags rst / fin,syn,rst", "tcp flags \\& (fin | syn | rst) == rst"];
    const script = `#!/bin/sh\n[ "$1" = -f ] && exec /usr/sbin/nft "$@"\n/usr/sbin/nft "$@" 2>&1 | sed -u 's#${old}#${now}#'\n`;
    writeFileSync(join(directory, "nft"), script, { mode: 0o755 });
    const { context } = world.cable;
    const environment = ["env", `PATH=${directory}:${process.env["PATH"]}`];
    const newer = createRealVmGate(
      { ...context, commandPrefix: [...(context.commandPrefix ?? []), ...environment] },
      { answerTimeoutMs: 2_000 },
    );
    try {
      await open(60_000_000, [BETA]);
      await newer.load([ALPHA, BETA], STORAGE);
      expect(await newer.inspect()).toMatchObject({ intact: true, open: [{ vm: BETA.vm }] });
      world.cable.inHost("nft", "insert rule inet quorate_machines storage accept");
      expect((await newer.inspect()).intact).toBe(false);
      expect(world.cable.inHost("nft", "list", "tables")).not.toContain("quorate_form");
    } finally {
      await newer.close();
      rmSync(directory, { recursive: true });
    }
  });

  test("coexists with other tables, and leaves them alone", async () => {
    world.cable.inHost("nft", "add table ip quorate");
    expect((await gate.inspect()).intact).toBe(true);
    await gate.unload();
    expect(world.cable.inHost("nft", "list", "tables").trim()).toBe("table ip quorate");
  });
});

describe("without its prerequisites, the VM gate", () => {
  test("reports that it needs root", async () => {
    const commandPrefix = ["setpriv", "--reuid=65534", "--clear-groups", "--no-new-privs", "--inh-caps=-all"];
    const gate = createRealVmGate({ nowUs: monotonicNowUs, commandPrefix });
    await expect(gate.load([ALPHA], STORAGE)).rejects.toMatchObject({ code: "NOT_ROOT" });
    await gate.close();
  });
});
