/** Follows a new user on stock Debian 12 from `quorate up` to a VM's failover, without editing any file. */
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { z } from "zod";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { kernelArguments, STORAGE_ADDRESS } from "../../src/guest/guests.ts";
import { INITRD_FILE, KERNEL_FILE } from "../../src/guest/image.ts";
import { startIscsi } from "../../src/guest/iscsi.ts";
import { type GuestObservation, guestOf, GuestWatch } from "../../src/index.ts";
import { poll } from "../../src/processes.ts";
import { bridgeOf, ipBatch } from "../../src/switch.ts";
import { expectNoHarm } from "./no-harm.ts";
import { checkExposedProcesses, checkFileAccess } from "./privileges.ts";
import { firstCluster, startHosts, untilConverged } from "./stock-cluster.ts";
import { copyGuestImage } from "./stock-vm.ts";

const LIMIT_MS = 120_000;
const CUT_MS = 5000;
const GUEST = guestOf(1);
const CONSOLE_LOG = "/var/log/libvirt/qemu/web1-console.log";

/** The token is explicit, because `up` would derive it from the computer's current load. */
const UP = `quorate up 172.31.223.46 172.31.223.47 172.31.223.48 --address 172.31.223.100/24 --service vmmgr.service \\
  --port 1500 --token 1000 --package ~/quorate.deb --yes`;

const BRIDGED_NETWORK = `
echo "<network><name>lan</name><forward mode='bridge'/><bridge name='vmbr0'/></network>" | virsh net-define /dev/stdin
virsh net-autostart lan && virsh net-start lan`;

const VIRT_INSTALL = `virt-install --import --noautoconsole --name web1 --memory 128 --osinfo debian11 --network network=lan \\
  --disk source.protocol=iscsi,source.host.name=${STORAGE_ADDRESS},source.name=iqn.2026-01.test.quorate:vm1/1 \\
  --console pty,log.file=${CONSOLE_LOG} \\
  --boot kernel=/var/lib/libvirt/boot/${KERNEL_FILE},initrd=/var/lib/libvirt/boot/${INITRD_FILE},kernel_args='${kernelArguments(GUEST)}'`;

const DIAGNOSTICS = `exec 2>&1; quorate vm list; quorate log -n 25
virsh domstate --reason web1 && tail -n 5 /var/log/libvirt/qemu/web1.log ${CONSOLE_LOG}`;

