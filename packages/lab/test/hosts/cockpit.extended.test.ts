/** Follows an administrator who manages a VM in Debian's Cockpit, before and after its host loses power. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { Browser } from "playwright-core";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { z } from "zod";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { type DiskVerdict, evaluateDisk } from "../../src/guest/disk.ts";
import { doubleStarts } from "../../src/guest/double-starts.ts";
import { kernelArguments } from "../../src/guest/guests.ts";
import { INITRD_FILE, KERNEL_FILE } from "../../src/guest/image.ts";
import { type GuestObservation, guestOf, GuestWatch } from "../../src/index.ts";
import type { GuestAnswer } from "../../src/watch/guest-watch.ts";
import { ROOT } from "../stand-in-plan.ts";
import { CockpitVm, installCockpit, launchBrowser } from "./cockpit.ts";
import { exportQcow2, type Qcow2Export } from "./qcow2-export.ts";
import { startHosts, untilConverged } from "./stock-cluster.ts";
import { copyGuestImage } from "./stock-vm.ts";

const LIMIT_MS = 120_000;
/** Each attempt starts a command on a host, so the default interval would keep a core busy. */
const POLLING = { timeout: 60_000, interval: 500 };
const SCREENSHOTS = join(ROOT, ".lab/cockpit");
const GUEST = guestOf(1);
const PLACEHOLDER = "/srv/empty.qcow2";
const SNAPSHOT = "before-upgrade";
/** The guest counts on after a revert. It needs 20 s for this many numbers, so the checks still find it behind. */
const NUMBERS_TO_UNDO = 300;

/** The token is long, because the browser competes with the hosts for the CPU. */
const UP = `quorate up 172.31.223.46 172.31.223.47 172.31.223.48 --address 172.31.223.100/24 --service vmmgr.service \\
  --port 1500 --token 3000 --package ~/quorate.deb --yes`;

const BOOT = `kernel=/var/lib/libvirt/boot/${KERNEL_FILE},initrd=/var/lib/libvirt/boot/${INITRD_FILE},kernel_args='${kernelArguments(GUEST)}'`;

const DIAGNOSTICS = `exec 2>&1; quorate vm show web1; quorate log -n 25 --level detail --service failover-actuator
journalctl -u libvirtd -n 5 -o cat
virsh dominfo web1 && virsh snapshot-list web1; tail -n 5 /var/log/libvirt/qemu/web1.log`;

