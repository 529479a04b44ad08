import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { ClusterIp } from "@quorate/contracts";
import { malformed } from "@quorate/testing/malformed";
import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { Announcer, ForeignClaim } from "../src/announcer/announcer.ts";
import { createFakeAnnouncer } from "../src/announcer/fake-announcer.ts";
import { createRealAnnouncer } from "../src/announcer/real-announcer.ts";
import { FakeKernel } from "../src/fake/fake-kernel.ts";
import { createFakeGate, FakeTables } from "../src/gate/fake-gate.ts";
import type { Gate } from "../src/gate/gate.ts";
import { createRealGate } from "../src/gate/real-gate.ts";
import { VethPair } from "./namespaces.ts";

const V4: ClusterIp = { address: "10.9.0.100", family: 4, device: "net0", prefixLength: 24 };
const V6: ClusterIp = { address: "fd00:9::100", family: 6, device: "net0", prefixLength: 64 };

const OLD_MASTER = "02:00:00:00:00:08";

interface World {
  readonly announcer: Announcer;
  readonly gate: Gate;
  nowUs(): number;
  /** The announced address of each frame on the link, in order. */
  readonly heard: string[];
  foreignMac(): string;
  /** Another host takes the address without announcing it. */
  foreignTakes(ip: ClusterIp): void;
  /** The other host announces the address. */
  foreignAnnounces(ip: ClusterIp): Promise<void>;
  /** Resolves when every frame sent so far has been captured. */
  settle(): Promise<void>;
  end(): Promise<void>;
}

async function fakeWorld(): Promise<World> {
  const kernel = new FakeKernel(() => 1_000_000);
  kernel.setDevice("net0", true);
  const tables = new FakeTables(kernel.nowUs);
  const heard: string[] = [];
  kernel.listenToAnnouncements((_device, address) => heard.push(address));
  const mac = "02:00:00:00:00:07";
  return {
    announcer: createFakeAnnouncer(kernel, tables),
    gate: createFakeGate({ nowUs: kernel.nowUs }, { tables }),
    nowUs: kernel.nowUs,
    heard,
    foreignMac: () => mac,
    foreignTakes: (ip) => {
      kernel.foreignHolders.set(ip.address, mac);
    },
    foreignAnnounces: async (ip) => kernel.claim(ip.address, mac),
    settle: async () => {},
    end: async () => {},
  };
}

async function realWorld(): Promise<World> {
  const cable = new VethPair();
  cable.inHost("ip", "addr", "add", "10.9.0.1/24", "dev", "net0");
  cable.inHost("ip", "addr", "add", "10.9.0.100/24", "dev", "net0");
  cable.inHost("ip", "addr", "add", "fd00:9::100/64", "dev", "net0", "nodad");
  cable.inPeer("ip", "addr", "add", "10.9.0.2/24", "dev", "net0");
  const announcer = createRealAnnouncer(cable.context);
  const other = createRealAnnouncer({
    ...cable.context,
    commandPrefix: ["nsenter", `--net=/run/netns/${cable.peer}`],
  });
  const gate = createRealGate(cable.context);
  const heard: string[] = [];
  const capture = await captureIn(cable, heard);
  return {
    announcer,
    gate,
    nowUs: cable.context.nowUs,
    heard,
    foreignMac: () => macOf(cable.inPeer("ip", "-o", "link", "show", "net0")),
    foreignTakes: (ip) => {
      cable.inPeer("ip", "addr", "add", `${ip.address}/${ip.prefixLength}`, "dev", "net0", "nodad");
    },
    foreignAnnounces: (ip) => other.announce(ip),
    settle: async () => {
      cable.inHost("ping", "-n", "-c", "1", "-W", "1", "-s", "77", "-I", "10.9.0.1", "10.9.0.2");
      await expect.poll(() => heard.at(-1)).toBe("ping");
      heard.pop();
    },
    end: async () => {
      capture.kill("SIGKILL");
      await Promise.all([announcer.close(), other.close(), gate.close()]);
      cable.remove();
    },
  };
}

