import { MigrationProgressSchema } from "@quorate/contracts";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { z } from "zod";
import { question } from "../../src/cluster/query.ts";
import { command } from "../../src/command.ts";
import { DEFINITION_DIRECTORY, guestOf } from "../../src/guest/guests.ts";
import { ProductLab } from "../product-lab.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";

const POLL = { timeout: 90_000, interval: 500 };
const ASK_VM1 = `curl --fail --max-time 2 http://${guestOf(1).address}/`;
const MAC = "52:54:00:51:55:ee";

/**
 * A multiboot kernel: the header, then a loop that changes each page from 2 MiB to 4 MiB without a pause. It never
 * sends a frame. At full throttle it sleeps for a second at a time, so at 1 MiB/s a round must last longer than that to never converge.
 */
const BUSY_KERNEL = Buffer.from(
  "02b0ad1b00000100fe4f51e4" +
    "00001000000010000000000000000000" +
    "20001000" +
    "bf00002000ff0781c70010000081ff0000400072f0ebe9",
  "hex",
);

const DEFINITION = `<domain type='qemu'>
  <name>busy</name>
  <memory unit='MiB'>16</memory>
  <vcpu>1</vcpu>
  <os><type arch='x86_64' machine='pc'>hvm</type><kernel>${DEFINITION_DIRECTORY}/busy.kernel</kernel></os>
  <cpu mode='maximum'/>
  <devices>
    <interface type='bridge'>
      <mac address='${MAC}'/><source bridge='vmbr0'/><model type='e1000'/><rom enabled='no'/>
    </interface>
    <controller type='usb' model='none'/><video><model type='none'/></video><memballoon model='none'/>
  </devices>
</domain>`;

const VmListSchema = z.object({
  machines: z.array(
    z.object({
      node: z.int().nullable(),
      state: z.string(),
      movingTo: z.int().nullable(),
      migration: MigrationProgressSchema.optional(),
    }),
  ),
  hosts: z.array(z.object({ memoryMib: z.int() })),
});

let product: ProductLab;
let drained: number | undefined;

/** With encryption, QEMU talks only to the relay on loopback. */
const peersOfQemu = (node: number) =>
  product.shell(node, "ss -Htnp state established | awk '/qemu/ { print $4 }'");

