import { readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { vmUser, tapName } from "../../src/definition/vm-number.ts";
import type { VmGate } from "../../src/vm-gate/vm-gate.ts";
import { networkElements } from "../../src/vm-gate/network-ruleset.ts";
import { createRealVmGate } from "../../src/vm-gate/real-vm-gate.ts";
import { HOLD_ATTEMPTS_MARK, renderVmTables, TableVersion } from "../../src/vm-gate/vm-ruleset.ts";
import { ALPHA, BETA, fakeVmWorld, type VmWorld, RealVmWorld, STORAGE } from "./vm-gate-world.ts";

const LEASED = { ...ALPHA, leased: true as const };
const [ALPHA_USER, BETA_USER, OTHER] = [vmUser(ALPHA.number), vmUser(BETA.number), 65_534];
const WAIT = { timeout: 10_000, interval: 20 };

function open(world: VmWorld, gate: VmGate) {
  const openings = [{ vm: "alpha", network: false, storage: true }];
  return gate.renew({ open: openings, leaseEndUs: world.nowUs() + 60_000_000, permitUs: 200_000 });
}

describe.each([
  ["fake", fakeVmWorld],
  ["real", (): VmWorld => new RealVmWorld()],
] as const)("the %s gate, towards a server that no definition names", (_name, makeWorld) => {
  let world: VmWorld;
  let gate: VmGate;
  beforeEach(async () => {
    world = makeWorld();
    gate = world.gate();
    if (world instanceof RealVmWorld) await world.server();
  });
  afterEach(() => world.end());

  describe.each(STORAGE)("at $address", (server) => {
    const connecting = async () => {
      const found = [];
      for (const user of [ALPHA_USER, BETA_USER, OTHER]) found.push(await world.connects(user, server));
      return found;
    };

    test("lets a VM connect only under its lease, and others always", async () => {
      await gate.load([LEASED, BETA], []);
      expect(await connecting()).toEqual([false, true, true]);
      await open(world, gate);
      expect(await connecting()).toEqual([true, true, true]);
      expect(await gate.closeGate(["alpha"])).toEqual({ outcome: "confirmed" });
      expect(await connecting()).toEqual([false, true, true]);
    });

    test.each([
      ["after its gate was closed", true],
      ["with its gate open", false],
    ])("never delivers what a process had queued when it was killed %s", async (_when, isClosed) => {
      await gate.load([LEASED], []);
      await open(world, gate);
      const wire = await world.wire(ALPHA, server);
      await wire.writeMuch();
      if (isClosed) await gate.closeGate(["alpha"]);
      const arrived = wire.arrived();
      await wire.killProcess();
      await open(world, gate);
      expect(await wire.arrivedAtTheEnd()).toBeLessThanOrEqual(arrived);
    });
  });

  test("takes over the tables of a released version, and closes nothing", async () => {
    const [server = { address: "", port: 0 }] = STORAGE;
    for (const networks of [[], [{ network: "10.8.0.0/24", ports: "6789" }]]) {
      await gate.unload();
      await gate.load([ALPHA], [], networks);
      await open(world, gate);
      const wire = await world.wire(ALPHA, server);
      const next = world.gate();
      await next.load([LEASED], [], networks);
      expect(await next.inspect()).toMatchObject({ intact: true, open: [{ vm: "alpha" }] });
      expect([...(await next.ungatedPeers())]).toEqual([["alpha", [server]]]);
      await next.load([LEASED], [server], networks);
      expect([...(await next.ungatedPeers())]).toEqual([]);
      await next.closeGate();
      await next.resetStorage("alpha");
      await wire.killProcess();
    }
  });

  test("keeps a VM cut off that the next process has no definition of, and frees one that is exempt", async () => {
    const [server = { address: "", port: 0 }] = STORAGE;
    await gate.load([LEASED], []);
    await world.gate().load([BETA], []);
    expect(await world.connects(ALPHA_USER, server)).toBe(false);
    await gate.load([ALPHA], []);
    expect(await world.connects(ALPHA_USER, server)).toBe(true);
  });
});

describe("the gate on this kernel", () => {
  let world: RealVmWorld;
  let gate: VmGate;
  beforeEach(async () => {
    world = new RealVmWorld();
    gate = world.gate();
    await gate.load([LEASED], []);
  });
  afterEach(() => world.end());

  const inPeer = () => ["nsenter", `--net=/run/netns/${world.cable.peer}`];
  const node = (script: string) => [process.execPath, "-e", script];

  /** A gate whose tools are started by a shell, which first runs `script` with the command line in "$*". */
  const gateBehind = (script: string) => {
    const { context } = world.cable;
    // With a socket as its input, bash would otherwise run ~/.bashrc.
    const commandPrefix = [
      ...(context.commandPrefix ?? []),
      "bash",
      "--norc",
      "-c",
      `${script}\nexec "$@"`,
      "bash",
    ];
    const behind = createRealVmGate({ ...context, commandPrefix }, { answerTimeoutMs: 2_000 });
    onTestFinished(() => behind.close());
    return behind;
  };
  const scratchFile = () => {
    const directory = temporaryDirectory();
    onTestFinished(() => rmSync(directory, { recursive: true }));
    return join(directory, "file");
  };

  test.each(STORAGE)(
    "leaves a VM's attempt to reach $address unanswered until it is ended",
    async (server) => {
      await world.server();
      await gate.load([LEASED, BETA], STORAGE);
      const script = `net.connect(${server.port}, "${server.address}").on("error", (error) => console.log(error.code))`;
      const attempt = (user: number) => world.startProcess([...world.asUser(user), ...node(script)]);
      const waiting = () => world.cable.inHost("ss", "-Htne", "state", "syn-sent").match(/uid:\d+/g) ?? [];
      const [alpha] = [attempt(ALPHA_USER), attempt(BETA_USER)];
      expect(await attempt(OTHER).waitForLine("")).toBe("ECONNREFUSED");
      await vi.waitUntil(() => waiting().length === 2, WAIT);
      await gate.resetStorage("alpha");
      expect(waiting()).toHaveLength(2);
      await gate.endAttempts("alpha");
      expect(await alpha.waitForLine("")).toBe("ECONNABORTED");
      expect(waiting()).toEqual([`uid:${BETA_USER}`]);
    },
  );

  test("reads neither the recorded connections nor the rules of other tables", async () => {
    const nft = (command: string) => world.cable.inHost("nft", command);
    nft("add element inet quorate_machines flow4 { 10.77.0.1 . 1 }");
    nft("add element inet quorate_machines flow6 { fd77::1 . 1 }");
    for (const family of ["inet", "arp"]) nft(`add table ${family} other { chain foreign { counter; }; }`);
    await open(world, gate);
    const log = scratchFile();
    const next = gateBehind(`exec > >(tee -a ${log})`);
    expect(await next.load([LEASED], [])).toMatchObject([{ vm: "alpha", storage: true }]);
    expect(await next.closeGate(["alpha"])).toEqual({ outcome: "confirmed" });
    nft("flush chain inet quorate_machines orphan");
    expect((await next.inspect()).intact).toBe(false);
    expect(readFileSync(log, "utf8")).toContain("set flow4");
    expect(readFileSync(log, "utf8")).not.toMatch(/10\.77\.0\.1|fd77::1|foreign/);
  });

  test("renews the VMs that it had when a load fails", async () => {
    const broken = scratchFile();
    const next = gateBehind(`[[ -e ${broken} && "$*" == *"nft -f"* ]] && exit 1`);
    await next.load([LEASED], []);
    writeFileSync(broken, "");
    const load = (first = LEASED) => next.load([first, BETA], STORAGE);
    await expect(load()).rejects.toMatchObject({ code: "TOOL_FAILED" });
    expect(await open(world, next)).toMatchObject({ outcome: "open" });
    await next.closeGate(["alpha"]);
    expect((await next.inspect()).open).toEqual([]);

    // The VM was never loaded under this other number.
    await expect(load({ ...LEASED, number: 77 })).rejects.toMatchObject({ code: "TOOL_FAILED" });
    await expect(open(world, next)).rejects.toMatchObject({ code: "USAGE" });
  });

  test("hooks the ports that it can, names the VMs whose ports it cannot, and renews all", async () => {
    const [good, bad] = [
      { vm: "good", number: 71, nicCount: 1, hookedNics: [0] },
      { vm: "bad", number: 72, nicCount: 1, hookedNics: [0] },
    ];
    for (const { number } of [good, bad])
      world.cable.inHost("ip", "tuntap", "add", tapName(number, 0), "mode", "tap");
    const refused = scratchFile();
    const next = gateBehind(
      `if [[ "$*" == *"nft -f"* ]]; then text=$(cat); grep -qf ${refused} <<< "$text" && exit 1; exec "$@" <<< "$text"; fi
      [[ "$*" == *"ip -j link"* ]] && grep -qx ip ${refused} && exit 1`,
    );
    const unhookedWhenRefusing = async (what: string) => {
      writeFileSync(refused, `${what}\n`);
      await next.load([LEASED, good, bad], []);
      const unhooked = await next.hookPorts([LEASED, good, bad]);
      const openings = ["alpha", "good"].map((vm) => ({ vm, network: true, storage: true }));
      const lease = { leaseEndUs: world.nowUs() + 60_000_000, permitUs: 2_000_000 };
      expect(await next.renew({ open: openings, ...lease })).toMatchObject({ outcome: "open" });
      expect(await next.closeGate(["alpha"])).toEqual({ outcome: "confirmed" });
      return [...unhooked.keys()];
    };
    expect(await unhookedWhenRefusing("netdev")).toEqual(["good", "bad"]);
    expect(await unhookedWhenRefusing(tapName(72, 0))).toEqual(["bad"]);
    expect(world.cable.inHost("nft", "list set netdev quorate_machines tap")).toContain(tapName(71, 0));
    expect(await unhookedWhenRefusing("ip")).toEqual(["bad"]);
    world.cable.inHost("nft", "delete table netdev quorate_machines");
    expect(await unhookedWhenRefusing("netdev")).toEqual(["good", "bad"]);
    expect(await unhookedWhenRefusing("nothing")).toEqual([]);
  }, 30_000);

  test("renews nothing when it cannot repair its tables", async () => {
    const broken = scratchFile();
    const next = gateBehind(
      `if [[ -e ${broken} && "$*" == *"nft -f"* ]]; then text=$(cat); [[ $text == *quorate_machines* ]] && exit 1; exec "$@" <<< "$text"; fi`,
    );
    await next.load([LEASED], []);
    writeFileSync(broken, "");
    world.cable.inHost("nft", "flush chain inet quorate_machines output");
    await expect(next.load([LEASED], [])).rejects.toMatchObject({ code: "TOOL_FAILED" });
    expect(await open(world, next)).toMatchObject({ outcome: "refused", refusal: "not-loaded" });
  });

  test.each(["10.9.0.2", "fd00:9::2"])("passes UDP to %s only under the lease", async (address) => {
    const server = world.startProcess([
      ...inPeer(),
      ...node(`require("dgram").createSocket("udp6").on("message", (text) => console.log(String(text).trim()))
        .bind(53, () => console.log("listening"))`),
    ]);
    await server.waitForLine("listening");
    const send = (user: number, text: string) =>
      world
        .startProcess([
          ...world.asUser(user),
          "bash",
          "--norc",
          "-c",
          `exec 2>&-; echo ${text} >/dev/udp/${address}/53`,
        ])
        .closed();
    await send(ALPHA_USER, "without");
    await open(world, gate);
    await send(ALPHA_USER, "with");
    await send(OTHER, "last");
    await server.waitForLine("last");
    expect(server.outputLines).toEqual(["listening", "with", "last"]);
  });

  test("lets clients connect to a VM's display or serial port under the lease, and does not list them as servers", async () => {
    const display = world.startProcess([
      ...world.asUser(ALPHA_USER),
      ...node(`require("net").createServer((socket) => socket.on("error", () => {}).write("hello\\n"))
        .listen(5900, () => console.log("listening"))`),
    ]);
    await display.waitForLine("listening");
    const viewer = "exec 3<>/dev/tcp/10.9.0.1/5900 && head -1 <&3";
    expect(world.cable.peerSucceeds("timeout", "0.5", "bash", "--norc", "-c", viewer)).toBe(false);
    await open(world, gate);
    await world
      .startProcess([...inPeer(), "bash", "--norc", "-c", `${viewer} && exec cat`])
      .waitForLine("hello");
    expect([...(await gate.ungatedPeers())]).toEqual([]);
  });

  test.each(["10.9.0.1", "fd00:9::1"])(
    "keeps a connection to %s that a VM accepts late, on the port of an earlier live migration",
    async (address) => {
      await open(world, gate);
      const target = world.startProcess([
        ...world.asUser(ALPHA_USER),
        ...node(`require("net").createServer((socket) => {
          let bytes = 0;
          socket.on("data", (data) => (bytes += data.length)).on("error", () => {});
          socket.on("close", () => console.log("received " + (globalThis.count = (globalThis.count ?? 0) + 1), bytes));
        }).listen(49152, () => console.log("listening"))`),
      ]);
      await target.waitForLine("listening");
      const source = `exec 3<>/dev/tcp/${address}/49152; echo -n first >&3; echo sent; read; echo -n second >&3`;
      const unacknowledged = () => world.cable.inPeer("ss", "-Htn", "state", "established").split(/\s+/)[1];
      for (const count of [1, 2]) {
        // The kernel acknowledges the first bytes by itself, from a socket that has no user yet.
        process.kill(target.pid, "SIGSTOP");
        const sender = world.startProcess([...inPeer(), "bash", "--norc", "-c", source]);
        await sender.waitForLine("sent");
        await vi.waitFor(() => expect(unacknowledged()).toBe("0"), WAIT);
        process.kill(target.pid, "SIGCONT");
        sender.sendCommand("");
        expect(await target.waitForLine(`received ${count}`)).toBe(`received ${count} 11`);
      }
    },
    30_000,
  );

  test("adds the rules for acknowledgements to a table without them, and closes nothing", async () => {
    const released = renderVmTables([], networkElements([], []), TableVersion.leases);
    const script = scratchFile();
    writeFileSync(script, released);
    world.cable.inHost("nft", "-f", script);
    world.cable.inHost("nft", `add element inet quorate_machines user { ${ALPHA_USER} timeout 60s }`);
    world.cable.inHost("nft", "add element inet quorate_machines flow4 { 10.77.0.1 . 1 }");
    const next = world.gate();
    await next.load([LEASED], []);
    expect((await next.inspect()).intact).toBe(true);
    const table = world.cable.inHost("nft", "list table inet quorate_machines");
    for (const part of ["jump bare_ack", `${ALPHA_USER} timeout`, "10.77.0.1 . 1"])
      expect(table).toContain(part);
  });

  test("adds the rule that holds attempts to a table without it, and closes nothing", async () => {
    const script = scratchFile();
    writeFileSync(script, renderVmTables([], networkElements([], []), TableVersion.bareAcks));
    world.cable.inHost("nft", "-f", script);
    world.cable.inHost("nft", `add element inet quorate_machines user { ${ALPHA_USER} timeout 60s }`);
    const next = world.gate();
    await next.load([LEASED], []);
    expect(await next.inspect()).toMatchObject({ intact: true, open: [{ vm: "alpha" }] });
    expect(world.cable.inHost("nft", "list chain inet quorate_machines storage")).toContain(
      HOLD_ATTEMPTS_MARK,
    );
  });

  test("notices a changed set or chain, and repairs it", async () => {
    for (const part of ["set inet quorate_machines leased", "chain inet quorate_machines orphan"]) {
      world.cable.inHost("nft", `flush ${part}`);
      expect((await gate.inspect()).intact, part).toBe(false);
      await gate.load([LEASED], []);
      expect(await gate.inspect(), part).toEqual({ intact: true, differences: [], open: [] });
    }
  });

  // The setup installs QEMU and tgt only on x86-64.
  test.runIf(process.arch === "x64")(
    "stops QEMU's writes to an iSCSI portal that it was redirected to",
    async () => {
      const iscsiDirectory = temporaryDirectory();
      const disk = join(iscsiDirectory, "disk.raw");
      const name = "iqn.2026-01.test.quorate:alpha";
      /** Starts one tgtd, and returns its tgtadm. */
      const target = async (address: string) => {
        const tgt = [...inPeer(), "env", `TGT_IPC_SOCKET=${join(iscsiDirectory, address)}`];
        const admin = (args: string) =>
          world.cable.inHost(...tgt, "tgtadm", "--lld", "iscsi", ...args.split(" "));
        world.startProcess([...tgt, "sh", "-c", `exec tgtd -f --iscsi portal=${address}:3260 2>/dev/null`]);
        await vi.waitFor(() => admin(`--mode target --op new --tid 1 --targetname ${name}`), WAIT);
        admin("--mode target --op bind --tid 1 --initiator-address ALL");
        return admin;
      };
      try {
        writeFileSync(disk, "");
        truncateSync(disk, 1024 * 1024);
        world.cable.inPeer("ip", "addr", "add", "10.9.0.3/24", "dev", "net0");
        const [group, portal] = [await target("10.9.0.2"), await target("10.9.0.3")];
        portal(`--mode logicalunit --op new --tid 1 --lun 1 --backing-store ${disk}`);
        for (const [key, value] of Object.entries({ Address: "10.9.0.3", Port: 3260, Reason: "Temporary" }))
          group(`--mode target --op update --tid 1 --name Redirect${key} --value ${value}`);
        await gate.load([LEASED], [{ address: "10.9.0.2", port: 3260 }]);
        await open(world, gate);
        const qemu = world.startProcess([
          ...world.asUser(ALPHA_USER),
          "sh",
          "-c",
          `exec qemu-io -f raw iscsi://10.9.0.2/${name}/1 2>/dev/null`,
        ]);
        qemu.sendCommand("write -P 1 0 512");
        await vi.waitFor(() => expect(readFileSync(disk)[0]).toBe(1), WAIT);
        expect([...(await gate.ungatedPeers())]).toEqual([["alpha", [{ address: "10.9.0.3", port: 3260 }]]]);

        await gate.closeGate();
        qemu.sendCommand("write -P 2 0 512");
        const isConnected = () => world.cable.inHost("ss", "-Htn", "state", "established") !== "";
        await vi.waitFor(() => expect(!isConnected() || readFileSync(disk)[0] === 2).toBe(true), WAIT);
        expect(readFileSync(disk)[0]).toBe(1);
        // If the VM stays on this host, the write is repeated once the lease is back.
        await open(world, gate);
        await vi.waitFor(() => expect(readFileSync(disk)[0]).toBe(2), WAIT);
      } finally {
        rmSync(iscsiDirectory, { recursive: true });
      }
    },
    30_000,
  );
});
