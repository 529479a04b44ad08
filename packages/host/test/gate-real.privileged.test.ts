import { text as readText } from "node:stream/consumers";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { createRealAnnouncer } from "../src/announcer/real-announcer.ts";
import type { Gate, GateRenewal, GateVip } from "../src/gate/gate.ts";
import { parseDurationUs, parseTableListing } from "../src/gate/nft-listing.ts";
import { createRealGate } from "../src/gate/real-gate.ts";
import { monotonicNowUs } from "../src/tools/host-context.ts";
import { VethPair, pauseMs } from "./namespaces.ts";

const VIP: GateVip = { address: "10.9.0.100", family: 4, device: "net0" };
const VIP6: GateVip = { address: "fd00:9::100", family: 6, device: "net0" };

function renewFor(gate: Gate, us: number, addresses = ["10.9.0.100"]): Promise<GateRenewal> {
  return gate.renew({ addresses, leaseEndUs: monotonicNowUs() + us, permitUs: 200_000 });
}

describe("the gate on this kernel", () => {
  let cable: VethPair;
  let gate: Gate;
  beforeEach(async () => {
    cable = new VethPair();
    cable.inHost("ip", "addr", "add", "10.9.0.1/24", "dev", "net0");
    cable.inHost("ip", "addr", "add", "10.9.0.100/24", "dev", "net0");
    cable.inPeer("ip", "addr", "add", "10.9.0.2/24", "dev", "net0");
    gate = createRealGate(cable.context, { answerTimeoutMs: 1_000 });
    await gate.load([VIP]);
  });
  afterEach(async () => {
    await gate.close();
    cable.remove();
  });

  const answers = (): boolean => {
    cable.inPeer("ip", "neigh", "flush", "dev", "net0");
    return cable.peerGetsAnswer("10.9.0.100");
  };

  /** Returns the pid of the long-lived nft, which is a child of this process. */
  const nftPid = (): number => {
    for (const pid of readFileSync(`/proc/self/task/${process.pid}/children`, "utf8").trim().split(" ")) {
      if (readFileSync(`/proc/${pid}/comm`, "utf8").trim() === "nft") return Number(pid);
    }
    throw new Error("no nft is open");
  };

  test("a process stopped between calculating and committing opens nothing when it resumes", async () => {
    await gate.close();
    for (const [leaseUs, refusal] of [
      ["5000000", "permit-expired"],
      ["900000", "lease-passed"],
    ] as const) {
      const script = fileURLToPath(new URL("./frozen-renewer.ts", import.meta.url));
      const child = spawn(process.execPath, [script, cable.host, leaseUs, "200000"], {
        stdio: ["ignore", "pipe", "inherit"],
      });
      let output = "";
      child.stdout.on("data", (text: Buffer) => {
        output += text.toString();
      });
      const ended = new Promise((resolve) => child.once("close", resolve));
      const state = (): string => readFileSync(`/proc/${child.pid}/stat`, "utf8").split(") ")[1]?.[0] ?? "";
      await expect.poll(state, { timeout: 10_000 }).toBe("T");
      await pauseMs(1_000);
      expect(answers()).toBe(false);
      child.kill("SIGCONT");
      await ended;
      // On an overloaded computer nft may time out instead, which is a refusal too.
      const outcome = JSON.parse(output) as { renewal: { outcome: string; refusal: string } };
      expect(outcome.renewal.outcome).toBe("refused");
      expect([refusal, "timed-out"]).toContain(outcome.renewal.refusal);
      expect(answers()).toBe(false);
    }
  });

  test("a stopped nft fails one renewal, is replaced, and opens nothing later", async () => {
    expect(await renewFor(gate, 1_000_000)).toMatchObject({ outcome: "open" });
    const stopped = nftPid();
    process.kill(stopped, "SIGSTOP");
    expect(await renewFor(gate, 5_000_000)).toMatchObject({ outcome: "refused", refusal: "timed-out" });
    await pauseMs(1_000);
    expect(answers()).toBe(false);
    expect(await renewFor(gate, 5_000_000)).toMatchObject({ outcome: "open" });
    expect(answers()).toBe(true);
    expect(gate.stats().toolStarts).toBe(2);
  });

  test("a listing that timed out is repeated with a new nft", async () => {
    process.kill(nftPid(), "SIGSTOP");
    expect(await gate.inspect()).toMatchObject({ intact: true });
    expect(gate.stats().toolStarts).toBe(2);
  });

  test("nft's warning about an unknown terminal is not mistaken for a reply", async () => {
    await gate.close();
    vi.stubEnv("TERM", "xterm-kitty");
    try {
      const { outcome } = await renewFor(gate, 5_000_000);
      expect({ outcome, intact: (await gate.inspect()).intact }).toEqual({ outcome: "open", intact: true });
    } finally {
      vi.unstubAllEnvs();
    }
  });

  test("a killed nft is started again", async () => {
    process.kill(nftPid(), "SIGKILL");
    await expect.poll(async () => (await renewFor(gate, 5_000_000)).outcome).toBe("open");
    expect(answers()).toBe(true);
  });

  test("replies stop before the lease ends, even after nft has been stopped", async () => {
    const leaseEndUs = monotonicNowUs() + 2_000_000;
    const leaseEndMs = Date.now() + 2000;
    await gate.renew({ addresses: [VIP.address], leaseEndUs, permitUs: 200_000 });
    await gate.close();
    expect(answers()).toBe(true);
    const pinger = spawn(
      "nsenter",
      [`--net=/run/netns/${cable.peer}`, "ping", "-n", "-D", "-i", "0.002", "-w", "3", "10.9.0.100"],
      { stdio: ["ignore", "pipe", "ignore"] },
    );
    // The times are ping's own, because this process may be slow to read them while other tests run.
    const replies = [...(await readText(pinger.stdout)).matchAll(/^\[([\d.]+)\] .*bytes from/gm)];
    expect(replies.length).toBeGreaterThan(5);
    expect(Number(replies.at(-1)?.[1]) * 1000).toBeLessThan(leaseEndMs);
  });

  test.each([
    ["flush chain ip quorate output"],
    ["delete element ip quorate vip { 10.9.0.100 }"],
    ["add element arp quorate lease { 10.9.0.100 }"],
    ["insert rule ip quorate output accept"],
    ["delete table arp quorate"],
    ["add chain ip quorate other"],
  ])("detects tampering (%s), and load repairs it with the gate closed", async (tampering) => {
    await renewFor(gate, 30_000_000);
    expect((await gate.inspect()).intact).toBe(true);
    await gate.closeGate();
    cable.inHost("nft", tampering);
    const seen = await gate.inspect();
    expect(seen.intact).toBe(false);
    expect(seen.differences.length).toBeGreaterThan(0);
    expect((await gate.closeGate()).outcome).toBe(tampering.includes("lease") ? "confirmed" : "unconfirmed");
    await gate.load([VIP]);
    expect(await gate.inspect()).toMatchObject({
      intact: true,
      differences: [],
      open: [],
      holdsRawFrames: true,
    });
    expect(answers()).toBe(false);
  });

  test("ignores other programs' tables, and does not change them", async () => {
    cable.inHost(
      "nft",
      "add table ip quorate_not; add chain ip quorate_not input { type filter hook input priority 0 ; }",
    );
    expect((await gate.inspect()).intact).toBe(true);
    await gate.load([VIP, VIP6]);
    await gate.unload();
    expect(cable.inHost("nft", "list", "tables").trim()).toBe("table ip quorate_not");
  });

  test("raw frames are gated again once a lost device is back", async () => {
    expect((await gate.inspect()).holdsRawFrames).toBe(true);
    cable.inHost("ip", "link", "del", "net0");
    cable.inHost("ip", "link", "add", "net0", "type", "bridge");
    await gate.load([VIP]);
    expect(await gate.inspect()).toMatchObject({ intact: true, holdsRawFrames: true });
  });

  test("a missing device leaves at most its raw frames ungated, until it appears", async () => {
    await gate.load([VIP, { address: "10.9.1.100", family: 4, device: "vmbr7" }]);
    expect((await gate.inspect()).intact).toBe(true);
    expect(await renewFor(gate, 5_000_000)).toMatchObject({ outcome: "open" });
    cable.inHost("ip", "link", "add", "vmbr7", "type", "bridge");
    await gate.load([VIP, { address: "10.9.1.100", family: 4, device: "vmbr7" }]);
    expect((await gate.inspect()).holdsRawFrames).toBe(true);
    expect(answers()).toBe(true);
  });

  test("a host with a closed gate reaches the address on another host", async () => {
    cable.inHost("ip", "addr", "del", "10.9.0.100/24", "dev", "net0");
    cable.inPeer("ip", "addr", "add", "10.9.0.100/24", "dev", "net0");
    expect(cable.inHost("ping", "-n", "-c", "1", "-W", "1", "10.9.0.100")).toContain("1 received");
  });

  test("a host with a closed gate learns the address's new holder from an announcement", async () => {
    cable.inHost("ip", "addr", "del", "10.9.0.100/24", "dev", "net0");
    cable.inPeer("ip", "addr", "add", "10.9.0.100/24", "dev", "net0");
    cable.inHost("ping", "-n", "-c", "1", "-W", "5", "10.9.0.100");
    const [before, after] = ["02:00:00:00:09:01", "02:00:00:00:09:02"];
    cable.inHost("ip", "neigh", "replace", "10.9.0.100", "lladdr", before, "dev", "net0", "nud", "reachable");
    cable.inPeer("ip", "link", "set", "net0", "address", after);
    const prefix = ["nsenter", `--net=/run/netns/${cable.peer}`];
    const announcer = createRealAnnouncer({ nowUs: monotonicNowUs, commandPrefix: prefix });
    await announcer.announce({ ...VIP, prefixLength: 24 });
    await announcer.close();
    const known = () => cable.inHost("ip", "neigh", "show", "10.9.0.100");
    await expect.poll(known, { timeout: 5_000 }).toContain(after);
  });

  test("a restarted process replaces modified tables, with the gate closed", async () => {
    await renewFor(gate, 30_000_000);
    cable.inHost("nft", "flush chain ip quorate input");
    const successor = createRealGate(cable.context);
    await successor.load([VIP]);
    expect(await successor.inspect()).toMatchObject({ intact: true, open: [] });
    await successor.close();
  });
});