describe.runIf(process.arch === "x64")("the live migration of a busy guest", { timeout: 180_000 }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("migration", { ...SIDE_BY_SIDE, guests: 1 });
    const { master } = await product.converged();
    for (const id of product.ids) {
      await product.shell(
        id,
        `echo ${BUSY_KERNEL.toString("base64")} | base64 -d > ${DEFINITION_DIRECTORY}/busy.kernel`,
      );
      await product.shell(id, `cat > /tmp/busy.xml <<"END"\n${DEFINITION}\nEND`);
    }
    const ready = async () =>
      (await list().catch(() => null))?.hosts.filter(({ memoryMib }) => memoryMib > 0);
    await vi.waitUntil(async () => (await ready())?.length === product.ids.length, POLL);
    await vi.waitFor(() => succeeds(master, "vm", "define", "/tmp/busy.xml"), POLL);
    await vi.waitUntil(async () => (await busy()).state === "running", POLL);
  }, 240_000);
  afterAll(() => product.down());

  it("shows its progress, outlasts a change of master, and is given up when it does not converge", async () => {
    const { from, to, third } = await hosts();
    const pid = await pidOn(from);
    const { master } = await product.converged();
    const moving = move(third, to, "--bandwidth", "1");
    await untilInProgress(moving);
    expect(await peersOfQemu(from)).toMatch(/^(127\.\S+\n)+$/);
    await succeeds(third, "master", "move", String(master === to ? from : to));
    await expect.poll(async () => (await busy()).migration?.throttlePercent, POLL).toBeGreaterThan(30);
    const { code, stdout, stderr } = await moving;
    expect(code).not.toBe(0);
    expect(stdout).toMatch(/MiB left at .*slowed down by 99 %/);
    expect(stderr).toMatch(/faster than 1 MiB\/s.*--move live-or-restart/s);
    expect(await busy()).toMatchObject({ node: from, state: "running", movingTo: null });
    expect(await pidOn(from)).toBe(pid);
  });

  it("bypasses the relay without encryption, is cancelled from any host, and the VM runs on", async () => {
    const { from, to, third } = await hosts();
    await succeeds(from, "config", "set", "migration_encryption=off");
    const moving = move(to, to, "--bandwidth", "1");
    await untilInProgress(moving);
    expect(await peersOfQemu(from)).toMatch(/^172\./);
    expect(await succeeds(third, "vm", "list")).toMatch(/^busy: migrating .* MiB left/m);
    await succeeds(third, "vm", "cancel", "busy");
    expect((await moving).stderr).toContain("an operator cancelled it");
    await succeeds(from, "config", "set", "migration_encryption=on");
    expect(await busy()).toMatchObject({ node: from, state: "running", movingTo: null });
    await expect.poll(() => product.shell(to, "virsh list --all --name"), POLL).toBe("\n");
    expect((await product.quorate(third, "vm", "cancel", "busy")).code).not.toBe(0);
    expect(JSON.parse(await succeeds(from, "status", "--json"))).toMatchObject({ degraded: [] });
  });

  it("fails back, is rebalanced, and comes back after a drain under another master", async () => {
    const { from, to, third } = await hosts();
    await succeeds(from, "vm", "policy", "busy", "--prefer", String(to), "--failback", "yes");
    await expect.poll(busy, POLL).toMatchObject({ node: to, state: "running", movingTo: null });
    expect(await succeeds(third, "why", "vm:busy")).toContain("failback");
    await succeeds(from, "vm", "policy", "busy", "--clear-rules");

    await product.shell(to, "sed 's/>busy</>second</; s/55:ee/55:ef/' /tmp/busy.xml > /tmp/second.xml");
    await succeeds(to, "vm", "define", "/tmp/second.xml");
    const nodes = async () => (await list()).machines.map(({ node }) => node);
    // The guests are too small to make the loads of the hosts differ.
    await succeeds(from, "group", "add", "apart", "busy", "second", "--soft");
    expect((await product.quorate(third, "rebalance")).stderr).toContain("--yes");
    expect(await nodes()).toEqual([to, to]);
    expect(JSON.parse(await succeeds(third, "rebalance", "--yes", "--json"))).toMatchObject({
      moved: ["busy"],
    });
    const spread = await nodes();
    expect(spread[0]).not.toBe(to);

    await succeeds(from, "node", "drain", String(to), "--for", "1h");
    const { master } = await product.converged();
    await succeeds(from, "master", "move", String(master === from ? third : from));
    await succeeds(third, "node", "undrain", String(to), "--bring-back");
    expect(await nodes()).toEqual(spread);
    expect(await succeeds(from, "log", "-n", "500")).not.toContain("is being shut down");
    // This guest ignores its power button.
    await succeeds(from, "vm", "forget", "--force", "second");
    await expect.poll(nodes, POLL).toHaveLength(1);
  });

  it("announces the new port of a silent guest with an e1000 to the switch", async () => {
    const { from, to } = await hosts();
    // Only the announcement after its start can have taught the switch this.
    await expect.poll(portOfGuest, POLL).toMatch(new RegExp(`\\D${from}$`));
    const port = (await portOfGuest())?.replace(/\d+$/, String(to)) ?? "";
    // QEMU's own five frames begin while the gate is closed, so four of them at most can arrive.
    const capture = ["timeout", "60", "tcpdump", "-Q", "in", "-i", port, "-c", "5", "ether", "src", MAC];
    const [moved] = await Promise.all([move(to, to), inSwitch(capture)]);
    expect([moved.code, await portOfGuest()]).toEqual([0, port]);
  });

  it("switches over only once STP lets the new port forward", async () => {
    const { to } = await hosts();
    await product.shell(to, "ip link set vmbr0 type bridge forward_delay 300 stp_state 1");
    const { code } = await move(to, to);
    const ports = await product.shell(to, "bridge link; ip link set vmbr0 type bridge stp_state 0");
    expect([code, ports]).toEqual([0, expect.stringMatching(/ qv\S+: .* state forwarding/)]);
  });

  it("migrates a guest with a disk under a new master, with its memory", async () => {
    const { master } = await product.converged();
    const [from = 0, to = 0] = product.ids.filter((id) => id !== master);
    await succeeds(from, "vm", "define", `${DEFINITION_DIRECTORY}/vm1.xml`, "--node", String(from));
    const answer = async () => JSON.parse(await product.shell(master, ASK_VM1)) as { run: string };
    const { run } = await vi.waitFor(answer, POLL);
    // At this bandwidth the migration outlasts the handover on a busy computer too.
    const moving = product.quorate(from, "vm", "move", "vm1", String(to), "--bandwidth", "5");
    await vi.waitUntil(async () => (await list()).machines[1]?.migration, POLL);
    await succeeds(from, "master", "move", String(to));
    expect(await moving).toMatchObject({ code: 0 });
    expect(await vi.waitFor(answer, POLL)).toMatchObject({ run });
    expect(await succeeds(to, "log", "-n", "200")).toContain("goes on under this master");
    await succeeds(to, "vm", "stop", "vm1");
  });

  it("does not go to a host whose libvirt lacks a feature, and a drain chooses one whose kernel names fewer", async () => {
    const { from, to, third } = await hosts();
    const edit = (id: number, path: string, script: string) =>
      product.shell(id, `sed "${script}" ${path} > "/tmp/$$"; mount --bind "/tmp/$$" ${path}`);
    await edit(to, "/usr/share/libvirt/cpu_map/x86_features.xml", "s/'pks'/'another'/");
    await product.shell(
      to,
      'pid=$(cat /run/libvirtd.pid); kill "$pid"; tail -s 0.1 --pid "$pid" -f /dev/null',
    );
    for (const id of [to, third]) {
      await edit(id, "/proc/cpuinfo", "s/ sse2 / /");
      await product.lab.signalNamed(id, "failover-actuator", "SIGKILL");
      await product.converged();
      await expect.poll(async () => (await product.quorate(id, "vm", "list")).code, POLL).toBe(0);
    }
    // Until libvirt has answered there, the kernel's flag is the reason.
    await expect.poll(async () => (await move(from, to)).stderr, POLL).toContain("features pks");
    await succeeds(from, "node", "drain", String(from), "--for", "1h");
    drained = from;
    expect((await busy()).node).toBe(third);
  });

  it("is not begun for a VM that only its QEMU knows to be fixed to its host", async () => {
    const [from = 0, to = 0] = product.ids.filter((id) => id !== drained);
    const xml = `<domain type='qemu' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
      <name>fixed</name><memory unit='MiB'>16</memory><os><type arch='x86_64' machine='pc'>hvm</type></os>
      <qemu:commandline><qemu:arg value='-device'/><qemu:arg value='nvme,serial=1,addr=9'/></qemu:commandline>
    </domain>`;
    await product.shell(from, `cat > /tmp/fixed.xml <<"END"\n${xml}\nEND`);
    await succeeds(from, "vm", "define", "/tmp/fixed.xml", "--node", String(from));
    const refusal = async () => (await product.quorate(from, "vm", "move", "fixed", String(to))).stderr;
    await expect
      .poll(refusal, POLL)
      .toMatch(/libvirt would refuse to migrate fixed: .*nvme.*live-or-restart/);
  });
});