const ShownSchema = z.object({ node: z.int().nullable(), state: z.string() });

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("a VM in Cockpit, with a qcow2 disk on NBD", () => {
  let hosts: DebianHosts;
  let powered: readonly DebianHost[];
  let disk: Qcow2Export;
  let guests: GuestWatch;
  let answers: GuestObservation;
  let browser: Browser;
  /** The host whose Cockpit is open. */
  let host: DebianHost;
  let cockpit: CockpitVm;
  let beforeSnapshot: GuestAnswer;
  const acknowledged: [number, string][] = [];
  let step = 0;
  let hasFailed = false;

  beforeAll(async () => {
    rmSync(SCREENSHOTS, { recursive: true, force: true });
    hosts = await startHosts({ guests: 1 });
    powered = hosts.hosts;
    host = hosts.host(4);
    disk = await exportQcow2(hosts.network.record(), "web1");
    await copyGuestImage(powered);
    await Promise.all(powered.map(installCockpit));
    await hosts.follow("install", [hosts.host(2)]);
    await hosts.host(2).run(UP, { timeoutMs: 2 * LIMIT_MS });
    guests = await GuestWatch.start(hosts.network, { intervalMs: 200, timeoutMs: 2000 });
    guests.listen(({ number, run }) => acknowledged.push([number, run]));
    answers = guests.observe();
    browser = await launchBrowser(hosts.network);
  }, 4 * LIMIT_MS);
  afterAll(async () => {
    await browser?.close();
    await guests?.stop();
    await hosts?.stop();
  });

  beforeEach(({ onTestFailed, skip }) => {
    skip(hasFailed, "It builds on a step that failed.");
    onTestFailed(async () => {
      hasFailed = true;
      for (const each of powered) {
        process.stderr.write(`--- ${each.name}\n${(await each.try(DIAGNOSTICS)).stdout}\n`);
      }
    });
  });
  afterEach(async () => {
    step += 1;
    if (!hasFailed) await cockpit?.page.screenshot({ path: join(SCREENSHOTS, `step-${step}.png`) });
  });

  /** Returns the guest's answer to a request that is sent from now on. */
  async function nextAnswer(fromNumber = 0): Promise<GuestAnswer> {
    const sinceMs = Date.now();
    const answer = await guests.waitFor(
      ({ sentMs, number }) => sentMs > sinceMs && number >= fromNumber,
      LIMIT_MS,
    );
    if (answer === null) throw new Error("The guest does not answer.");
    return answer;
  }

  /** Runs a command on another host than Cockpit's, which knows only what the cluster has stored. */
  function elsewhere(script: string): Promise<string> {
    return hosts.host(powered.find((other) => other !== host)?.id ?? 0).run(script);
  }

  async function shown(): Promise<{ state: string; hostId: number | undefined }> {
    const { node, state } = ShownSchema.parse(JSON.parse(await elsewhere("quorate vm show web1 --json")));
    // `up` numbers the nodes from 1, in the order in which the hosts were named.
    return { state, hostId: hosts.hosts[(node ?? 0) - 1]?.id };
  }

  async function storedMemory(): Promise<{ currentMib: number; maximumMib: number }> {
    const xml = await elsewhere("quorate vm dumpxml web1");
    const mib = (tag: string) => Number(new RegExp(`<${tag} unit=.KiB.>(\\d+)`).exec(xml)?.[1]) / 1024;
    return { currentMib: mib("currentMemory"), maximumMib: mib("memory") };
  }

  async function diskVerdict(): Promise<DiskVerdict> {
    // A number that is acknowledged while the disk is being copied may be missing from the copy.
    const soFar = [...acknowledged];
    return evaluateDisk(GUEST.name, await disk.read(), soFar);
  }

  async function openOnItsHost(): Promise<void> {
    await expect.poll(shown, POLLING).toMatchObject({ state: "running" });
    host = hosts.host((await shown()).hostId ?? 0);
    const previous = cockpit;
    cockpit = await CockpitVm.logIn(browser, host, "web1");
    await previous.page.close();
    await cockpit.open();
    await cockpit.untilState("Running");
  }

  async function shutDown(): Promise<void> {
    await cockpit.shutDown();
    await expect.poll(shown, POLLING).toMatchObject({ state: "stopped" });
    await cockpit.untilState("Shut off");
  }

  async function expectRunningHere(): Promise<GuestAnswer> {
    await expect.poll(shown, POLLING).toEqual({ state: "running", hostId: host.id });
    const answer = await nextAnswer();
    await cockpit.untilState("Running");
    return answer;
  }

  it("is created in Cockpit", async () => {
    await host.run(`qemu-img create -f qcow2 ${PLACEHOLDER} 1M`);
    cockpit = await CockpitVm.logIn(browser, host, "web1");
    await cockpit.importImage(PLACEHOLDER, 192);
    await cockpit.connectToBridge("vmbr0");
    // Cockpit imports only a local file, and has no form for an NBD disk or for booting a kernel directly.
    await host.run(`virt-xml web1 --remove-device --disk all
      virt-xml web1 --add-device --disk ${disk.diskOption}
      virt-xml web1 --edit --boot "${BOOT}"`);
    await cockpit.run();
    expect(await cockpit.memoryMib()).toBe(192);
  });

  it("is adopted while it runs, and can fail over", async () => {
    const { run } = await nextAnswer();
    await host.run("quorate vm adopt web1 --yes");
    await untilConverged(powered);
    await openOnItsHost();
    expect(await nextAnswer()).toMatchObject({ run });
    expect(await elsewhere("quorate vm list")).toMatch(/^web1 .* running .* yes$/m);
  });

  // libvirt sends no event for this edit.
  it("has a change of its memory stored while it runs", async () => {
    await cockpit.setMemory({ currentMib: 160 });
    await expect.poll(storedMemory, POLLING).toEqual({ currentMib: 160, maximumMib: 192 });
  });

  it("gets more memory while it is shut off", async () => {
    const memory = { currentMib: 256, maximumMib: 256 };
    await shutDown();
    await cockpit.setMemory(memory);
    // A user does not wait for the cluster to store the edit.
    await cockpit.run();
    await expectRunningHere();
    await expect.poll(storedMemory, POLLING).toEqual(memory);
    expect(await cockpit.memoryMib()).toBe(256);
  });

  it("runs on after a snapshot", async () => {
    beforeSnapshot = await nextAnswer();
    await cockpit.createSnapshot(SNAPSHOT);
    await expect.poll(() => cockpit.snapshots()).toEqual([SNAPSHOT]);
    expect(await expectRunningHere()).toMatchObject({ run: beforeSnapshot.run });
  });

  it("stays in Cockpit with its snapshot when it is shut down", async () => {
    await shutDown();
    expect(await cockpit.snapshots()).toEqual([SNAPSHOT]);
  });

  it("is started on the same host", async () => {
    await cockpit.run();
    expect((await expectRunningHere()).run).not.toBe(beforeSnapshot.run);
    await untilConverged(powered);
  });

  it("has the new memory and its snapshot on the next host after a power cut", async () => {
    await host.cutPower();
    powered = powered.filter((other) => other !== host);
    await nextAnswer();
    await openOnItsHost();
    expect(await cockpit.memoryMib()).toBe(256);
    await expect.poll(() => cockpit.snapshots()).toEqual([SNAPSHOT]);
  });

  // This precedes the revert, which discards writes and brings back an earlier run on purpose.
  it("has lost no write, and booted only for the three starts and the failover", async () => {
    const verdict = await diskVerdict();
    expect(guests.failure).toBeNull();
    expect(doubleStarts(answers.report(), [verdict], [])).toEqual([]);
    expect(verdict.lost).toEqual([]);
    expect(verdict.runs).toHaveLength(4);
  });

  it("goes back to the snapshot's memory and disk there", async () => {
    const beforeRevert = await nextAnswer(beforeSnapshot.number + NUMBERS_TO_UNDO);
    await cockpit.revertTo(SNAPSHOT);
    // A guest draws its run's name when it boots, so only the snapshot's memory can bring the old name back.
    const { run, number } = await nextAnswer();
    expect(run).toBe(beforeSnapshot.run);
    expect(number).toBeGreaterThan(beforeSnapshot.number);
    const { newest, runs } = await diskVerdict();
    expect(newest).toBeLessThan(beforeRevert.number);
    expect(runs.at(-1)).toBe(run);
  });

  it("runs on under Quorate after the revert", async () => {
    // Counting that far takes several leases, so an instance that the cluster does not accept would be fenced by then.
    await nextAnswer(beforeSnapshot.number + NUMBERS_TO_UNDO);
    expect(await expectRunningHere()).toMatchObject({ run: beforeSnapshot.run });
    expect(await cockpit.snapshots()).toEqual([SNAPSHOT]);
    expect(await storedMemory()).toEqual({ currentMib: 256, maximumMib: 256 });
  });
});