function macOf(listing: string): string {
  return /link\/ether ([0-9a-f:]+)/.exec(listing)?.[1] ?? "";
}

/**
 * Captures what arrives at the peer: gratuitous ARP, unsolicited neighbour advertisements, and the ping that ends a
 * round.
 */
async function captureIn(cable: VethPair, heard: string[]): Promise<ChildProcess> {
  // The filter matches the source address, because with the keyword "inbound" tcpdump loses the first frame.
  const filter = `ether src ${macOf(cable.inHost("ip", "-o", "link", "show", "net0"))}`;
  const capture = spawn(
    "nsenter",
    [`--net=/run/netns/${cable.peer}`, "tcpdump", "--immediate-mode", "-lnp", "-i", "net0", filter],
    { stdio: ["ignore", "pipe", "pipe"] },
  );
  createInterface({ input: capture.stdout }).on("line", (line) => {
    const claim =
      /who-has (\S+) tell \1[, ]/.exec(line) ??
      /Reply (\S+) is-at/.exec(line) ??
      /> ff02::1: ICMP6, neighbor advertisement, tgt is ([^, ]+)/.exec(line);
    if (claim?.[1] !== undefined && !claim[1].startsWith("fe80")) heard.push(claim[1]);
    else if (line.includes("ICMP echo request") && line.includes("length 85")) heard.push("ping");
  });
  await new Promise<void>((resolve) => {
    capture.stderr?.on("data", (text: Buffer) => {
      if (text.toString().includes("listening on")) resolve();
    });
  });
  return capture;
}

describe.each([
  ["fake", fakeWorld],
  ["real", realWorld],
] as const)("the %s announcer", (_name, makeWorld) => {
  let world: World;
  beforeEach(async () => {
    world = await makeWorld();
  });
  afterEach(() => world.end());

  test.each([V4, V6])("announces $address on the link", async (ip) => {
    await world.announcer.announce(ip);
    await world.settle();
    expect(new Set(world.heard)).toEqual(new Set([ip.address]));
  });

  test.each([V4, V6])("a closed gate drops announcements of $address", async (ip) => {
    await world.gate.load([ip]);
    await world.announcer.announce(ip);
    await world.settle();
    expect(world.heard).toEqual([]);
    const leaseEndUs = world.nowUs() + 5_000_000;
    await world.gate.renew({ addresses: [ip.address], leaseEndUs, permitUs: 200_000 });
    await world.announcer.announce(ip);
    await expect.poll(() => world.heard).toContain(ip.address);
  });

  test.each([V4, V6])("a probe finds out whether another host has $address", async (ip) => {
    expect(await world.announcer.probe(ip, 100_000)).toEqual({ foreign: false });
    world.foreignTakes(ip);
    const expected = { foreign: true, address: ip.address, mac: world.foreignMac() };
    expect(await world.announcer.probe(ip, 2_000_000)).toEqual(expected);
  });

  test.each([V4, V6])("reports another host's claim to $address while watching it", async (ip) => {
    const claims: ForeignClaim[] = [];
    world.announcer.listen((claim) => claims.push(claim));
    world.foreignTakes(ip);
    await world.announcer.watch([ip, ip === V4 ? V6 : V4]);
    await world.foreignAnnounces(ip);
    await expect.poll(() => claims).toContainEqual({ address: ip.address, mac: world.foreignMac() });
    await world.announcer.watch([]);
    claims.length = 0;
    await world.foreignAnnounces(ip);
    await world.settle();
    expect(claims).toEqual([]);
  });

  test("its own announcements are not foreign claims", async () => {
    const claims: ForeignClaim[] = [];
    world.announcer.listen((claim) => claims.push(claim));
    await world.announcer.watch([V4, V6]);
    await world.announcer.announce(V4);
    await world.announcer.announce(V6);
    await world.settle();
    expect(claims).toEqual([]);
  });

  test("a missing interface is reported", async () => {
    const ip = { ...V4, device: "vmbr7" };
    await expect(world.announcer.announce(ip)).rejects.toMatchObject({ code: "INTERFACE_MISSING" });
    await expect(world.announcer.probe(ip, 10_000)).rejects.toMatchObject({ code: "INTERFACE_MISSING" });
    await world.announcer.watch([ip]);
  });
});