async function succeeds(host: number, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await product.quorate(host, ...args);
  if (code !== 0) throw new Error(`quorate ${args.join(" ")}: ${stderr || stdout}`);
  return stdout;
}

function move(host: number, to: number, ...options: string[]) {
  const argv = ["quorate", "vm", "move", "busy", String(to), ...options];
  return product.lab.exec(host, argv, 150_000);
}

/** Fails with the command's output if it exits before the migration has made progress. */
async function untilInProgress(moving: ReturnType<typeof move>): Promise<void> {
  let ended: unknown = null;
  void moving.then((result) => (ended = result));
  await vi.waitUntil(async () => ended !== null || ((await busy()).migration?.round ?? 0) > 0, POLL);
  expect(ended).toBeNull();
}

async function list() {
  return VmListSchema.parse(JSON.parse(await product.shell(product.ids[0] ?? 0, question("vms").join(" "))));
}

async function busy() {
  const [line] = (await list()).machines;
  if (line === undefined) throw new Error("the VM is not listed");
  return line;
}

async function hosts(): Promise<{ from: number; to: number; third: number }> {
  // A new migration is refused while the target of an abandoned one still has its instance.
  const show = async () => JSON.parse(await succeeds(product.ids[0] ?? 0, "vm", "show", "busy", "--json"));
  await expect.poll(async () => (await show()).copies, POLL).toHaveLength(1);
  const from = (await busy()).node ?? 0;
  const [to = 0, third = 0] = product.ids.filter((id) => id !== from);
  return { from, to, third };
}

function pidOn(host: number): Promise<string> {
  return product.shell(host, "cat /run/libvirt/qemu/busy.pid");
}

/** The port on which the lab's switch has learnt the guest's MAC address. */
async function portOfGuest(): Promise<string | undefined> {
  const table = await inSwitch(["bridge", "fdb", "show"]);
  return new RegExp(`^${MAC} dev (\\S+)`, "m").exec(table)?.[1];
}

function inSwitch(argv: readonly string[]): Promise<string> {
  return command(["nsenter", "-t", String(product.lab.switchPid()), "-n", ...argv], {
    timeoutMs: POLL.timeout,
  });
}
