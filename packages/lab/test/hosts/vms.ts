import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from "vitest";
import { z } from "zod";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import {
  type GuestAnswer,
  type GuestObservation,
  guestOf,
  GuestWatch,
  type Observation,
  type Observer,
  type StorageObservation,
  StorageWatch,
} from "../../src/index.ts";
import { waitUntil } from "../../src/processes.ts";
import { question } from "../../src/cluster/query.ts";
import { expectNoHarm } from "./no-harm.ts";
import { firstCluster, untilConverged } from "./stock-cluster.ts";
import { copyGuestImage, installedXml } from "./stock-vm.ts";
import { LOW_PROBE_RATE } from "../support/probe-rate.ts";

const LIMIT_MS = 90_000;
const GUEST = guestOf(1);
const ListSchema = z.object({
  machines: z.array(z.object({ vm: z.string(), node: z.int().nullable(), state: z.string() })),
});

/** These hosts have no KVM, so this creates a dummy /dev/kvm with the owner and mode that Debian's udev would set. */
const STAND_IN_FOR_KVM = `
set -- $(sed -n 's/^KERNEL=="kvm", GROUP="\\([^"]*\\)", MODE="\\([^"]*\\)".*/\\1 \\2/p' /usr/lib/udev/rules.d/50-udev-default.rules)
mknod -m "$2" /dev/kvm c 1 3; chgrp "$1" /dev/kvm`;

let hosts: DebianHosts;
let cluster: readonly DebianHost[];
let guests: GuestWatch;
let storage: StorageWatch;
let answers: GuestObservation;
let traffic: StorageObservation;
let observer: Observer;
let address: Observation;

