import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { type GuestAnswer, guestOf, GuestWatch } from "../../src/index.ts";
import { NEW } from "./manual.ts";
import { addService, firstCluster, startClusterByUp, untilConverged } from "./stock-cluster.ts";
import { copyGuestImage, installedXml } from "./stock-vm.ts";
import { LOW_PROBE_RATE } from "../support/probe-rate.ts";

const LIMIT_MS = 90_000;

let hosts: DebianHosts;
/** The hosts of the first cluster. */
let cluster: readonly DebianHost[];
let guests: GuestWatch;

/** Covers what differs from Debian 12: libvirt 11, QEMU 10, nft's output format, systemd and iproute2. */
describe.runIf(process.arch === "x64")("Debian 13, set up by one command", () => {
  beforeAll(async () => {
    hosts = await startClusterByUp({ suite: "trixie", later: [NEW], guests: 1 });
    cluster = firstCluster(hosts);
    await hosts.follow("gates-at-boot", cluster);
    await copyGuestImage(cluster);
    guests = await GuestWatch.start(hosts.network, LOW_PROBE_RATE);
  });
  afterAll(async () => {
    await guests?.stop();
    await hosts?.stop();
  });

  it("has no hook without a VM, and names the remedy if libvirt cannot identify Quorate", async () => {
    const host = hosts.host(2);
    const hiding = `#!/bin/sh\nmount -t tmpfs none /proc/$$\nexec /usr/bin/virsh "$@"\n`;
    await host.run("cat > /usr/local/bin/virsh; chmod 755 /usr/local/bin/virsh", { input: hiding });
    await host.run("systemctl restart libvirtd");
    const { stdout } = await host.try("quorate check");
    await host.run("rm /usr/local/bin/virsh");
    await untilConverged(cluster);
    expect(stdout).toMatch(/may not read the state.*semanage permissive/);
    expect(await host.run("find /etc/libvirt -name '*quorate*'")).toBe("");
  });

  it("runs a VM and migrates it live", async () => {
    await hosts.host(4).run("cat > web1.xml", { input: installedXml("web1", guestOf(1)) });
    await hosts.follow("care", cluster);
    const before = await answer();
    await hosts.follow("live-migration", cluster);
    expect((await answer()).run).toBe(before.run);
  });

  it("removes a denied hook in a check, so that the VM survives libvirt's restart", async () => {
    const [before, host, hooks] = [await answer(), hosts.host(8), "/etc/libvirt/hooks"];
    const check = async () => (await hosts.host(2).try("quorate check")).stdout;
    await host.run(`chmod 700 /etc/libvirt; mount --bind -o noexec ${hooks} ${hooks}`);
    expect(await check()).toMatch(/libvirt may not run.*semanage permissive/);
    expect(await host.run("quorate log")).toContain("qemu.d/quorate was removed");
    await host.run(`systemctl restart libvirtd && virsh qemu-monitor-command web1 --hmp 'info status'`);
    await host.run(`umount ${hooks}`);
    expect(await check()).not.toMatch(/start guard|live-migrate/);
    await host.run(`test -x ${hooks}/qemu.d/quorate`);
    expect((await answer()).run).toBe(before.run);
  });

  it("fails the address and the VM over from a dead host, and replaces that host", async () => {
    const before = await answer();
    const [first, second, dead, added] = [hosts.host(2), hosts.host(4), hosts.host(8), hosts.host(NEW.id)];
    const observer = await hosts.observer();
    // This is about the failover, so the VM does not wait for its host.
    await first.run("quorate vm policy web1 --relocate-after 0");
    // The VM has run on that host since its live migration.
    if ((await untilConverged([first, second, dead])) !== dead.id) await first.run("quorate master move 8");
    expect(await untilConverged([first, second, dead])).toBe(dead.id);
    const window = observer.observe();
    const served = observer.waitFor(({ host, kind }) => host !== dead.id && kind === "http", LIMIT_MS);
    await dead.cutPower();
    expect(await served).not.toBeNull();
    const after = await answer(({ run }) => run !== before.run);
    expect(after.number).toBeGreaterThan(before.number);

    await added.boot();
    await addService(added);
    // Without the files that the VM boots, the new host would be reported as lacking them.
    await copyGuestImage([added]);
    await first.run(`quorate node replace 8 ${NEW.address} --package ~/quorate.deb --yes`);
    await untilConverged([first, second, added]);
    // The replaced host still has its state, but it is no longer a node and its key is invalid.
    await dead.boot();
    expect((await dead.try("quorate status")).stdout).not.toContain("3 of 3");
    await untilConverged([first, second, added]);
    expect((await answer()).run).toBe(after.run);
    expect(window.report().dualMs).toBe(0);
    window.close();
  });

  it("recognizes the VM gates that it has loaded", async () => {
    const load = `quorate node load-gates --node-id ${NEW.id}`;
    expect(await hosts.host(NEW.id).run(`${load} && ${load}`)).toMatch(
      /^(The packet filter for VMs is loaded.*all VMs are cut off.*\n){2}$/,
    );
  });
});

async function answer(isWanted: (answer: GuestAnswer) => boolean = () => true): Promise<GuestAnswer> {
  const found = await guests.waitFor(isWanted, LIMIT_MS);
  if (found !== null) return found;
  const output = await Promise.all(cluster.map((host) => host.try("quorate vm list; quorate log -n 20")));
  throw new Error(`no answer came:\n${output.map(({ stdout, stderr }) => stdout + stderr).join("\n")}`);
}
