import { spawnSync } from "node:child_process";
import type { ClusterIp } from "@quorate/contracts";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { Address } from "../src/address/address.ts";
import { createFakeAddress } from "../src/address/fake-address.ts";
import { createRealAddress } from "../src/address/real-address.ts";
import type { Carrier } from "../src/carrier/carrier.ts";
import { createFakeCarrier } from "../src/carrier/fake-carrier.ts";
import { createRealCarrier } from "../src/carrier/real-carrier.ts";
import { FakeKernel } from "../src/fake/fake-kernel.ts";
import { createFakeLinkMonitor } from "../src/link-monitor/fake-link-monitor.ts";
import type { LinkEvent, LinkMonitor } from "../src/link-monitor/link-monitor.ts";
import { createRealLinkMonitor } from "../src/link-monitor/real-link-monitor.ts";
import { createIpTool } from "../src/tools/ip-tool.ts";
import { VethPair, pauseMs, run } from "./namespaces.ts";

const MONITOR_MODULE = new URL("../src/link-monitor/real-link-monitor.ts", import.meta.url).href;
const V4: ClusterIp = { address: "10.9.0.100", family: 4, device: "net0", prefixLength: 24 };
const V6: ClusterIp = { address: "fd00:9::100", family: 6, device: "net0", prefixLength: 64 };

interface World {
  readonly address: Address;
  readonly carrier: Carrier;
  readonly monitor: LinkMonitor;
  pass(us: number): Promise<void>;
  /** Removes the address, as another program might. */
  takeAway(ip: ClusterIp): void;
  setCarrier(up: boolean): void;
  remakeDevice(): void;
  end(): Promise<void>;
}

function fakeWorld(): World {
  let nowUs = 1_000_000;
  const kernel = new FakeKernel(() => nowUs);
  kernel.setDevice("net0", true);
  return {
    address: createFakeAddress(kernel),
    carrier: createFakeCarrier(kernel),
    monitor: createFakeLinkMonitor(kernel),
    pass: async (us) => {
      nowUs += us;
    },
    takeAway: (ip) => kernel.deleteAddress(ip.address),
    setCarrier: (up) => kernel.setDevice("net0", up),
    remakeDevice: () => {
      kernel.removeDevice("net0");
      kernel.setDevice("net0", true);
    },
    end: async () => {},
  };
}

function realWorld(): World & { readonly cable: VethPair } {
  const cable = new VethPair();
  const tool = createIpTool(cable.context);
  const monitor = createRealLinkMonitor(cable.context);
  return {
    cable,
    address: createRealAddress(tool),
    carrier: createRealCarrier(tool),
    monitor,
    pass: (us) => pauseMs(us / 1_000),
    takeAway: (ip) => cable.inHost("ip", "addr", "del", `${ip.address}/${ip.prefixLength}`, "dev", ip.device),
    setCarrier: (up) => cable.inPeer("ip", "link", "set", "net0", up ? "up" : "down"),
    remakeDevice: () => {
      cable.inHost("ip", "link", "del", "net0");
      cable.inHost("ip", "link", "add", "net0", "type", "bridge");
      cable.inHost("ip", "link", "set", "net0", "up");
    },
    end: async () => {
      await monitor.close();
      await tool.close();
      cable.remove();
    },
  };
}

