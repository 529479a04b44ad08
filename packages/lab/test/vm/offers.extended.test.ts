import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { guestsServe } from "../../src/guest/managed-vms.ts";
import { DEFINITION_DIRECTORY } from "../../src/guest/guests.ts";
import { VmWatchers } from "../../src/guest/watchers.ts";
import { DEFAULT_TOPOLOGY, type GuestAnswer } from "../../src/index.ts";
import type { LabPlan } from "../../src/plan.ts";
import { ProductLab } from "../product-lab.ts";
import { LOW_PROBE_RATE } from "../support/probe-rate.ts";

const LIMIT_MS = 90_000;
const POLL = { timeout: LIMIT_MS, interval: 500 };
const SECRET = "11111111-1111-4111-8111-111111111111";
const EMULATOR = "/var/lib/libvirt/qemu-new";
const MEDIUM = "/var/lib/libvirt/keys.img";

const TAP = / qv[\da-f]{7}\.0: /;
const SECOND_NIC =
  "<interface type='bridge'><source bridge='br20'/><model type='virtio'/><rom enabled='no'/></interface>";
const ENCRYPTED = `<disk type='file' device='disk'><driver name='qemu' type='raw'/><source file='${MEDIUM}'/><readonly/><target dev='vdb' bus='virtio'/><encryption format='luks'><secret type='passphrase' uuid='${SECRET}'/></encryption></disk>`;
const ON_LAN =
  "s|<interface type='bridge'>|<interface type='network'>|; s|<source bridge='vmbr0'/>|<source network='lan'/>|";

/** What the VMs need besides what every lab host has. */
const PROVIDE = `ip link add br20 type bridge; ip link set br20 up
echo "<secret private='yes'><uuid>${SECRET}</uuid></secret>" > /tmp/secret.xml
virsh secret-define /tmp/secret.xml; virsh secret-set-value ${SECRET} ${btoa("open")}
ln -s /usr/bin/qemu-system-x86_64 ${EMULATOR}`;

/** libvirt can start a VM by itself only while no configuration puts its storage behind the gates. */
const withoutStorages = (plan: LabPlan): LabPlan => ({
  ...plan,
  hosts: plan.hosts.map(({ program, ...host }) => ({
    ...host,
    program: { ...program, configuration: program.configuration.replace(/^\tstorage \{[^}]*\}\n/gm, "") },
  })),
});