describe("without its prerequisites, the gate", () => {
  test("names the missing tool and the package", async () => {
    const gate = createRealGate({ nowUs: monotonicNowUs, commandPrefix: ["env", "-i", "PATH=/nonexistent"] });
    await expect(gate.load([VIP])).rejects.toMatchObject({ code: "TOOL_MISSING" });
  });

  test("reports that it needs root", async () => {
    const commandPrefix = ["setpriv", "--reuid=65534", "--clear-groups", "--no-new-privs", "--inh-caps=-all"];
    const gate = createRealGate({ nowUs: monotonicNowUs, commandPrefix });
    await expect(gate.load([VIP])).rejects.toMatchObject({ code: "NOT_ROOT" });
    await gate.close();
  });
});

describe("nft's listing", () => {
  test("is read however nft wraps it", () => {
    const listing = [
      "table ip quorate {",
      "\tset vip {",
      "\t\ttype ipv4_addr",
      "\t\telements = { 10.9.0.2, 10.9.0.1,",
      "\t\t\t     10.9.0.10 }",
      "\t}",
      "",
      "\tset lease {",
      "\t\ttype ipv4_addr",
      "\t\tflags timeout",
      "\t\telements = { 10.9.0.1 timeout 1s500ms expires 1s20ms, 10.9.0.2 }",
      "\t}",
      "}",
    ].join("\n");
    expect(parseTableListing(listing)).toEqual({
      skeleton:
        "table ip quorate {\nset vip {\ntype ipv4_addr\n}\nset lease {\ntype ipv4_addr\nflags timeout\n}\n}",
      egressChains: new Map(),
      gated: ["10.9.0.1", "10.9.0.10", "10.9.0.2"],
      open: [
        { address: "10.9.0.1", remainingUs: 1_020_000 },
        { address: "10.9.0.2", remainingUs: Number.POSITIVE_INFINITY },
      ],
    });
  });

  test("durations are read in all their units", async () => {
    const units = [
      ["d", 86_400_000],
      ["h", 3_600_000],
      ["m", 60_000],
      ["s", 1_000],
      ["ms", 1],
    ] as const;
    await fc.assert(
      fc.property(fc.array(fc.nat(999), { minLength: 5, maxLength: 5 }), (amounts) => {
        const text = units.map(([unit], index) => `${amounts[index]}${unit}`).join("");
        const expectedMs = units.reduce((sum, [, ms], index) => sum + ms * (amounts[index] ?? 0), 0);
        expect(parseDurationUs(text)).toBe(expectedMs * 1_000);
      }),
    );
  });
});