describe("a router that was on the wrong side of a split", () => {
  const HOURS_MS = String(4 * 3_600_000);
  const lostAddressOf = (cable: VethPair, ip: ClusterIp) =>
    cable.inPeer("ip", "neigh", "show", ip.address, "dev", "net0").includes(OLD_MASTER);

  test.each([V4, V6])(
    "finds $address after the first announcement, although its cache lasts for hours",
    async (ip) => {
      const cable = new VethPair();
      const announcer = createRealAnnouncer(cable.context);
      try {
        const nodad = ip.family === 6 ? ["nodad"] : [];
        cable.inHost("ip", "addr", "add", `${ip.address}/${ip.prefixLength}`, "dev", "net0", ...nodad);
        const router = ip.family === 6 ? "fd00:9::1/64" : "10.9.0.1/24";
        cable.inPeer("ip", "addr", "add", router, "dev", "net0", ...nodad);
        const memory = `/proc/sys/net/ipv${ip.family}/neigh/net0/base_reachable_time_ms`;
        cable.inPeer("sh", "-c", `echo ${HOURS_MS} > ${memory}`);
        cable.inPeer(
          "ip",
          "neigh",
          "add",
          ip.address,
          "lladdr",
          OLD_MASTER,
          "dev",
          "net0",
          "nud",
          "reachable",
        );
        expect(cable.peerGetsAnswer(ip.address)).toBe(false);
        expect(lostAddressOf(cable, ip)).toBe(true);
        await announcer.announce(ip);
        await expect.poll(() => lostAddressOf(cable, ip)).toBe(false);
        expect(cable.peerGetsAnswer(ip.address)).toBe(true);
      } finally {
        await announcer.close();
        cable.remove();
      }
    },
  );
});

describe("a host with two NICs in one network", () => {
  test("does not treat the replies of its other NIC as foreign claims", async () => {
    const cable = new VethPair();
    const announcer = createRealAnnouncer(cable.context);
    try {
      const second = ["type", "veth", "peer", "name", "net1", "netns", cable.peer];
      cable.inHost("ip", "link", "add", "net1", ...second);
      cable.inPeer("ip", "link", "add", "br0", "type", "bridge");
      for (const port of ["net0", "net1"]) cable.inPeer("ip", "link", "set", port, "master", "br0", "up");
      cable.inPeer("ip", "link", "set", "br0", "up");
      cable.inHost("ip", "link", "set", "net1", "up");
      cable.inHost("ip", "addr", "add", "10.9.0.1/24", "dev", "net1");
      cable.inHost("ip", "addr", "add", "10.9.0.100/24", "dev", "net0");
      cable.inPeer("ip", "addr", "add", "10.9.0.2/24", "dev", "br0");
      expect(cable.peerGetsAnswer("10.9.0.1")).toBe(true);
      const claims: ForeignClaim[] = [];
      announcer.listen((claim) => claims.push(claim));
      await announcer.watch([V4]);
      expect(await announcer.probe(V4, 500_000)).toEqual({ foreign: false });
      expect(claims).toEqual([]);
      cable.inHost("ip", "addr", "del", "10.9.0.100/24", "dev", "net0");
      cable.inPeer("ip", "addr", "add", "10.9.0.100/24", "dev", "br0");
      expect(await announcer.probe(V4, 2_000_000)).toMatchObject({ foreign: true });
    } finally {
      await announcer.close();
      cable.remove();
    }
  });
});