describe.each([
  ["fake", fakeWorld],
  ["real", realWorld],
] as const)("the %s address", (_name, makeWorld) => {
  let world: World;
  beforeEach(() => {
    world = makeWorld();
  });
  afterEach(() => world.end());

  test.each([V4, V6])("adding, refreshing and removing $address are idempotent", async (ip) => {
    const { address } = world;
    expect(await address.inspect(ip)).toEqual({ present: false, devices: [], validSeconds: null });
    await address.add(ip, 30);
    await address.add(ip, 30);
    expect(await address.inspect(ip)).toEqual({ present: true, devices: ["net0"], validSeconds: 30 });
    await address.refresh(ip, 60);
    expect(await address.inspect(ip)).toEqual({ present: true, devices: ["net0"], validSeconds: 60 });
    await address.remove(ip);
    await address.remove(ip);
    expect(await address.inspect(ip)).toEqual({ present: false, devices: [], validSeconds: null });
  });

  test("expires unless it is refreshed", async () => {
    await world.address.add(V4, 1);
    await world.pass(3_000_000);
    expect((await world.address.inspect(V4)).present).toBe(false);
  });

  test("a refresh restores an address that another program removed", async () => {
    await world.address.add(V6, 30);
    world.takeAway(V6);
    expect((await world.address.inspect(V6)).present).toBe(false);
    await world.address.refresh(V6, 30);
    expect((await world.address.inspect(V6)).present).toBe(true);
  });

  test("an address with the wrong prefix length counts as absent, and adding corrects it", async () => {
    await world.address.add({ ...V4, prefixLength: 32 }, 30);
    expect(await world.address.inspect(V4)).toEqual({
      present: false,
      devices: ["net0"],
      validSeconds: null,
    });
    await world.address.add(V4, 30);
    expect((await world.address.inspect(V4)).present).toBe(true);
    expect((await world.address.inspect({ ...V4, prefixLength: 32 })).present).toBe(false);
  });

  test("a missing interface is reported by name", async () => {
    const ip = { ...V4, device: "vmbr7" };
    await expect(world.address.add(ip, 30)).rejects.toMatchObject({ code: "INTERFACE_MISSING" });
    await expect(world.address.add({ ...V6, device: "vmbr7" }, 30)).rejects.toThrow(/"vmbr7"/);
    expect((await world.address.inspect(ip)).present).toBe(false);
    await world.address.remove(ip);
    expect(await world.carrier.inspect("vmbr7")).toBe("missing");
  });

  test("works on a device that was recreated under the same name", async () => {
    await world.address.add(V4, 30);
    world.remakeDevice();
    expect((await world.address.inspect(V4)).present).toBe(false);
    await world.address.add(V4, 30);
    expect((await world.address.inspect(V4)).present).toBe(true);
    expect(await world.carrier.inspect("net0")).not.toBe("missing");
  });

  test("finds the carrier of a recreated device without another call in between", async () => {
    await world.carrier.inspect("net0");
    world.remakeDevice();
    expect(await world.carrier.inspect("net0")).not.toBe("missing");
  });

  test("reports the carrier, and address and link changes at once", async () => {
    const events: LinkEvent[] = [];
    const stop = world.monitor.listen((event) => events.push(event));
    await world.monitor.start();
    expect(await world.carrier.inspect("net0")).toBe("up");
    world.setCarrier(false);
    expect(await world.carrier.inspect("net0")).toBe("down");
    await world.address.add(V4, 30);
    world.takeAway(V4);
    await expect
      .poll(() => events)
      .toEqual(
        expect.arrayContaining([
          expect.objectContaining({ kind: "link", change: "changed", device: "net0", carrier: false }),
          { kind: "address", change: "added", device: "net0", address: "10.9.0.100" },
          { kind: "address", change: "removed", device: "net0", address: "10.9.0.100" },
        ]),
      );
    stop();
    world.setCarrier(true);
    expect(await world.carrier.inspect("net0")).toBe("up");
    world.remakeDevice();
  });
});

describe("the real carrier", () => {
  test("of a bridge follows its uplink ports, not its guests' ports", async () => {
    const { cable, carrier, end } = realWorld();
    const ip = (...args: string[]) => cable.inHost("ip", "link", ...args);
    ip("add", "vmbr0", "type", "bridge");
    ip("set", "vmbr0", "up");
    // Here the veth stands for a container's link.
    ip("set", "net0", "master", "vmbr0");
    await expect.poll(() => carrier.inspect("vmbr0")).toBe("up");
    ip("add", "eno1", "type", "ifb");
    ip("set", "eno1", "master", "vmbr0");
    expect(await carrier.inspect("vmbr0")).toBe("down");
    ip("set", "eno1", "up");
    expect(await carrier.inspect("vmbr0")).toBe("up");
    cable.inPeer("ip", "link", "set", "net0", "down");
    expect(await carrier.inspect("vmbr0")).toBe("up");
    await end();
  });

  // This kernel may lack VLANs. A macvlan copies its parent's carrier in the same way, and vlan-guest.ts has a VLAN.
  test("of a device on top of a bridge follows that bridge's uplinks", async () => {
    const { cable, carrier, end } = realWorld();
    const ip = (line: string) => cable.inHost("ip", "link", ...line.split(" "));
    for (const line of [
      "add vmbr0 up type bridge",
      "set net0 master vmbr0",
      "add eno1 up master vmbr0 type ifb",
      "add upper link vmbr0 up type macvlan",
      "add outer up type bridge",
      "add port link vmbr0 up master outer type macvlan",
    ])
      ip(line);
    const both = async () => [await carrier.inspect("upper"), await carrier.inspect("outer")];
    await expect.poll(both).toEqual(["up", "up"]);
    ip("set eno1 down");
    expect(await both()).toEqual(["down", "down"]);
    await end();
  });
});