const ShownSchema = z.object({ node: z.int().nullable(), state: z.string() });

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("a VM by virt-install, on a bridged libvirt network and iSCSI", () => {
  let hosts: DebianHosts;
  let cluster: readonly DebianHost[];
  let guests: GuestWatch;
  let answers: GuestObservation;
  let upOutput: string;

  beforeAll(async () => {
    hosts = await startHosts({ guests: 1 });
    cluster = firstCluster(hosts);
    await startIscsi(hosts.network.record());
    await copyGuestImage(cluster);
    await Promise.all(cluster.map((host) => host.run(BRIDGED_NETWORK)));
    await hosts.follow("install", [hosts.host(2)]);
    upOutput = await hosts.host(2).run(`${UP} 2>&1`, { timeoutMs: 2 * LIMIT_MS });
    // Fifty requests a second, each a synchronous write, keep the guest busy. No gap is measured, so a slow answer counts too.
    guests = await GuestWatch.start(hosts.network, { intervalMs: 20, timeoutMs: 2000 });
    answers = guests.observe();
  });
  afterAll(async () => {
    await guests?.stop();
    await hosts?.stop();
  });

  async function diagnostics(): Promise<string> {
    const texts = [`--- disk\n${JSON.stringify(guests.verify())}`];
    for (const host of cluster) {
      const output = await host.try(DIAGNOSTICS).catch(() => null);
      texts.push(`--- ${host.name}\n${output?.stdout ?? "no answer"}`);
    }
    return texts.join("\n");
  }

  beforeEach(({ onTestFailed }) => {
    onTestFailed(async () => void process.stderr.write(`${await diagnostics()}\n`));
  });

  afterEach(() => expectNoHarm(guests, answers));

  /** How often the guest has booted, once it answers again. */
  async function boots(): Promise<number | undefined> {
    const sinceMs = Date.now();
    const answer = await guests.waitFor(({ sentMs }) => sentMs > sinceMs, LIMIT_MS);
    // The summary of a run repeats the error's message, but not the test's output.
    if (answer === null) throw new Error(`The guest does not answer.\n${await diagnostics()}`);
    return answers.report()[0]?.runs.length;
  }

  async function hostOfVm(): Promise<DebianHost> {
    const running = async () => {
      const { node, state } = ShownSchema.parse(
        JSON.parse(await hosts.host(2).run("quorate vm show web1 --json")),
      );
      return state === "running" ? node : null;
    };
    // `up` numbers the nodes from 1, in the order in which the hosts were named.
    const node = await poll(running, LIMIT_MS, 500);
    return hosts.host(cluster[(node ?? 0) - 1]?.id ?? 0);
  }

  it("has a cluster whose self-test mentions replicated disks once, and whose set-up does not", async () => {
    expect(upOutput).not.toContain("replicated disks");
    const selfTest = await hosts.host(2).run("quorate self-test");
    expect(selfTest.match(/replicated disks/g)).toHaveLength(1);
  });

  it("is adopted while it runs, and can fail over", async () => {
    await hosts.host(4).run(VIRT_INSTALL);
    expect(await boots()).toBe(1);
    await hosts.host(4).run("quorate vm adopt web1 --yes");
    expect(await boots()).toBe(1);
    await untilConverged(cluster);
    expect(await hosts.host(2).run("quorate vm list")).toMatch(/^web1 .* running .* yes$/m);
    expect(await hosts.host(4).run("quorate log --level detail")).toContain("VM_DEFINITION_TAKEN_OVER");
    await hosts.host(2).run("quorate check");
  });

  it("keeps its memory and its host over a network cut of five seconds", async () => {
    const host = await hostOfVm();
    await ipBatch(hosts.network.switchPid(), [`link set h${host.id} nomaster`]);
    await sleep(CUT_MS);
    await ipBatch(hosts.network.switchPid(), [`link set h${host.id} master ${bridgeOf(0)}`]);
    expect(await boots()).toBe(1);
    await untilConverged(cluster);
    expect((await hostOfVm()).id).toBe(host.id);
  });

  it("is migrated while it is busy, and no process that reads from the network is root's but the announcer", async () => {
    const host = hosts.host(4);
    await host.run("(quorate config show; printf 'console {\\nport: 7443\\n}\\n') > ~/cluster.conf");
    await host.run("quorate config apply ~/cluster.conf && quorate master move node-4");
    await host.run("curl -sk --retry 20 --retry-delay 1 --retry-all-errors https://172.31.223.100:7443/");
    await checkExposedProcesses(host, () => hosts.host(8).run("quorate vm move web1 node-4"));
    await checkFileAccess(host);
    expect((await hostOfVm()).id).toBe(4);
    expect(await boots()).toBe(1);
  });

  it("is found by its URI from another host", async () => {
    const state = await hosts.host(2).run('virsh -c "$(quorate vm uri web1)" domstate web1');
    expect(state.trim()).toBe("running");
  });

  it.each([2, 4])("has a serial console on host %i", async (id) => {
    // Only the guest's kernel echoes what is typed.
    const keys = `until grep -qs Escape /tmp/screen; do sleep 0.2; done
      until grep -q typed-on-${id} /tmp/screen; do printf 'typed-on-${id}\\r'; sleep 0.5; done; printf '\\035'`;
    await hosts.host(id).run(`{ ${keys}; } | script -qefc 'stty -echo; quorate vm console web1' /tmp/screen`);
    expect(await hosts.host(4).run(`cat ${CONSOLE_LOG}`)).toContain(`typed-on-${id}`);
  });

  it("fails over after a power cut, with every acknowledged write", async () => {
    await hosts.host(4).cutPower();
    expect(await boots()).toBe(2);
    expect((await hostOfVm()).id).not.toBe(4);
  });

  it("keeps another domain from starting under its name, until Quorate is removed from that host", async () => {
    const host = hosts.host(4);
    await host.boot();
    await untilConverged(cluster);
    const twin =
      "<domain type='qemu'><name>web1</name><memory>16384</memory><os><type>hvm</type></os></domain>";
    const start = `echo "${twin}" | virsh create /dev/stdin --paused && virsh destroy web1`;
    expect((await host.try(start)).stderr).toContain("Quorate refuses");
    await host.run("dpkg --remove quorate", { timeoutMs: LIMIT_MS });
    expect(await host.try(start)).toMatchObject({ code: 0 });
  });
});