/** Sends a gratuitous ARP for 10.9.0.100 from net0, either tagged for VLAN 7 or untagged. */
const CLAIM = String.raw`
  use Socket; my ($tag) = @ARGV;
  socket(my $s, 17, SOCK_RAW, 0) or die; socket(my $i, AF_INET, SOCK_DGRAM, 0) or die;
  my $r = pack("a16 x24", "net0"); ioctl($i, 0x8933, $r) or die; my $index = unpack("x16 i", $r);
  my $mac = "\x02\0\0\0\0\x09"; my $ip = inet_aton("10.9.0.100");
  my $frame = "\xff" x 6 . $mac . ($tag ? pack("n n", 0x8100, 7) : "") . pack("n n n C C n", 0x806, 1, 0x800, 6, 4, 2)
    . $mac . $ip . $mac . $ip;
  send($s, $frame, 0, pack("S n i S C C a8", 17, 0, $index, 0, 0, 6, "\xff" x 6)) or die $!;`;

describe("a NIC with several VLANs", () => {
  test("ignores claims in another VLAN, where another host may use the same address", async () => {
    const cable = new VethPair();
    const announcer = createRealAnnouncer(cable.context);
    try {
      const claims: ForeignClaim[] = [];
      announcer.listen((claim) => claims.push(claim));
      await announcer.watch([V4]);
      cable.inPeer("perl", "-e", CLAIM, "1");
      cable.inPeer("perl", "-e", CLAIM, "");
      await expect.poll(() => claims).not.toEqual([]);
      expect(claims).toHaveLength(1);
    } finally {
      await announcer.close();
      cable.remove();
    }
  });
});

/** Sends each argument from net0, as a frame in hexadecimal. The kernel refuses one without a whole Ethernet header. */
const SEND = String.raw`
  use Socket; socket(my $s, 17, SOCK_RAW, 0) or die; socket(my $i, AF_INET, SOCK_DGRAM, 0) or die;
  my $r = pack("a16 x24", "net0"); ioctl($i, 0x8933, $r) or die; my $index = unpack("x16 i", $r);
  send($s, pack("H*", $_), 0, pack("S n i S C C a8", 17, 0, $index, 0, 0, 6, "\xff" x 6)) for @ARGV;`;

test("malformed ARP and NDP frames give only well-formed claims, and a valid claim still arrives", async () => {
  const arp = (mac: string) => `ffffffffffff${mac}08060001080006040002${mac}0a090064${mac}0a090064`;
  const target = `fd000009${"0".repeat(20)}0100`;
  const advertisement = `33330000000102000000000986dd6000000000183aff${target}ff02${"0".repeat(26)}018800000020000000${target}`;
  const samples = [arp("020000000009"), advertisement].map((hex) => Buffer.from(hex, "hex"));
  const frames = (await fc.sample(malformed(...samples), { numRuns: 500 })).map((frame) =>
    frame.toString("hex"),
  );
  const cable = new VethPair();
  const announcer = createRealAnnouncer(cable.context);
  try {
    const claims = new Set<string>();
    let count = 0;
    announcer.listen(({ address, mac }) => {
      count += 1;
      claims.add(`${address} ${mac}`);
    });
    await announcer.watch([V4, V6]);
    cable.inPeer("perl", "-e", SEND, ...frames);
    const arrives = () => {
      cable.inPeer("perl", "-e", SEND, arp("0200000000aa"));
      return claims.has(`${V4.address} 02:00:00:00:00:aa`);
    };
    await expect.poll(arrives, { timeout: 20_000, interval: 250 }).toBe(true);
    for (const claim of claims) expect(claim).toMatch(/^(10\.9\.0\.100|fd00:9::100) (\w\w:){5}\w\w$/);
    // Twenty a second are passed on.
    expect(count).toBeGreaterThan(10);
    expect(count).toBeLessThan(100);
  } finally {
    await announcer.close();
    cable.remove();
  }
});
