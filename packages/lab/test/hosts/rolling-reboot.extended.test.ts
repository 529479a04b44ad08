import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { printProgress as print } from "../../src/emulated/progress.ts";
import { MaintenanceBed, POLL } from "./maintenance-bed.ts";
import { statusOf } from "./stock-cluster.ts";

const ALL = "quorate node reboot --all --yes";
const LONG = { timeout: 900_000 };

let bed: MaintenanceBed;

async function said(command: string): Promise<string> {
  const { stdout, stderr } = await bed.first.try(command, { timeoutMs: POLL.timeout });
  return stdout + stderr;
}

async function rebootedSince(before: readonly string[]): Promise<boolean[]> {
  return (await bed.bootIds()).map((id, index) => id !== before[index]);
}

async function expectUnnoticedReboot(): Promise<void> {
  const [boots, nodes] = [await bed.bootIds(), await bed.vmNodes()];
  const [address, guests] = [(await bed.hosts.observer()).observe(), bed.guests.observe()];
  const writes = await bed.writeThroughAddress(async () => {
    await bed.first.run(`${ALL} --no-wait`);
    expect(await bed.untilRunEnds()).toMatchObject({
      state: "done",
      text: expect.stringContaining("complete"),
    });
  });
  expect(writes.lost).toEqual([]);
  expect(writes.hosts).toBeGreaterThan(1);
  expect(await bed.settle()).toEqual([1, 1, 1]);
  expect(await rebootedSince(boots)).not.toContain(false);
  expect(await bed.vmNodes()).toEqual(nodes);
  const { dualMs, silence } = address.report();
  const gaps = guests.report().map((guest) => guest.silence.longestMs.toFixed());
  print(
    `Longest silence: address ${silence.icmp.longestMs.toFixed()} ms, its service ${silence.http.longestMs.toFixed()} ms, guests ${gaps.join(", ")} ms`,
  );
  const incidents = await bed.first.run("quorate incident");
  print(incidents);
  expect(incidents).not.toContain("NATS server");
  expect(dualMs).toBe(0);
  await expect.poll(async () => (await bed.notified()).join(), POLL).toContain("complete");
  expect(await bed.notified()).toEqual([
    expect.stringContaining("has begun"),
    expect.stringContaining("complete"),
  ]);
}