/** Defines the VM tests. They need a running cluster with a guest's disk on its network. */
export function describeVms(bed: () => DebianHosts): void {
  beforeAll(async () => {
    hosts = bed();
    cluster = firstCluster(hosts);
    await hosts.follow("gates-at-boot", cluster);
    await copyGuestImage(cluster);
    guests = await GuestWatch.start(hosts.network, LOW_PROBE_RATE);
    storage = await StorageWatch.start(hosts.network);
    [answers, traffic] = [guests.observe(), storage.observe()];
    observer = await hosts.observer();
  });
  afterAll(async () => {
    await guests?.stop();
    await storage?.stop();
  });

  beforeEach(() => {
    address = observer.observe();
  });
  /** After every test the cluster must recover by itself, and nothing may have been active twice. */
  afterEach(async () => {
    await untilConverged(cluster);
    expectNoViolations();
  });

  it("the VM becomes managed and answers", async () => {
    await hosts.host(4).run("cat > web1.xml", { input: installedXml("web1", GUEST) });
    await hosts.follow("care", cluster);
    await answer();
    await vmHost();
  });

  // There is neither KVM nor AppArmor here. This therefore does not test running a guest under KVM with these
  // permissions, the device in libvirt's per-process /dev, or AppArmor's rules.
  it("the VM's user may open /dev/kvm through the kvm group", async () => {
    const open = (group: string) => `
      pid=$(cat /run/libvirt/qemu/web1.pid); user=$(ps -o uid= "$pid" | tr -d ' ')
      setpriv --reuid="$user" --regid="${group}" --clear-groups sh -c ': <> /dev/kvm'`;
    const host = await vmHost();
    await host.run(STAND_IN_FOR_KVM);
    await host.run(open("kvm"));
    expect((await host.try(open("$user"))).stderr).toContain("Permission denied");
    // Otherwise libvirt would probe the device for half a minute at the next start.
    await host.run("rm /dev/kvm");
  });

  it("the VM migrates live, and no libvirtd listens on a port", async () => {
    const before = await answer();
    await hosts.follow("live-migration", cluster);
    expect((await vmHost()).id).toBe(8);
    await expectRunsOn(before);
    for (const host of cluster) expect(await host.run("ss -Hltnp")).not.toContain("libvirtd");
  });

  it("the VM and the address fail over when their host loses power", async () => {
    const [before, host] = [await answer(), await makeMaster(await vmHost())];
    // This is about the failover, so the VM does not wait for its host.
    await host.run("quorate vm policy web1 --relocate-after 0");
    const served = servedBeside(host);
    await host.cutPower();
    await answer(({ run }) => run !== before.run);
    expect((await vmHost()).id).not.toBe(host.id);
    await (await vmHost()).run("quorate vm policy web1 --relocate-after default");
    expect(await served).not.toBeNull();
    await host.boot();
  });

  it("both survive a restart of libvirtd and nftables, and the VM also one of the network", async () => {
    const [before, host] = [await answer(), await makeMaster(await vmHost())];
    await host.run("systemctl restart libvirtd nftables");
    await expectRunsOn(before);
    expect(await untilConverged(cluster)).toBe(host.id);
    // Debian's ifupdown takes longer than the usual token, so the VM would be started elsewhere.
    await host.run(`quorate config show | sed 's/^totem {/&\\n token: 10000/' > /tmp/patient.conf`);
    await host.run("quorate config apply /tmp/patient.conf");
    await host.run("systemctl restart networking");
    await expectRunsOn(before);
    await untilConverged(cluster);
    expect((await vmHost()).id).toBe(host.id);
    expect(await host.run("quorate log")).toContain("VM_REPLUGGED");
    await host.run("quorate config show | sed '/^ token: 10000$/d' > /tmp/usual.conf");
    await host.run("quorate config apply /tmp/usual.conf");
  });

  it("the cluster tolerates a restart of the master's network", async () => {
    const master = await leader();
    await master.run("systemctl restart networking");
  });

  it("the address stays while systemd, libvirt and nftables are upgraded", async () => {
    const master = await leader();
    const packages = "systemd libvirt-daemon libvirt-daemon-system nftables";
    await master.run(`DEBIAN_FRONTEND=noninteractive apt-get install -y --reinstall ${packages}`);
    expect(await untilConverged(cluster)).toBe(master.id);
    // With another policy, systemd would stop the whole unit when one process is OOM-killed.
    expect(await master.run("systemctl show --property=OOMPolicy quorate")).toBe("OOMPolicy=continue\n");
  });

  it("a stop and a reboot migrate the VM before Quorate exits, and libvirt shuts down the rest", async () => {
    const before = await answer();
    const stopped = await vmHost();
    await stopped.run("systemctl stop quorate");
    expect((await vmHost()).id).not.toBe(stopped.id);
    await expectRunsOn(before);
    await stopped.run("systemctl start quorate");
    await untilConverged(cluster);
    const host = await makeMaster(await vmHost());
    const drop = "/etc/systemd/system/libvirt-guests.service.d";
    await host.run(`mkdir -p ${drop}; cat > ${drop}/look.conf; systemctl daemon-reload`, {
      input: "[Service]\nExecStop=/bin/sh -c 'systemctl is-active quorate > /root/when-guests-ended'\n",
    });
    const served = servedBeside(host);
    await host.reboot();
    expect((await vmHost()).id).not.toBe(host.id);
    expect(await served).not.toBeNull();
    await expectRunsOn(before);
    expect(await host.run("journalctl --boot=-1 --unit=quorate --output=cat")).toContain(
      "web1: moves to node",
    );
    expect(await host.run("cat /root/when-guests-ended")).toBe("inactive\n");
  });

  it("an unprotected VM keeps running while Quorate is stopped everywhere, and is protected again live", async () => {
    const [before, host] = [await answer(), await vmHost()];
    await hosts.follow("unprotect", cluster);
    await Promise.all(cluster.map((each) => each.run("systemctl stop quorate")));
    const stoppedMs = Date.now();
    // An answer proves a disk write, and by now the last lease has long expired.
    await answer(() => Date.now() > stoppedMs + 2000);
    await expectRunsOn(before);
    await Promise.all(cluster.map((each) => each.run("systemctl start quorate")));
    await untilConverged(cluster, ["unprotected"]);
    expect(await host.run("quorate status")).toContain("[unprotected]");
    expect(await host.run("quorate vm list")).toMatch(/^web1 .* running .* no: unprotected$/m);
    expect(await host.run("quorate metrics")).toMatch(/^quorate_machines_unprotected\{.*\} 1$/m);
    await hosts.follow("protect", cluster);
    await expectRunsOn(before);
    expect(await host.run("nft list set inet quorate_machines user")).not.toMatch(/timeout \d+d/);
    await expect.poll(() => host.run("quorate vm list"), { timeout: 30_000 }).toMatch(/^web1 .* yes$/m);
  });

  it("the cluster tolerates a full disk on the master", async () => {
    const master = await leader();
    await master.run("! cat /dev/zero > /var/full 2>/dev/null");
    await observer.waitFor(({ kind }) => kind === "http", LIMIT_MS);
    await master.run("rm /var/full");
  });
}