describe("the real address", () => {
  test.each([V4, V6])("removing $address succeeds if it expires at the same moment", async (ip) => {
    const world = realWorld();
    const tool = createIpTool(world.cable.context);
    const late = createRealAddress({
      ...tool,
      command: (line) => {
        if (line.startsWith("addr del")) world.takeAway(ip);
        return tool.command(line);
      },
    });
    try {
      await late.add(ip, 30);
      await late.remove(ip);
      expect((await late.inspect(ip)).devices).toEqual([]);
    } finally {
      await tool.close();
      await world.end();
    }
  });

  test("removing the cluster address keeps the host's own address, even one that was added later", async () => {
    const world = realWorld();
    try {
      await world.address.add(V4, 30);
      world.cable.inHost("ip", "addr", "add", "10.9.0.1/24", "dev", "net0");
      await world.address.remove(V4);
      expect(world.cable.inHost("ip", "-o", "addr", "show", "dev", "net0")).toContain("10.9.0.1/24");
    } finally {
      await world.end();
    }
  });

  test("IPv6: duplicate detection does not delay the address, even after a loss of carrier", async () => {
    const world = realWorld();
    try {
      await world.address.add(V6, 30);
      expect((await world.address.inspect(V6)).present).toBe(true);
      world.setCarrier(false);
      await expect.poll(() => world.carrier.inspect("net0")).toBe("down");
      world.setCarrier(true);
      await expect.poll(() => world.carrier.inspect("net0")).toBe("up");
      expect((await world.address.inspect(V6)).present).toBe(true);
      // Another host that is given the address still detects the duplicate.
      world.cable.inPeer("ip", "addr", "add", "fd00:9::100/64", "dev", "net0");
      const other = () => world.cable.inPeer("ip", "-o", "addr", "show", "to", "fd00:9::100");
      await expect.poll(other).toContain("dadfailed");
    } finally {
      await world.end();
    }
  });

  test("keeps the host's own address on a device that was recreated after prepare", async () => {
    const world = realWorld();
    try {
      await world.address.prepare(V4);
      world.remakeDevice();
      await world.address.add(V4, 30);
      world.cable.inHost("ip", "addr", "add", "10.9.0.1/24", "dev", "net0");
      await world.address.remove(V4);
      expect(world.cable.inHost("ip", "-o", "addr", "show", "dev", "net0")).toContain("10.9.0.1/24");
    } finally {
      await world.end();
    }
  });

  test("once prepared, adding starts no process", async () => {
    const world = realWorld();
    const asks: string[] = [];
    const tool = createIpTool(world.cable.context);
    const context = {
      nowUs: () => world.cable.context.nowUs(),
      get commandPrefix(): readonly string[] {
        asks.push("a process");
        return world.cable.context.commandPrefix ?? [];
      },
    };
    const address = createRealAddress({ ...tool, context });
    try {
      await address.prepare(V4);
      expect(asks).not.toEqual([]);
      asks.length = 0;
      await address.add(V4, 30);
      expect(asks).toEqual([]);
    } finally {
      await tool.close();
      await world.end();
    }
  });

  test("a killed monitor restarts and reports the restart", async () => {
    const world = realWorld();
    try {
      const events: LinkEvent[] = [];
      world.monitor.listen((event) => events.push(event));
      await world.monitor.start();
      const line = world.cable
        .inHost("cat", "/proc/net/netlink")
        .split("\n")
        .map((row) => row.trim().split(/\s+/))
        .find((row) => row[1] === "0" && row[3] !== "00000000" && row[2] !== "0");
      process.kill(Number(line?.[2]), "SIGKILL");
      await expect.poll(() => events).toContainEqual({ kind: "restarted" });
      world.setCarrier(false);
      const lost = (): boolean => events.some((event) => event.kind === "link" && !event.carrier);
      // The kernel limits link events to one per second.
      await expect.poll(lost).toBe(true);
    } finally {
      await world.end();
    }
  });

  test("a monitor ends with the process that opened it", async () => {
    const world = realWorld();
    try {
      // An event from duplicate detection would end the monitor through its broken pipe, and hide a failure.
      world.cable.inHost("sh", "-c", "echo 1 > /proc/sys/net/ipv6/conf/net0/disable_ipv6");
      const program = `
        import { createRealLinkMonitor } from ${JSON.stringify(MONITOR_MODULE)};
        const commandPrefix = ["nsenter", "--net=/run/netns/${world.cable.host}"];
        const monitor = createRealLinkMonitor({ nowUs: () => Number(process.hrtime.bigint() / 1000n), commandPrefix });
        await monitor.start();
        process.kill(process.pid, "SIGKILL");`;
      const result = spawnSync(process.execPath, ["--input-type=module", "-e", program], {
        encoding: "utf8",
      });
      expect(result).toMatchObject({ signal: "SIGKILL", stderr: "" });
      await expect.poll(() => run("ip", "netns", "pids", world.cable.host).trim()).toBe("");
    } finally {
      await world.end();
    }
  });
});