describe.runIf(process.arch === "x64")("a rolling reboot of three hosts", LONG, () => {
  beforeAll(async () => {
    bed = await MaintenanceBed.start(3);
  });
  afterAll(() => bed?.stop());

  it("shows which VMs it would interrupt, and does nothing unasked", async () => {
    const plain =
      "<domain type='qemu'><name>plain</name><memory>16384</memory><os><type>hvm</type></os></domain>";
    await bed.first.run(
      "cat | virsh create /dev/stdin; quorate vm policy web2 --move restart; quorate vm policy web3 --hosts 3",
      { input: plain },
    );
    const plan = await said("quorate node reboot --all");
    print(plan);
    for (const part of [
      "Live-migrated: web1",
      "web2 is restarted",
      "web3 is shut down",
      "plain is shut down",
      "--yes",
    ])
      expect(plan).toContain(part);
    expect(await said(`${ALL} --interrupt-only 'plain, web3'`)).toContain("would interrupt web2.");
    expect(await said(`${ALL} --dry-run --interrupt-only=plain,web2,web3`)).toContain("web2 is restarted");
    await bed.first.run(
      "virsh destroy plain; quorate vm policy web2 --move live; quorate vm policy web3 --hosts default",
    );
    expect(await said(`${ALL} --if-needed`)).toContain("nothing to do");
    expect(await said(`${ALL} --update`)).toContain("install -m 700");
    await bed.hosts.follow("update-script");
    expect(await said(`chmod 777 /etc/quorate/update; ${ALL} --update`)).toContain("chmod 700");
    await bed.hosts.follow("update-script");
    expect(await bed.run()).toBeUndefined();
  });

  it("restarts no guest, brings each back, and is notified twice", () => expectUnnoticedReboot());

  it("takes a VM's local disk along and back, unless it is told to leave that", async () => {
    const [home, disk] = [bed.hosts.host(4), "/var/lib/libvirt/images/local.qcow2"];
    await home.run(`qemu-img create -f qcow2 ${disk} 1G; qemu-io -c 'write -P 7 500M 2M' ${disk}
virt-install --import --name local --memory 16 --osinfo require=off --network none --graphics none --disk ${disk} --noautoconsole
quorate vm adopt local --yes`);
    const command = `quorate node reboot ${home.name} --yes`;
    expect(await said(`${command} --leave-local --dry-run`)).toContain("local is shut down");
    expect(await said(`${command} --dry-run`)).toMatch(/disks of local go along: \d+ MiB/);
    const [boots, nodes] = [await bed.bootIds(), await bed.vmNodes()];
    await bed.first.run(`${command} --interrupt-only '' --no-wait`);
    expect(await bed.untilRunEnds()).toMatchObject({ state: "done" });
    expect([await rebootedSince(boots), await bed.vmNodes()]).toEqual([[false, true, false], nodes]);
    expect(await home.run("grep -c 'incoming' /var/log/libvirt/qemu/local.log")).toBe("1\n");
    await home.run(`quorate vm forget local --force --yes; qemu-io -c 'read -P 7 500M 2M' ${disk}`);
    expect(await bed.onAll("ls -A /var/lib/libvirt/images | grep local || true")).toEqual([
      "",
      "local.qcow2\n",
      "",
    ]);
    expect(await bed.settle()).toEqual([1, 1, 1]);
  });

  it("stops at a failed update, can be cancelled, and continues when repeated", async () => {
    const [boots, nodes] = [await bed.bootIds(), await bed.vmNodes()];
    const update = `${ALL} --update --if-needed`;
    const script = (text: string) => bed.onAll(`printf '#!/bin/sh\\n%s\\n' '${text}' > /etc/quorate/update`);
    await script("exit 3");
    expect(await said(update)).toContain("journalctl -u quorate-update");
    expect(await said("quorate status")).toContain("[drained]");

    await script("until [ -e /tmp/go ]; do sleep 0.2; done");
    await bed.first.run(`${update} --no-wait`);
    expect(await said(ALL)).toContain("--cancel");
    await expect
      .poll(() => bed.onAll("systemctl is-active quorate-update || true"), POLL)
      .toContain("activating\n");
    print(await bed.first.run("quorate node reboot --cancel"));
    expect(await said(ALL)).toContain("still running its update");
    await bed.onAll(
      "touch /tmp/go; while systemctl is-active quorate-update | grep -q activating; do sleep 0.2; done",
    );

    // An upgrade of Quorate's own package restarts it.
    await script("systemctl restart quorate; [ $(hostname) != node-4 ] || touch /boot/vmlinuz-9");
    expect(await said(update)).toMatch(/1 host was rebooted, and 2/);
    expect(await bed.settle()).toEqual([1, 1, 1]);
    expect([await rebootedSince(boots), await bed.vmNodes()]).toEqual([[false, true, false], nodes]);
  });

  it("restarts no guest if Quorate is restarted on the source or the target of its migration", async () => {
    const [first, second] = [bed.first, bed.hosts.host(4)];
    const countWaits = async () => Number(await said("quorate log -n 1000 | grep -c renewal_waits"));
    for (const [source, target] of [
      [first, second],
      [second, first],
    ] as const) {
      const before = await countWaits();
      // At this bandwidth the migration lasts until the supervisor reaches the failover-actuator.
      const moving = said(`systemctl restart quorate; quorate vm move web1 ${target.name} --bandwidth 1`);
      await expect.poll(countWaits, POLL).toBe(before + 1);
      await source.run("virsh migrate-setspeed web1 30");
      expect(await moving).toContain(`web1 runs on ${target.name}`);
      await expect.poll(() => said("ls /run/quorate"), POLL).not.toContain("renewing");
      expect(await bed.settle()).toEqual([1, 1, 1]);
    }
  });

  it("stops when another host loses power during a reboot, and completes when repeated", async () => {
    const [second, third] = [bed.hosts.host(4), bed.hosts.host(8)];
    await bed.first.run("quorate master move 1");
    await bed.first.run(`${ALL} --no-wait`);
    await expect.poll(() => second.isOn, POLL).toBe(false);
    await third.cutPower();
    expect(await bed.untilRunEnds()).toMatchObject({
      state: "stopped",
      text: expect.stringContaining("node-8 is missing"),
    });
    const told = () => Promise.all([bed.first, second].map((host) => host.run("cat /root/notified")));
    await expect
      .poll(async () => (await told()).join(), POLL)
      .toMatch(/node-8 is missing.*ROLLING_REBOOT_STOPPED/);
    expect(await said(ALL)).toContain("node-8 is missing");
    await third.boot();
    const [counts, boots] = [await bed.settle(), await bed.bootIds()];
    await bed.first.run(`${ALL} --no-wait`);
    expect(await bed.untilRunEnds()).toMatchObject({ state: "done" });
    expect([await bed.settle(), await rebootedSince(boots)]).toEqual([counts, [true, false, true]]);
  });
});