/** Asserts that the VM never ran twice and lost no write, and that the address is served and never had two holders. */
function expectNoViolations(): void {
  expect([storage.failure, observer.failure]).toEqual([null, null]);
  const { dualMs, silence } = address.report();
  address.close();
  expect(dualMs).toBe(0);
  expect(silence.http.open && silence.http.longestMs > 5000).toBe(false);
  expectNoHarm(guests, answers, traffic);
}

/** Returns the VM's next answer that matches. */
async function answer(isWanted: (answer: GuestAnswer) => boolean = () => true): Promise<GuestAnswer> {
  const found = await guests.waitFor(isWanted, LIMIT_MS);
  if (found !== null) return found;
  const output = await Promise.all(cluster.map((host) => host.try("quorate vm list; quorate log -n 20")));
  throw new Error(`no answer came:\n${output.map(({ stdout, stderr }) => stdout + stderr).join("\n")}`);
}

/** Asserts that the VM has not restarted since `before`. A failure includes the hosts' logs. */
async function expectRunsOn(before: GuestAnswer): Promise<void> {
  if ((await answer()).run === before.run) return;
  const runEverywhere = async (script: string) => {
    const results = await Promise.all(cluster.map((host) => host.try(script)));
    return results.map(({ stdout, stderr }) => stdout + stderr);
  };
  // The key events go on the first line, because a test summary may show no more than that.
  const fate = await runEverywhere(
    "quorate log --level detail -n 2000 | grep -E 'VM_(STOPS|MOV|REST|END|SHUT|PLACED)' | tail -n 8",
  );
  const all = await runEverywhere(
    "quorate why web1; quorate log --level detail -n 80; cat /var/log/libvirt/qemu/web1.log",
  );
  const line = fate.join("").replaceAll("\n", " | ");
  throw new Error(`web1 was started anew: ${line}\n${all.join("\n== next host\n")}`);
}

async function leader(): Promise<DebianHost> {
  return hosts.host(await untilConverged(cluster));
}

/** Makes the host master unless it already is. */
async function makeMaster(host: DebianHost): Promise<DebianHost> {
  if ((await leader()) !== host) await host.run(`quorate master move ${host.id}`);
  expect(await leader()).toBe(host);
  return host;
}

/** Waits for the service's next answer from a host other than `old`. */
function servedBeside(old: DebianHost): Promise<unknown> {
  return observer.waitFor(({ host, kind }) => host !== old.id && kind === "http", LIMIT_MS);
}

/** Returns the host on which the cluster reports the VM running. */
async function vmHost(): Promise<DebianHost> {
  let node: number | null = null;
  const isRunning = async () => {
    for (const host of cluster) {
      const output = await host.try(question("vms").join(" ")).catch(() => null);
      if (output?.code !== 0) continue;
      const [vm] = ListSchema.parse(JSON.parse(output.stdout)).machines;
      if (vm?.state === "running") node = vm.node;
      return node !== null;
    }
    return false;
  };
  expect(await waitUntil(isRunning, LIMIT_MS, 300)).toBe(true);
  return hosts.host(node ?? 0);
}
