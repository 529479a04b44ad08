/** `quorate shutdown`, by Debian's NUT as the manual configures it, and by hand with hosts missing. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import { printProgress as print } from "../../src/emulated/progress.ts";
import { MaintenanceBed, POLL } from "../hosts/maintenance-bed.ts";

const DUMMY = "[ups]\ndriver = dummy-ups\nport = dummy.dev\n";

let bed: MaintenanceBed;

const setUps = (status: string) => bed.first.run(`echo 'ups.status: ${status}' > /etc/nut/dummy.dev`);
const untilOff = (hosts: readonly DebianHost[]) =>
  expect.poll(() => hosts.some(({ isOn }) => isOn), POLL).toBe(false);

async function powerCycle(hosts: readonly DebianHost[]): Promise<void> {
  await Promise.all(hosts.map((host) => host.cutPower().then(() => host.boot())));
}

/** What the hosts have done with VMs since then, such as `VM_STARTED web1`, in order. */
async function vmDecisions(sinceMs: number): Promise<string[]> {
  const logs = await bed.onAll(
    `grep -hE '"VM_(SHUTTING_DOWN|STARTED|MOVING|ENDED_HARD)"' /var/lib/quorate/log/failover-actuator.log`,
  );
  return logs
    .join("")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as { time: string; code: string; vm: string })
    .map(({ time, code, vm }) => ({ atMs: new Date(time).getTime(), text: `${code} ${vm}` }))
    .filter(({ atMs }) => atMs > sinceMs)
    .sort((left, right) => left.atMs - right.atMs)
    .map(({ text }) => text);
}

const IN_ORDER = [
  ...["web3", "web2", "web1"].map((vm) => `VM_SHUTTING_DOWN ${vm}`),
  ...["web1", "web2", "web3"].map((vm) => `VM_STARTED ${vm}`),
];

describe.runIf(process.arch === "x64")("a shutdown of the cluster", () => {
  beforeAll(async () => {
    bed = await MaintenanceBed.start(3, { suite: "nut" });
    await bed.first.run("quorate vm policy web2 --after web1; quorate vm policy web3 --after web2");
  });
  afterAll(() => bed?.stop());

  it("follows a low battery in reverse start order, and completes although the power returns halfway", async () => {
    await bed.hosts.follow("nut-files");
    await setUps("OL");
    await bed.first.run("cat > /etc/nut/ups.conf", { input: DUMMY });
    await bed.hosts.follow("nut-start");
    await expect.poll(async () => (await bed.first.try("upsc -c ups | wc -l")).stdout, POLL).toBe("3\n");
    const beganMs = Date.now();
    await setUps("OB LB");
    await expect.poll(() => bed.run(), { ...POLL, interval: 100 }).toMatchObject({ state: "running" });
    await setUps("OL");
    await untilOff(bed.cluster);
    print(`All hosts were off ${Date.now() - beganMs} ms after the battery was low.`);
    await powerCycle(bed.cluster);
    expect(await bed.settle()).toEqual([2, 2, 2]);
    expect(await vmDecisions(beganMs)).toEqual(IN_ORDER);
    expect(await bed.vmNodes(), await bed.first.run("quorate why web2")).toEqual([1, 2, 3]);
    for (const command of ["why", "why web1", "incident"]) {
      const text = await bed.first.run(`quorate ${command}`);
      print(text);
      expect(text.match(/the cluster was shut down/gi)).toHaveLength(1);
    }
    await bed.onAll("systemctl mask --now nut-monitor");
  });

  it("forces a guest and a service that hang, with a host dead and two callers", async () => {
    const [second, third] = [bed.hosts.host(4), bed.hosts.host(8)];
    await bed.first.run("quorate node drain 3; quorate node undrain 3");
    await third.cutPower();
    const deaf =
      "<domain type='qemu'><name>deaf</name><memory>16384</memory><os><type>hvm</type></os></domain>";
    await bed.first.run("quorate vm define - && quorate vm start --wait deaf", { input: deaf });
    await second.run("systemd-run --property=KillSignal=SIGCONT --property=TimeoutStopSec=1h sleep infinity");
    const beganMs = Date.now();
    await bed.first.run("quorate shutdown --yes");
    await second.run("quorate shutdown --yes --within 45s");
    // This host is back while the other is still going down.
    await untilOff([bed.first]);
    await Promise.all([
      powerCycle([bed.first, third]),
      untilOff([second]).then(() =>
        print(`With --within 45s, the last host was off after ${Date.now() - beganMs} ms.`),
      ),
    ]);
    await powerCycle([second]);
    expect(await bed.settle()).toEqual([3, 3, 3]);
    const decisions = await vmDecisions(beganMs);
    expect(decisions).toContain("VM_ENDED_HARD deaf");
    expect(decisions.filter((text) => text.includes("web"))).toEqual(IN_ORDER);
  });

  it("powers off only its own host without a quorum, whose guests stay cut off", async () => {
    await bed.first.run("quorate vm move web1 1 || true; virsh domstate web1");
    await Promise.all(bed.cluster.slice(1).map((host) => host.cutPower()));
    await expect.poll(() => bed.first.run("virsh domstate web1"), POLL).toContain("paused");
    const answers = bed.guests.observe();
    const beganMs = Date.now();
    expect((await bed.first.try("quorate shutdown --yes --within 45s")).stdout).toContain(
      "Only this host is being",
    );
    await untilOff(bed.cluster);
    print(`Without a quorum, the host was off after ${Date.now() - beganMs} ms.`);
    expect(answers.report().map((guest) => guest.answers)).toEqual([0, 0, 0]);
    await powerCycle(bed.cluster);
    expect(await bed.settle()).toEqual([4, 4, 4]);
  });
});