/** A fence agent that reports its host as on, and records any other request. */
const AGENT = `#!/bin/sh
grep -qx action=status && echo 'Status: ON' && exit
date >> /root/power-cuts; exit 1
`;
const TWO_NODE = `quorum {\ntwo_node: 1\n}\nfencing {
${[1, 2].map((node) => `device {\nnode: ${node}\nagent: /usr/sbin/fence_lab\nplug: ${node}\n}\n`).join("")}}\n`;

describe.runIf(process.arch === "x64")("two hosts", LONG, () => {
  beforeAll(async () => {
    bed = await MaintenanceBed.start(2);
  });
  afterAll(() => bed?.stop());

  it("with a witness reboot unnoticed", () => expectUnnoticedReboot());

  it("with a witness do not wait for each other's VMs when one stops", async () => {
    const second = bed.hosts.host(4);
    await bed.first.run("quorate node drain 2 --for 1h");
    await second.run("systemctl stop quorate; systemctl start quorate");
    expect(await second.run("journalctl -b -u quorate -o cat")).not.toContain("may need this node's vote");
    await expect.poll(async () => (await statusOf(bed.first))?.votes?.present, POLL).toBe(3);
    await bed.first.run("quorate node undrain 2 --bring-back");
    expect(await bed.settle()).toEqual([1, 1, 1]);
  });

  it("with power devices reboot unnoticed, and neither is switched off", async () => {
    for (const host of bed.cluster)
      await host.run("cat > /usr/sbin/fence_lab; chmod +x /usr/sbin/fence_lab; touch /root/power-cuts", {
        input: AGENT,
      });
    await bed.first.run("quorate witness remove");
    await bed.first.run("{ quorate config show; cat; } > /tmp/new.conf; quorate config apply /tmp/new.conf", {
      input: TWO_NODE,
    });
    await bed.settle();
    await bed.onAll(": > /root/notified");
    await expectUnnoticedReboot();
    expect(await bed.onAll("cat /root/power-cuts")).toEqual(["", ""]);
  });

  it("with power devices shut down without a power cut, and start their VMs again", async () => {
    await bed.first.run("quorate shutdown --yes --within 2m");
    await expect.poll(() => bed.cluster.some(({ isOn }) => isOn), POLL).toBe(false);
    await Promise.all(bed.cluster.map((host) => host.cutPower().then(() => host.boot())));
    expect(await bed.settle()).toEqual([2, 2, 2]);
    expect(await bed.onAll("cat /root/power-cuts")).toEqual(["", ""]);
  });
});
