import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from "vitest";
import { z } from "zod";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { doubleStarts } from "../../src/guest/double-starts.ts";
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
import { question } from "../../src/question.ts";
import { firstCluster, untilWhole } from "./stock-cluster.ts";
import { copyGuestImage, installedXml } from "./stock-machine.ts";
import { SELDOM } from "../seldom.ts";

const LIMIT_MS = 90_000;
const GUEST = guestOf(1);
const ListSchema = z.object({
  machines: z.array(z.object({ vm: z.string(), node: z.int().nullable(), state: z.string() })),
});

/** These hosts have no KVM. In its place, with the owner and rights that Debian's udev gives it, a device that opens. */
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

/** On a cluster that is there already, with a guest's disk on its network. */
export function describeVms(bed: () => DebianHosts): void {
  beforeAll(async () => {
    hosts = bed();
    cluster = firstCluster(hosts);
    await hosts.follow("gates-at-boot", cluster);
    await copyGuestImage(cluster);
    guests = await GuestWatch.start(hosts.network, SELDOM);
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
  /** Whatever it was: the cluster is whole again by itself, and nothing was ever there twice. */
  afterEach(async () => {
    await untilWhole(cluster);
    expectOnce();
  });

  it("the machine is taken under care, and answers", async () => {
    await hosts.host(4).run("cat > web1.xml", { input: installedXml("web1", GUEST) });
    await hosts.follow("care", cluster);
    await answer();
    await place();
  });

  // That QEMU runs a guest by KVM with these rights, the device in the /dev that libvirt makes for each process, and
  // AppArmor's part remain untried: there is neither KVM nor AppArmor here.
  it("the machine may open KVM's device, as its user in the group that such machines get", async () => {
    const open = (group: string) => `
      pid=$(cat /run/libvirt/qemu/web1.pid); user=$(ps -o uid= "$pid" | tr -d ' ')
      setpriv --reuid="$user" --regid="${group}" --clear-groups sh -c ': <> /dev/kvm'`;
    const host = await place();
    await host.run(STAND_IN_FOR_KVM);
    await host.run(open("kvm"));
    expect((await host.try(open("$user"))).stderr).toContain("Permission denied");
    // Libvirt would try it at the next start, for half a minute.
    await host.run("rm /dev/kvm");
  });

  it("the machine moves live, and no libvirtd listens on a port", async () => {
    const before = await answer();
    await hosts.follow("live-move", cluster);
    expect((await place()).id).toBe(8);
    await expectRunsOn(before);
    for (const host of cluster) expect(await host.run("ss -Hltnp")).not.toContain("libvirtd");
  });

  it("machine and address are elsewhere when their host loses its power", async () => {
    const [before, host] = [await answer(), await lead(await place())];
    // This is about the failover, so the VM does not wait for its host.
    await host.run("quorate vm policy web1 --relocate-after 0");
    const served = servedBeside(host);
    await host.cutPower();
    await answer(({ run }) => run !== before.run);
    expect((await place()).id).not.toBe(host.id);
    await (await place()).run("quorate vm policy web1 --relocate-after default");
    expect(await served).not.toBeNull();
    await host.boot();
  });

  it("both stay while libvirtd and nftables are restarted, the machine also while the network is", async () => {
    const [before, host] = [await answer(), await lead(await place())];
    await host.run("systemctl restart libvirtd nftables");
    await expectRunsOn(before);
    expect(await untilWhole(cluster)).toBe(host.id);
    // Debian's ifupdown takes longer than the usual token, and the machine would be started elsewhere.
    await host.run(`quorate config show | sed 's/^totem {/&\\n token: 10000/' > /tmp/patient.conf`);
    await host.run("quorate config apply /tmp/patient.conf");
    await host.run("systemctl restart networking");
    await expectRunsOn(before);
    await untilWhole(cluster);
    expect((await place()).id).toBe(host.id);
    expect(await host.run("quorate log")).toContain("VM_REPLUGGED");
    await host.run("quorate config show | sed '/^ token: 10000$/d' > /tmp/usual.conf");
    await host.run("quorate config apply /tmp/usual.conf");
  });

  it("the cluster bears that its master's network is restarted", async () => {
    const master = await leader();
    await master.run("systemctl restart networking");
  });

  it("the address stays while systemd, libvirt and nftables are upgraded", async () => {
    const master = await leader();
    const packages = "systemd libvirt-daemon libvirt-daemon-system nftables";
    await master.run(`DEBIAN_FRONTEND=noninteractive apt-get install -y --reinstall ${packages}`);
    expect(await untilWhole(cluster)).toBe(master.id);
    // Or systemd stops all of it where one process ends for want of memory.
    expect(await master.run("systemctl show --property=OOMPolicy quorate")).toBe("OOMPolicy=continue\n");
  });

  it("a stop, and a reboot, move the machine live before Quorate ends; libvirt shuts down what is left", async () => {
    const before = await answer();
    const stopped = await place();
    await stopped.run("systemctl stop quorate");
    expect((await place()).id).not.toBe(stopped.id);
    await expectRunsOn(before);
    await stopped.run("systemctl start quorate");
    await untilWhole(cluster);
    const host = await lead(await place());
    const drop = "/etc/systemd/system/libvirt-guests.service.d";
    await host.run(`mkdir -p ${drop}; cat > ${drop}/look.conf; systemctl daemon-reload`, {
      input: "[Service]\nExecStop=/bin/sh -c 'systemctl is-active quorate > /root/when-guests-ended'\n",
    });
    const served = servedBeside(host);
    await host.reboot();
    expect((await place()).id).not.toBe(host.id);
    expect(await served).not.toBeNull();
    await expectRunsOn(before);
    expect(await host.run("journalctl --boot=-1 --unit=quorate --output=cat")).toContain(
      "web1: moves to node",
    );
    expect(await host.run("cat /root/when-guests-ended")).toBe("inactive\n");
  });

  it("an unprotected machine runs on while Quorate is stopped everywhere, and is protected again as it runs", async () => {
    const [before, host] = [await answer(), await place()];
    await hosts.follow("unprotect", cluster);
    await Promise.all(cluster.map((each) => each.run("systemctl stop quorate")));
    const stoppedMs = Date.now();
    // It answers with what it has just written to its disk, and the last lease is long over.
    await answer(() => Date.now() > stoppedMs + 2000);
    await expectRunsOn(before);
    await Promise.all(cluster.map((each) => each.run("systemctl start quorate")));
    await untilWhole(cluster, ["unprotected"]);
    expect(await host.run("quorate status")).toContain(`Unprotected on node ${host.id}`);
    expect(await host.run("quorate vm list")).toMatch(/^web1 .* running .* no: unprotected$/m);
    expect(await host.run("quorate metrics")).toMatch(/^quorate_machines_unprotected\{.*\} 1$/m);
    await hosts.follow("protect", cluster);
    await expectRunsOn(before);
    expect(await host.run("nft list set inet quorate_machines user")).not.toMatch(/timeout \d+d/);
    await expect.poll(() => host.run("quorate vm list"), { timeout: 30_000 }).toMatch(/^web1 .* yes$/m);
  });

  it("the cluster bears that its master's disk is full", async () => {
    const master = await leader();
    await master.run("! cat /dev/zero > /var/full 2>/dev/null");
    await observer.waitFor(({ kind }) => kind === "http", LIMIT_MS);
    await master.run("rm /var/full");
  });
}

/** It never ran twice, and has all that it had answered; the address was never there twice, and is served. */
function expectOnce(): void {
  expect([guests.failure, storage.failure, observer.failure]).toEqual([null, null, null]);
  const { dualMs, silence } = address.report();
  address.close();
  expect(dualMs).toBe(0);
  expect(silence.http.open && silence.http.longestMs > 5000).toBe(false);
  const disks = guests.verify();
  expect(doubleStarts(answers.report(), disks, traffic.report())).toEqual([]);
  expect(disks.flatMap(({ lost }) => lost)).toEqual([]);
}

/** The next answer that is wanted. */
async function answer(isWanted: (answer: GuestAnswer) => boolean = () => true): Promise<GuestAnswer> {
  const found = await guests.waitFor(isWanted, LIMIT_MS);
  if (found !== null) return found;
  const said = await Promise.all(cluster.map((host) => host.try("quorate vm list; quorate log -n 20")));
  throw new Error(`no answer came:\n${said.map(({ stdout, stderr }) => stdout + stderr).join("\n")}`);
}

/** It is the machine that answered before, not one that was started anew: a failure says what the hosts know of it. */
async function expectRunsOn(before: GuestAnswer): Promise<void> {
  if ((await answer()).run === before.run) return;
  const tell = async (script: string) => {
    const told = await Promise.all(cluster.map((host) => host.try(script)));
    return told.map(({ stdout, stderr }) => stdout + stderr);
  };
  // What became of it in a line: of a long report no more than that may be seen.
  const fate = await tell(
    "quorate log --level detail -n 2000 | grep -E 'VM_(STOPS|MOV|REST|END|SHUT|PLACED)' | tail -n 8",
  );
  const all = await tell(
    "quorate why web1; quorate log --level detail -n 80; cat /var/log/libvirt/qemu/web1.log",
  );
  const line = fate.join("").replaceAll("\n", " | ");
  throw new Error(`web1 was started anew: ${line}\n${all.join("\n== next host\n")}`);
}

async function leader(): Promise<DebianHost> {
  return hosts.host(await untilWhole(cluster));
}

/** Makes it master, where it is not already. */
async function lead(host: DebianHost): Promise<DebianHost> {
  if ((await leader()) !== host) await host.run(`quorate master move ${host.id}`);
  expect(await leader()).toBe(host);
  return host;
}

/** The service's next answer from another host. */
function servedBeside(old: DebianHost): Promise<unknown> {
  return observer.waitFor(({ host, kind }) => host !== old.id && kind === "http", LIMIT_MS);
}

/** The host that it runs on, as the cluster says. */
async function place(): Promise<DebianHost> {
  let node: number | null = null;
  const isRunning = async () => {
    for (const host of cluster) {
      const said = await host.try(question("vms").join(" ")).catch(() => null);
      if (said?.code !== 0) continue;
      const [machine] = ListSchema.parse(JSON.parse(said.stdout)).machines;
      if (machine?.state === "running") node = machine.node;
      return node !== null;
    }
    return false;
  };
  expect(await waitUntil(isRunning, LIMIT_MS, 300)).toBe(true);
  return hosts.host(node ?? 0);
}