let product: ProductLab;
let watchers: VmWatchers;

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("what hosts offer", { timeout: 240_000 }, () => {
  let [home, bare, other] = [0, 0, 0];

  beforeAll(async () => {
    product = await ProductLab.up("offers", { ...DEFAULT_TOPOLOGY, guests: 4 }, withoutStorages);
    watchers = await VmWatchers.start(product.lab, LOW_PROBE_RATE);
    await product.converged();
    [bare = 0, home = 0, other = 0] = product.ids;
    // On one host the network is another bridge, which a cable joins to vmbr0.
    await product.shell(
      other,
      `ip link add br7 type bridge; ip link add up7 type veth peer name down7
      ip link set up7 master vmbr0 up; ip link set down7 master br7 up; ip link set br7 up`,
    );
    // qemu-img fails if its benchmark of the hash takes less than a clock tick, as SHA-256 can on a fast CPU.
    for (const id of product.ids)
      await product.shell(
        id,
        `echo "<network><name>lan</name><forward mode='bridge'/><bridge name='${id === other ? "br7" : "vmbr0"}'/></network>" > /tmp/lan.xml
        virsh net-create /tmp/lan.xml
        qemu-img create -q -f luks --object secret,id=s,data=open -o key-secret=s,iter-time=10,hash-alg=sha512 ${MEDIUM} 1M; chmod 644 ${MEDIUM}`,
      );
    await product.shell(home, PROVIDE);
  }, 240_000);

  afterAll(async () => {
    await watchers.stop();
    await product.down();
  });

  it("is named by define, list, status, plan and move for a bridge, a secret and an emulator of one host", async () => {
    const changes = [
      ["vm1", `s|<serial type|${SECOND_NIC}&|`, "the bridge br20"],
      ["vm2", `s|<serial type|${ENCRYPTED}&|`, `the libvirt secret ${SECRET}`],
      ["vm3", `s|/usr/bin/qemu-system-x86_64|${EMULATOR}|`, `the emulator ${EMULATOR}`],
    ];
    for (const [vm, change] of changes)
      await product.shell(home, `sed "${change}" ${DEFINITION_DIRECTORY}/${vm}.xml > /tmp/${vm}.xml`);
    for (const [vm, , what] of changes)
      expect(await asked(home, "vm", "define", `/tmp/${vm}.xml`)).toContain(
        `nodes ${bare}, ${other} lack ${what}`,
      );
    await expect.poll(() => runningOn(home), POLL).toBe(3);
    const list = await asked(bare, "vm", "list");
    const status = await asked(bare, "status", "--verbose");
    const plan = await asked(bare, "plan", "--if", `node ${home} down`);
    for (const [vm, , what = ""] of changes) {
      expect(list).toMatch(new RegExp(`^${vm} +${home} +running .* no: \\w+ missing$`, "m"));
      expect(status).toContain(`Nodes ${bare}, ${other} lack ${what}`);
      expect(plan).toMatch(new RegExp(`^${vm}: would not run.*lacks ${what}`, "m"));
    }
    const refused = await product.quorate(bare, "vm", "move", "vm1", String(bare));
    expect([refused.code === 0, refused.stderr]).toEqual([
      false,
      expect.stringContaining("lacks the bridge br20"),
    ]);
  });

  it("lets a VM on a libvirt network be adopted once a host has its emulator, and migrate between bridges", async () => {
    const change = `s|/usr/bin/qemu-system-x86_64|${EMULATOR}|; ${ON_LAN}`;
    await product.shell(
      home,
      `sed "${change}" ${DEFINITION_DIRECTORY}/vm4.xml > /tmp/vm4.xml; virsh define /tmp/vm4.xml; virsh start vm4`,
    );
    const before = await answerOf("vm4");
    expect(await asked(home, "vm", "adopt", "vm4", "--yes")).toContain(`lack the emulator ${EMULATOR}`);
    await product.shell(other, PROVIDE);
    expect(await asked(home, "vm", "adopt", "vm4", "--yes")).toContain(
      `vm4 is managed by Quorate, on node ${other}`,
    );
    expect(await product.shell(other, "ip -o link show master br7")).toMatch(TAP);
    expect((await answerOf("vm4")).run).toBe(before.run);
    expect(await asked(home, "vm", "move", "vm4", String(home))).toContain(`vm4 runs on node ${home}`);
    expect((await answerOf("vm4")).run).toBe(before.run);
    expect(await asked(bare, "vm", "list")).not.toMatch(/attached while it ran|cannot be cut off/);
  });

  it("counts on no host whose disk is full, until it has room", async () => {
    const directory = "/var/lib/libvirt/qemu";
    const plan = () => asked(bare, "plan", "--if", `node ${home} down`);
    await expect.poll(plan, POLL).not.toContain("would not run");
    await product.shell(
      other,
      `mount -t tmpfs -o size=64k,mode=751 tmpfs ${directory}; ! cat /dev/zero > ${directory}/fill`,
    );
    const lack = `lacks free space in ${directory}`;
    await expect.poll(() => asked(bare, "status", "--verbose"), POLL).toContain(`Node ${other} ${lack}`);
    await expect.poll(plan, POLL).toMatch(new RegExp(`^vm1: would not run.*${lack}`, "m"));
    expect(await asked(bare, "vm", "list")).not.toMatch(/ yes$/m);
    await product.shell(other, `umount ${directory}`);
    await expect.poll(plan, POLL).not.toContain("would not run");
  });

  it("decides where the VMs of a dead host are started, at the first attempt", async () => {
    await expect.poll(async () => (await asked(bare, "vm", "list")).match(/ yes$/gm)?.length, POLL).toBe(4);
    const decisions: string[] = [];
    const end = watchers.decisions.listen(({ code }) => decisions.push(code));
    await product.lab.kill(home);
    await expect.poll(() => runningOn(other), POLL).toBe(4);
    expect(
      await guestsServe(product.lab, watchers.guests, bare, LIMIT_MS),
      product.logTails(),
    ).not.toBeNull();
    end();
    expect(decisions).not.toContain("VM_FAILED");
    expect(await product.shell(other, "ip -o link show master br7")).toMatch(TAP);
    for (const verdict of watchers.guests.verify())
      expect(verdict).toMatchObject({ lost: [], torn: [], interleaved: false });
  });

  async function runningOn(host: number): Promise<number | undefined> {
    return (await asked(bare, "vm", "list")).match(new RegExp(` ${host} +running +running `, "g"))?.length;
  }
});

async function answerOf(vm: string): Promise<GuestAnswer> {
  const answer = await watchers.guests.waitFor(({ guest }) => guest === vm, LIMIT_MS);
  if (answer === null) throw new Error(`${vm} does not answer`);
  return answer;
}

async function asked(host: number, ...args: string[]): Promise<string> {
  const { stdout, stderr } = await product.quorate(host, ...args);
  return `${stdout}${stderr}`;
}
