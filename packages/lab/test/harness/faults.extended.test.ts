import { existsSync, readFileSync } from "node:fs";
import { afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { Lab } from "../../src/index.ts";
import { isFrozen, identifyProcess, processesOfHost, readProc, waitUntil } from "../../src/processes.ts";
import { readLinks } from "../../src/switch.ts";
import { idlePlan, sweepAbandonedTestLabs, testLabName } from "../stand-in-plan.ts";

const NAME = testLabName("faults");
const ADDRESS = { 2: "172.31.223.46", 4: "172.31.223.47", 8: "172.31.223.48" } as const;

let lab: Lab;

beforeAll(sweepAbandonedTestLabs);

beforeEach(async () => {
  // PID 1 runs a process with a pid file, like a node's supervisor.
  const run = "mkdir -p /run/quorate/pids; sleep 1000 & echo $! $(cut -d' ' -f22 /proc/$!/stat)";
  lab = await Lab.up(NAME, idlePlan(NAME, ["sh", "-c", `${run} > /run/quorate/pids/supervisor.pid; wait`]));
});

afterEach(() => Lab.down(NAME));

async function out(id: number, script: string): Promise<string> {
  return (await lab.exec(id, ["sh", "-c", script])).stdout.trim();
}

/** Sends one ping with a short timeout, and returns whether `to` answered. */
async function reaches(from: number, to: keyof typeof ADDRESS): Promise<boolean> {
  return (await lab.exec(from, ["ping", "-q", "-c", "1", "-W", "0.3", ADDRESS[to]])).code === 0;
}

async function carrier(id: number): Promise<string> {
  return out(id, "cat /sys/class/net/vmbr0/carrier");
}

describe("a host", () => {
  it("has its own name, boot id, clock, /run, /tmp, state and network, separate from the computer's", async () => {
    const computerBootId = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
    const seen = { boots: new Set([computerBootId]), uptimes: new Set<number>() };
    for (const id of [2, 4, 8]) {
      expect(await out(id, "hostname")).toBe(`node-${id}`);
      seen.boots.add(await out(id, "cat /proc/sys/kernel/random/boot_id"));
      seen.uptimes.add(Math.round(Number((await out(id, "cut -d' ' -f1 /proc/uptime")).split(" ")[0]) / 100));
      await out(
        id,
        `echo ${id} > /run/quorate/mine; echo ${id} > /tmp/lab-test-mine; echo ${id} > /var/lib/quorate/mine`,
      );
    }
    expect(seen.boots.size).toBe(4);
    expect(seen.uptimes.size).toBe(3);
    for (const id of [2, 4, 8]) {
      expect(await out(id, "cat /run/quorate/mine /tmp/lab-test-mine /var/lib/quorate/mine")).toBe(
        `${id}\n${id}\n${id}`,
      );
      expect(await out(id, "ls /sys/class/net")).toBe("lo\nvmbr0");
      expect(await out(id, "cat /etc/quorate/cluster.conf")).toBe("stand-in");
    }
    expect(existsSync("/tmp/lab-test-mine")).toBe(false);
    expect((await readLinks(process.pid)).some((link) => /^(h\d+|br0|vmbr0)$/.test(link.ifname))).toBe(false);
  });

  it("whose power is cut is silent at once and comes back with another boot id, another clock and its disk", async () => {
    const before = await out(
      4,
      "cat /proc/sys/kernel/random/boot_id; echo kept > /var/lib/quorate/disk; echo x > /run/lost",
    );
    const processes = processesOfHost(lab.host(4).init?.pid ?? 0).map((process) => process.pid);
    expect(processes.length).toBeGreaterThan(2);
    expect(await reaches(2, 4)).toBe(true);
    await lab.kill(4);
    expect(processes.filter((pid) => identifyProcess(pid) !== null)).toEqual([]);
    expect(await reaches(2, 4)).toBe(false);
    expect(lab.status().hosts.find((host) => host.id === 4)).toMatchObject({ power: "off", pid: null });
    await lab.start(4);
    expect(await reaches(2, 4)).toBe(true);
    expect(await out(4, "cat /proc/sys/kernel/random/boot_id")).not.toBe(before);
    expect(await out(4, "cat /var/lib/quorate/disk; ls /run")).toBe("kept\nquorate");
  });

  it("restarts its command soon after it exits, and reaps orphans", async () => {
    const service = () => lab.status().hosts[0]?.services["supervisor"];
    expect(await waitUntil(() => service() !== undefined, 5000)).toBe(true);
    const first = await lab.signalNamed(2, "supervisor", "SIGKILL");
    expect(await waitUntil(() => service() !== undefined && service() !== first, 5000)).toBe(true);
    await out(2, "(sleep 0.01 &) ; true");
    const zombies = () => out(2, "grep -l '^State:.Z' /proc/[0-9]*/status 2>/dev/null");
    expect(await waitUntil(async () => (await zombies()) === "", 5000)).toBe(true);
  });

  it("that is frozen runs nothing while its kernel still answers, and resumes when thawed", async () => {
    const initPid = lab.host(2).init?.pid ?? 0;
    const others = () => processesOfHost(initPid).filter((process) => process.pid !== initPid);
    // The host's command may be restarting.
    expect(await waitUntil(() => others().length > 0, 5000)).toBe(true);
    await lab.freeze(2);
    expect(others().every((process) => isFrozen(process.pid))).toBe(true);
    expect(await reaches(4, 2)).toBe(true);
    await lab.thaw(2);
    expect(others().some((process) => isFrozen(process.pid))).toBe(false);
  });

  it("freezes with a zombie, and with a parent that waits in vfork", async () => {
    const initPid = lab.host(2).init?.pid ?? 0;
    await out(2, "(true & exec sleep 1000) > /dev/null 2>&1 &");
    // The child blocks on the pipe before its exec, like a child that was stopped at that point.
    const spawn =
      'os.posix_spawn("/bin/true", ["true"], {}, file_actions=[(os.POSIX_SPAWN_OPEN, 0, "/tmp/pipe", 0, 0)])';
    await out(2, `mkfifo /tmp/pipe; /usr/bin/python3 -c 'import os; ${spawn}' > /dev/null 2>&1 &`);
    const states = () =>
      processesOfHost(initPid).map(({ pid }) => /^State:\s(.)/m.exec(readProc(pid, "status") ?? "")?.[1]);
    // Python is also in state D while it is read from the disk, so its child must exist as well.
    const hasForked = () =>
      processesOfHost(initPid).filter(({ pid }) => readProc(pid, "comm")?.trim() === "python3").length === 2;
    const isReady = () => hasForked() && states().includes("Z") && states().includes("D");
    expect(await waitUntil(isReady, 5000)).toBe(true);
    await lab.freeze(2);
    expect(new Set(states())).toEqual(new Set(["S", "T", "Z", "D"]));
    expect(states().filter((state) => state === "S")).toHaveLength(1);
  });
});

describe("the network", () => {
  it("cut: the host has no carrier and is unreachable until healed", async () => {
    await lab.cut(8);
    expect(await carrier(8)).toBe("0");
    expect(await reaches(2, 8)).toBe(false);
    await lab.heal();
    expect(await carrier(8)).toBe("1");
    expect(await waitUntil(() => reaches(2, 8), 5000)).toBe(true);
  });

  it("partition: carriers stay, and each side reaches only itself until healed", async () => {
    await lab.partition([2, 8]);
    expect(await carrier(2)).toBe("1");
    expect(await reaches(2, 4)).toBe(false);
    expect(await reaches(4, 8)).toBe(false);
    expect(await waitUntil(() => reaches(2, 8), 5000)).toBe(true);
    await lab.heal();
    expect(await waitUntil(() => reaches(2, 4), 5000)).toBe(true);
    expect((await readLinks(lab.switchPid())).some((link) => link.ifname.startsWith("side"))).toBe(false);
  });

  it("a switch that is off passes nothing until healed", async () => {
    await lab.setSwitch(false);
    expect(await reaches(2, 8)).toBe(false);
    await lab.heal();
    expect(await waitUntil(() => reaches(2, 8), 5000)).toBe(true);
  });

  it("a partition outlasts a reboot of the host", async () => {
    await lab.partition([4]);
    await lab.kill(4);
    await lab.start(4);
    expect(await carrier(4)).toBe("1");
    expect(await reaches(2, 4)).toBe(false);
  });

  it("oneway: datagrams pass in one direction only", async () => {
    expect(await reaches(2, 4)).toBe(true);
    const heard = (id: number) => out(id, "awk '/^Icmp: [0-9]/ { print $2 }' /proc/net/snmp").then(Number);
    await lab.oneway(2, 4);
    const before = { of2: await heard(2), of4: await heard(4) };
    expect(await reaches(2, 4)).toBe(false);
    expect(await heard(4)).toBe(before.of4);
    // In the other direction the request arrives, but its reply is dropped.
    expect(await reaches(4, 2)).toBe(false);
    expect(await heard(2)).toBeGreaterThan(before.of2);
    expect(await reaches(8, 4)).toBe(true);
  });

  it("loss: drops the stated share of datagrams to one host, and none to others", async () => {
    await lab.loss(4, 30);
    const lost = async (from: number, to: keyof typeof ADDRESS) => {
      const result = await lab.exec(from, [
        "ping",
        "-q",
        "-i",
        "0.002",
        "-c",
        "400",
        "-W",
        "0.2",
        ADDRESS[to],
      ]);
      return Number(/([\d.]+)% packet loss/.exec(result.stdout)?.[1]);
    };
    // For 400 draws at 30 %, four standard deviations are 9.2 %. Applying the rule twice would give 51 %.
    const share = await lost(2, 4);
    expect(share).toBeGreaterThan(20);
    expect(share).toBeLessThan(40);
    expect(await lost(2, 8)).toBe(0);
    await lab.heal();
    expect(await lost(2, 4)).toBe(0);
  });
});

describe("two labs", () => {
  const OTHER = testLabName("other");
  afterEach(() => Lab.down(OTHER));

  it("run side by side on the same addresses without hearing each other", async () => {
    const other = await Lab.up(OTHER, idlePlan(OTHER));
    await lab.kill(4);
    expect(await reaches(2, 4)).toBe(false);
    expect((await other.exec(2, ["ping", "-q", "-c", "1", "-W", "1", ADDRESS[4]])).code).toBe(0);
    await Lab.down(OTHER);
    expect(await reaches(2, 8)).toBe(true);
    await expect(Lab.up(NAME, idlePlan(NAME))).rejects.toMatchObject({ code: "ALREADY_RUNNING" });
    expect(await reaches(2, 8)).toBe(true);
  });
});
