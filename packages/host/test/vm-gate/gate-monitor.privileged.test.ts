import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, existsSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory, until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { tapName, vmUser } from "../../src/definition/vm-number.ts";
import { GateMonitor, type MissingGate, type MonitoredState } from "../../src/gate-monitor/gate-monitor.ts";
import type { VmGate, VmOpening } from "../../src/vm-gate/vm-gate.ts";
import { run } from "../namespaces.ts";
import { ALPHA, BETA, RealVmWorld, STORAGE } from "./vm-gate-world.ts";

const [SERVER = { address: "", port: 0 }] = STORAGE;
const USER = vmUser(ALPHA.number);
const WAY_OUT = "nft list tables | sed -n 's/^table .* quorate_machines$/delete &/p' | nft -f -";
/** Creates a tap as libvirt does, and runs a command that inherits it. 0x400454ca is TUNSETIFF. */
const WITH_TAP = `$^F = 9; open(my $tap, "+<", "/dev/net/tun") or die $!;
ioctl($tap, 0x400454ca, my $request = pack("Z16 S x22", shift, 0x1002)) or die $!; exec @ARGV`;

describe("the gate monitor", { timeout: 60_000 }, () => {
  let world: RealVmWorld;
  let gate: VmGate;
  let runDir: string;
  let monitor: GateMonitor;
  let routingBefore: string;
  /** Null stands for a failover-actuator that does not answer. */
  let states: Map<number, MonitoredState> | null;
  let reports: MissingGate[];

  const load = () =>
    gate.load(
      [ALPHA, BETA].map((vm) => ({ ...vm, leased: true as const })),
      STORAGE,
    );
  const connect = () =>
    monitor.connect({ states: () => states, onMissingGate: (each) => reports.push(each) });
  const inHost = (script: string) => world.cable.inHost("sh", "-ec", script);
  const routing = () =>
    inHost(
      "ip -d rule; ip -d -6 rule; ip route show table all | grep -c 1073741824 || true; ip -brief link | cut -d ' ' -f 1",
    );
  const isDown = (tap: string) => !/[<,]UP[,>]/.test(inHost(`ip -oneline link show ${tap}`));
  const isIsolated = () => isDown(tapName(ALPHA.number, 1));
  const answer = (state: MonitoredState) => (states = new Map([[ALPHA.number, state]]));
  const file = (name: string) => join(runDir, "gate-monitor", name);
  const monitorPid = () =>
    run("ip", "netns", "pids", world.cable.host)
      .split("\n")
      .find((pid) => commandOf(pid).startsWith("quorate-gate"));

  beforeEach(async () => {
    world = new RealVmWorld();
    runDir = temporaryDirectory();
    [states, reports] = [null, []];
    gate = world.gate();
    await load();
    routingBefore = routing();
    monitor = new GateMonitor(world.cable.context, runDir, join(runDir, "quorate.service"));
    await connect();
  });
  afterEach(async () => {
    await monitor.end();
    await world.end();
    rmSync(runDir, { recursive: true });
  });

  async function open(forMs: number, ...more: VmOpening[]): Promise<void> {
    const renewal = await gate.renew({
      open: [{ vm: "alpha", network: true, storage: true, graceUs: forMs * 1000 }, ...more],
      leaseEndUs: world.nowUs() + 1_500_000,
      permitUs: 1_000_000,
    });
    expect(renewal.outcome).toBe("open");
    await until("the monitor knows the gate", () => textOf(file("state")).includes(String(USER)));
  }

  async function killMonitor(): Promise<void> {
    process.kill(Number(monitorPid()), "SIGKILL");
    await until("the monitor is gone", () => monitorPid() === undefined && !monitor.isConnected);
  }

  /** Replaces the monitor with a child of the test, which then sees what systemd would see. */
  async function restartAsChild() {
    await killMonitor();
    rmSync(file("socket"));
    const child = spawn("ip", ["netns", "exec", world.cable.host, "perl", file("monitor.pl")]);
    const journal: string[] = [];
    child.stderr.on("data", (text) => journal.push(String(text)));
    await until("the monitor listens", () => existsSync(file("socket")));
    return { child, journal };
  }

  test.each(STORAGE)("keeps an idle connection to $address from writing after a flush", async (storage) => {
    const added = { vm: "added", number: 0xc, nicCount: 1 };
    world.addGuest(added, 0, "vnet7");
    inHost(`ip link set vnet7 group ${USER}`);
    const server = await world.server();
    server.sendCommand("read");
    await open(60_000);
    const client = await world.client(ALPHA, storage);
    await open(500);
    await until("the VM is isolated", isIsolated);
    world.flushRuleset();
    client.sendCommand("write 1000");
    await client.waitForLine("wrote");
    expect(await world.guestReaches(ALPHA, 0)).toBe(false);
    expect(await world.guestReaches(added, 0)).toBe(false);
    await client.kill();
    expect(await world.connects(USER, storage)).toBe(false);
    expect(server.outputLines).toEqual(["listening"]);
    expect(await world.connects(0, storage)).toBe(true);
    expect(await world.guestReaches(BETA, 0)).toBe(true);
  });

  test("isolates the taps that were attached while Quorate was down, and only those of that VM", async () => {
    const attach = async (tap: string, user: number, namespace = world.cable.host) => {
      const qemu = ["setpriv", `--reuid=${user}`, "sh", "-c", "echo ready; exec cat"];
      const command = ["nsenter", `--net=/run/netns/${namespace}`, "perl", "-e", WITH_TAP, tap, ...qemu];
      await world.startProcess(command).waitForLine("ready");
      run("ip", "-n", namespace, "link", "set", tap, "up");
    };
    const taps = { vnet0: USER, vnet1: vmUser(BETA.number), vnet2: 64_055, routed: USER };
    const down = () => Object.keys(taps).filter(isDown);
    await open(60_000, { vm: "beta", network: true, storage: true, endless: true });
    for (const [tap, user] of Object.entries(taps)) await attach(tap, user);
    inHost("for tap in vnet0 vnet1 vnet2; do ip link set $tap master br0; done");
    // In another namespace, the same name is another tap.
    await attach("vnet2", USER, world.cable.peer);
    await open(0, { vm: "beta", network: true, storage: true, endless: true });
    await expect.poll(down, { timeout: 10_000 }).toEqual(["vnet0"]);
    await attach("vnet3", USER);
    inHost("ip link set vnet3 master br0");
    await until("the later tap is down", () => isDown("vnet3"));
    expect(down()).toEqual(["vnet0"]);
    answer("owned");
    await until("the bridge is gone", () => !routing().includes("quorate-drop"));
    await expect.poll(() => [down(), isDown("vnet3")]).toEqual([[], false]);
  });

  test("isolates at the end of a grace during which the ruleset was flushed, but not an unprotected VM", async () => {
    await open(4000, { vm: "beta", network: true, storage: true, endless: true });
    world.flushRuleset();
    expect(await world.guestReaches(ALPHA, 0)).toBe(true);
    await until("the VM is isolated", isIsolated);
    expect(await world.guestReaches(BETA, 0)).toBe(true);
    answer("running");
    await until("the report", () => reports.length > 0);
    expect(reports).toEqual([{ number: ALPHA.number, outcome: "held" }]);
  });

  test("keeps a VM from a server on its own host, and lets its attempts wait instead of failing", async () => {
    const listen = `require("net").createServer().listen(7000, "::", () => console.log("listening"))`;
    const prefix = world.cable.context.commandPrefix ?? [];
    await world.startProcess([...prefix, process.execPath, "-e", listen]).waitForLine("listening");
    await open(0);
    await until("the VM is isolated", isIsolated);
    world.flushRuleset();
    const addresses = ["10.9.0.1", "fd00:9::1"];
    const attempts = Promise.all(addresses.map((address) => world.connects(USER, { address, port: 7000 })));
    await until("both attempts wait", () => inHost("ss -Htn state syn-sent").trim().split("\n").length === 2);
    expect(await attempts).toEqual([false, false]);
    expect(await world.connects(0, { address: "10.9.0.1", port: 7000 })).toBe(true);
  });

  test("undoes everything when the VM is this host's again, except what an administrator has done", async () => {
    await world.server();
    inHost(`ip link set ${tapName(ALPHA.number, 0)} down`);
    routingBefore = routing();
    await open(0);
    await until("the VM is isolated", isIsolated);
    answer("owned");
    await expect.poll(routing).toBe(routingBefore);
    await open(60_000);
    expect(await world.guestReaches(ALPHA, 1)).toBe(true);
    expect(await world.connects(USER, SERVER)).toBe(true);
    expect(isDown(tapName(ALPHA.number, 0))).toBe(true);
  });

  test("leaves a paused VM to its closed gate, until the ruleset is flushed", async () => {
    await open(0);
    answer("running");
    await until("the VM is isolated", isIsolated);
    answer("paused");
    await until("the isolation ends", () => !isIsolated());
    world.flushRuleset();
    await until("the VM is isolated again", isIsolated);
  });

  test("does not take a saved ruleset for a renewal, before the gate's end or after it", async () => {
    await open(600_000);
    inHost(`(echo flush ruleset; nft list ruleset) > ${runDir}/saved`);
    const longer = textOf(file("state"));
    await open(1500);
    await until("the monitor knows the new end", () => textOf(file("state")) !== longer);
    inHost(`nft -f ${runDir}/saved`);
    await until("the VM is isolated", isIsolated);
    inHost(`nft -f ${runDir}/saved`);
    expect(await world.guestReaches(ALPHA, 0)).toBe(false);
  });

  test("reports a flush that came while it was killed", async () => {
    await open(1000);
    process.kill(Number(monitorPid()), "SIGKILL");
    world.flushRuleset();
    await world.pass(2_500_000);
    await load();
    answer("running");
    await connect();
    await until("the report", () => reports.length > 0);
    expect(reports).toEqual([{ number: ALPHA.number, outcome: "exposed" }]);
  });

  test("ends on the manual's way out, but not on a flush beside a masked unit", async () => {
    await open(0);
    monitor.disconnect();
    await until("the VM is isolated", isIsolated);
    symlinkSync("/dev/null", join(runDir, "quorate.service"));
    const isMarked = () => inHost("nft list tables").includes("quorate_masked");
    await until("the monitor has seen the mask", isMarked);
    world.flushRuleset();
    expect(await world.guestReaches(ALPHA, 0)).toBe(false);
    await load();
    await until("the monitor has seen the tables", isMarked);
    inHost(WAY_OUT);
    await until("the monitor has ended", () => monitorPid() === undefined);
    expect([routing(), inHost("nft list tables")]).toEqual([routingBefore, ""]);
    expect(await world.guestReaches(ALPHA, 0)).toBe(true);
  });

  test.each(["runs", "was stopped"])(
    "undoes an isolation on the manual's command if it %s",
    async (state) => {
      await open(0);
      monitor.disconnect();
      await until("the VM is isolated", isIsolated);
      if (state === "was stopped") await killMonitor();
      inHost(`timeout 10 perl ${file("monitor.pl")} end; ${WAY_OUT}`);
      expect(routing()).toBe(routingBefore);
      expect(await world.guestReaches(ALPHA, 0)).toBe(true);
      expect(monitorPid()).toBeUndefined();
    },
  );

  test.each(["SIGTERM", "SIGINT", "SIGHUP"] as const)(
    "fails on %s, so that systemd restarts it",
    async (signal) => {
      await open(0);
      await until("the VM is isolated", isIsolated);
      const { child } = await restartAsChild();
      child.kill(signal);
      expect(await once(child, "exit")).toEqual([1, null]);
      expect(isIsolated()).toBe(true);
    },
  );

  test("logs a missing gate once, without a failover-actuator", async () => {
    await open(0);
    await until("the VM is isolated", isIsolated);
    const { journal } = await restartAsChild();
    world.flushRuleset();
    await expect.poll(() => journal, { timeout: 10_000 }).not.toEqual([]);
    expect(await world.guestReaches(ALPHA, 0)).toBe(false);
    expect(journal).toEqual([expect.stringMatching(`^VM_GATE_MISSING: .* ${USER} `)]);
  });

  test("is ended even if it changes to a new program when it is asked to", async () => {
    await open(0);
    await until("the VM is isolated", isIsolated);
    appendFileSync(file("monitor.pl"), "# Another version.\n");
    await restartAsChild();
    await monitor.end();
    expect([existsSync(file("state")), routing()]).toEqual([false, routingBefore]);
  });

  describe("on a bridge with STP", () => {
    const tap = tapName(ALPHA.number, 0);
    const qdiscs = () => inHost(`tc qdisc show dev ${tap}`);
    // Ports that already forward go on doing so.
    beforeEach(() => void inHost("ip link set br0 type bridge stp_state 1"));

    test("passes no frame either way, and lets the guest go on at once afterwards", async () => {
      const guest = world.namespaceOf(ALPHA, 0);
      const received = () =>
        run("ip", "netns", "exec", guest, "cat", "/sys/class/net/eth0/statistics/rx_packets");
      const qdiscsBefore = qdiscs();
      await open(0);
      await until(
        "the VM is isolated",
        () => inHost(`tc filter show dev ${tap} egress`) !== "" || isDown(tap),
      );
      world.flushRuleset();
      expect(await world.guestReaches(BETA, 0)).toBe(true);
      inHost("ip link set br0 type bridge fdb_flush");
      const before = received();
      expect(await world.guestReaches(ALPHA, 0)).toBe(false);
      expect(await world.hostReaches(ALPHA, 0)).toBe(false);
      expect(inHost(`bridge fdb show dev ${tap} dynamic`)).toBe("");
      expect(received()).toBe(before);
      // The filters are renewed every 2 s.
      await world.pass(2_500_000);
      answer("owned");
      await until("the bridge is gone", () => !routing().includes("quorate-drop"));
      expect(await world.guestReaches(ALPHA, 0)).toBe(true);
      expect(qdiscs()).toBe(qdiscsBefore);
    });

    test.each(["ingress", "clsact"])("sets a tap down that has a qdisc %s, and keeps that", async (kind) => {
      inHost(`tc qdisc add dev ${tap} ${kind}`);
      await open(0);
      await until("the tap is down", () => isDown(tap));
      await monitor.end();
      expect(isDown(tap)).toBe(false);
      expect(qdiscs()).toContain(kind);
    });
  });

  test("does not take two renewals that are far apart for an older version", async () => {
    await open(10_000);
    monitor.disconnect();
    const pid = monitorPid();
    for (const [graceMs, thenUs] of [
      [20_000, 11_000_000],
      [20_000, 0],
    ] as const) {
      const before = textOf(file("state"));
      await open(graceMs);
      await until("the monitor has seen the renewal", () => textOf(file("state")) !== before);
      await world.pass(thenUs);
    }
    expect([existsSync(file("state")), monitorPid()]).toEqual([true, pid]);
  });

  test("ends when an older version renews the gates", async () => {
    await open(0);
    monitor.disconnect();
    await until("the VM is isolated", isIsolated);
    const renewal = () => ({
      open: [{ vm: "alpha", network: true, storage: true }],
      leaseEndUs: world.nowUs() + 5_000_000,
      permitUs: 1_000_000,
    });
    const hasEnded = async () =>
      (await gate.renew(renewal())).outcome === "open" && monitorPid() === undefined;
    await expect.poll(hasEnded, { timeout: 30_000, interval: 250 }).toBe(true);
    expect(routing()).toBe(routingBefore);
  });

  test("ends when the node has stopped without leaving a VM", async () => {
    await open(60_000);
    await gate.closeGate();
    states = new Map();
    monitor.disconnect();
    await until("the monitor has ended", () => monitorPid() === undefined);
    expect(routing()).toBe(routingBefore);
  });
});

function commandOf(pid: string): string {
  return textOf(`/proc/${pid}/cmdline`);
}

function textOf(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
