/** `libvirt_tools: follow`: a VM is managed with virsh alone, through moves and the loss of its host. */
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { DEFINITION_DIRECTORY, STORAGE_ADDRESS } from "../../src/guest/guests.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";
import { bootNameOf } from "../support/boot-name.ts";
import { formatAsQcow2 } from "../support/qcow2-disk.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";

const POLL = { timeout: LIMIT_MS, interval: 500 };
const EDITS = "/var/lib/quorate/machines/edits";
const SAVED = "/var/lib/libvirt/qemu/save/vm1.save";
const ODD_NAME = `-it's "a" <b>; é`;

let product: ProductLab;
let home = 2;
let powered = [2, 4, 8];

const on = (node: number, script: string) => product.shell(node, script).then((text) => text.trim());
const said = (node: number, script: string) => on(node, `{ ${script}; } 2>&1 || true`);
const other = () => (home === 4 ? 8 : 4);
const stored = () => on(powered.find((node) => node !== home) ?? home, "quorate vm dumpxml vm1");
const log = () => on(home, "cat /var/lib/quorate/log/failover-actuator.log");
const bootName = () => bootNameOf(product, 1);
const snapshots = () => said(home, "virsh -q snapshot-list vm1 --name --topological");
const shown = async (): Promise<unknown> => JSON.parse(await on(other(), "quorate vm show vm1 --json"));

async function definedOn(): Promise<number[]> {
  const nodes = powered;
  const names = await Promise.all(nodes.map((node) => said(node, "virsh -q list --all --persistent --name")));
  return nodes.filter((_, index) => names[index] === "vm1");
}

describe.runIf(process.arch === "x64")("libvirt's tools on a managed VM", { timeout: 300_000 }, () => {
  let snapshotBoot = "";

  beforeAll(async () => {
    product = await ProductLab.up("libvirt-tools", { ...SIDE_BY_SIDE, guests: 1 });
    await formatAsQcow2(product);
    await product.converged();
    await on(2, "quorate config set libvirt_tools=follow");
    await on(2, `sed s/raw/qcow2/ ${DEFINITION_DIRECTORY}/vm1.xml | quorate vm define --stopped --node 2 -`);
  });
  afterAll(() => product.down());
  beforeEach(({ onTestFailed }) =>
    onTestFailed(async () => void process.stdout.write((await log()).slice(-5000))),
  );

  it("shows a stopped VM on its host alone, and starts it there", async () => {
    await expect.poll(definedOn, POLL).toEqual([2]);
    await on(2, 'uri=$(quorate vm uri vm1 --local) && virsh -c "$uri" start vm1');
    await bootName();
    expect(await shown()).toMatchObject({ wanted: "running", state: "running", node: 2 });
  });

  it("stores edits, without the VM's own user and paths", async () => {
    await on(2, "virsh setmaxmem vm1 104M --config && virsh setmem vm1 104M --config");
    await on(2, "virt-xml vm1 --edit --metadata title=Shop");
    await expect.poll(stored, POLL).toMatch(/Shop[^]*<currentMemory[^>]*>106496/);
    expect(await stored()).not.toMatch(/seclabel|quorate-boot|"qv|werror/);
  });

  it.each(["shutdown", "destroy"])("leaves it off after virsh %s", async (verb) => {
    await on(2, `virsh ${verb} vm1`);
    await expect.poll(shown, POLL).toMatchObject({ wanted: "stopped", state: "stopped" });
    expect(await on(2, "virsh start vm1 && virsh dominfo vm1")).toMatch(/running[^]*106496 KiB/);
    await bootName();
  });

  it("restores the memory that virsh managedsave has saved, also after a restore that has failed", async () => {
    const before = await bootName();
    await on(2, "virsh managedsave vm1");
    await expect.poll(shown, POLL).toMatchObject({ wanted: "stopped", state: "stopped" });
    await on(2, `tail -c 1M ${SAVED} > /tmp/end && truncate -s -1M ${SAVED} && ! virsh start vm1`);
    await expect.poll(shown, POLL).toMatchObject({ wanted: "stopped", state: "stopped" });
    await on(2, `test -e ${SAVED} && cat /tmp/end >> ${SAVED}`);
    await on(2, "virsh start vm1");
    expect(await bootName()).toBe(before);
  });

  it("discards that memory before the VM boots without it", async () => {
    await on(2, "quorate vm policy vm1 --prefer 2 && virsh managedsave vm1");
    await expect.poll(shown, POLL).toMatchObject({ state: "stopped" });
    expect(await on(2, "quorate vm start --wait vm1 && virsh dominfo vm1")).toMatch(
      /running[^]*Managed save: +no/,
    );
    await bootName();
  });

  it("gives the disk of the stopped VM to one command, and keeps the VM off meanwhile", async () => {
    const check = `qemu-img check -f qcow2 nbd://${STORAGE_ADDRESS}/vm1`;
    expect(await said(8, `quorate vm hold vm1 -- ${check}`)).toContain("quorate vm stop --wait vm1");
    await on(2, "quorate vm stop --wait vm1");
    expect(await on(8, `quorate vm hold vm1 -- ${check}`)).toContain("No errors");
    const held = said(2, "quorate vm hold vm1 -- sh -c 'touch /tmp/held; exec sleep 60'");
    await on(2, "until [ -e /tmp/held ]; do sleep 0.1; done");
    expect(await shown()).toMatchObject({ state: "stopped", heldOn: 2 });
    for (const line of ["start vm1", "forget vm1", "hold vm1 -- true"])
      expect(await said(4, `quorate vm ${line}`)).toContain("quorate vm hold --end vm1");
    await expect.poll(definedOn, POLL).toEqual([]);
    await on(4, "quorate vm hold --end vm1");
    expect(await held).toContain("SIGKILL");
    await expect.poll(definedOn, POLL).toEqual([2]);
    await on(2, "virsh start vm1");
  });

  it("starts it right after virsh destroy, and restarts it after a signal", async () => {
    // In one session the next command follows at once, often before Quorate has seen the process.
    const again = "destroy vm1; start vm1; ";
    expect(await said(2, `virsh '${again.repeat(3)}'`)).not.toContain("error");
    const saved = "destroy vm1; start vm1; managedsave vm1; start vm1; domstate vm1 --reason";
    expect(await said(2, `virsh '${saved}'`)).toContain("running (restored)");
    const before = await bootName();
    await on(2, 'kill "$(cat /run/libvirt/qemu/vm1.pid)"');
    await expect.poll(bootName, POLL).not.toBe(before);
  });

  it("undoes what it cannot follow, and the VM runs on", async () => {
    const before = await bootName();
    await on(2, "virsh undefine vm1");
    await expect.poll(definedOn, POLL).toEqual([2]);
    await on(2, "virsh autostart vm1");
    await expect.poll(() => on(2, "virsh -q list --autostart --name"), POLL).toBe("");
    const oversized = `perl -pe 's|<title>|"<description>" . "x" x 300000 . "</description>$&"|e'`;
    await on(2, `virsh dumpxml --inactive vm1 | ${oversized} > /tmp/big.xml && virsh define /tmp/big.xml`);
    await expect.poll(() => said(2, "virsh dumpxml --inactive vm1 | grep -c xxxx"), POLL).toBe("0");
    expect(await log()).toMatch(/was undone.*256 KiB/);
    const replayed = await on(2, "quorate record --out /tmp/edit.gz && quorate replay /tmp/edit.gz");
    expect(replayed).toMatch(/\(vm-domains\): \d+ steps, [1-9]\d* reasons?: equal/);
    await on(2, "zgrep -q VM_EDIT_UNDONE /tmp/edit.gz && zgrep -q VM_DOMAIN_RESTORED /tmp/edit.gz");
    expect(await said(2, "quorate status --json")).toContain("VM_EDIT_UNDONE");
    await on(2, `grep -q xxxx ${EDITS}/vm1.*.undone.xml && rm ${EDITS}/*`);
    await expect.poll(() => said(2, "quorate status --json"), POLL).not.toContain("VM_EDIT_UNDONE");
    expect(await bootName()).toBe(before);
  });

  it("reports an edit that ends failover", async () => {
    await on(2, "truncate -s 1M /var/lib/local.raw && virsh attach-disk vm1 /var/lib/local.raw vdb --config");
    await expect.poll(log, POLL).toMatch(/VM_EDIT_ENDS_FAILOVER.*local.raw/);
    await on(2, "virsh detach-disk vm1 vdb --config");
    await expect.poll(stored, POLL).not.toContain("local.raw");
  });

  it("stores all of a series of edits, although the first needs the definition written again", async () => {
    const nic = "vm1 bridge --mac 52:54:00:00:77:01 --config";
    await on(
      2,
      `set -e; virsh attach-interface ${nic} --source vmbr0 --model virtio
for i in 1 2 3 4 5 6 7 8; do virsh metadata vm1 urn:k$i --config --key k$i --set "<k$i/>"; sleep 0.25; done`,
    );
    await expect.poll(async () => (await stored()).match(/urn:k\d/g), POLL).toHaveLength(8);
    await expect.poll(() => said(2, "virsh domiflist vm1 --inactive | grep -c qv"), POLL).toBe("2");
    await on(2, `virsh detach-interface ${nic}`);
    await expect.poll(stored, POLL).not.toContain("00:77:01");
    expect(await on(2, `ls ${EDITS}`)).toBe("");
  });

  it("refuses a clone that has the VM's user", async () => {
    const clone = "/<uuid>/d; s/>vm1</>clone</; /<disk/,/<.disk>/d; /<interface/,/<.interface>/d";
    await on(2, `virsh dumpxml --inactive vm1 | sed '${clone}' > /tmp/clone.xml`);
    expect(await said(2, "virsh create /tmp/clone.xml")).toMatch(
      /has the user of vm1.*virt-xml clone --edit/,
    );
  });

  it("takes the snapshots along in a live migration, and an edit that is made during it", async () => {
    snapshotBoot = await bootName();
    await on(2, "virsh snapshot-create-as vm1 first");
    await product.lab.exec(2, ["virsh", "snapshot-create-as", "vm1", "--name", ODD_NAME], LIMIT_MS);
    await on(
      2,
      `set -e; virsh checkpoint-create-as vm1 backup
virsh dumpxml --inactive vm1 | sed 's|</uuid>|&<description>moving</description>|' > /tmp/edit.xml
quorate vm move vm1 4 --bandwidth 30 &
until virsh domjobinfo vm1 | grep -q Outgoing; do sleep 0.1; done; virsh define /tmp/edit.xml; wait $!`,
    );
    home = 4;
    await expect.poll(definedOn, POLL).toEqual([4]);
    await expect.poll(() => on(4, "virsh desc vm1 --config"), POLL).toBe("moving");
    expect(await log()).not.toMatch(/VM_DOMAIN_REPLACED|VM_EDIT_UNDONE/);
    expect(await on(2, "quorate log --level detail --json")).toContain("VM_SNAPSHOT_METADATA_REMOVED");
    await expect.poll(snapshots, POLL).toBe(`first\n${ODD_NAME}`);
    await on(4, "virsh snapshot-delete vm1 --current");
    await expect.poll(log, POLL).toContain("snapshots (1)");
    expect(await on(4, "virsh checkpoint-dumpxml vm1 backup --size --no-domain")).toContain("size=");
    expect(await bootName()).toBe(snapshotBoot);
  });

  it("has both on the next host after a power cut, and reverts there, with a NIC that was removed since", async () => {
    await product.lab.kill(4);
    powered = [2, 8];
    await expect.poll(definedOn, POLL).toHaveLength(1);
    [home = 0] = await definedOn();
    expect(await bootName()).not.toBe(snapshotBoot);
    expect(await on(home, "virsh dominfo vm1")).toContain("106496 KiB");
    await expect.poll(snapshots, POLL).toBe("first");
    await expect.poll(log, POLL).toContain("VM_CHECKPOINTS_DROPPED");
    await on(home, "virsh detach-interface vm1 bridge --config");
    await expect.poll(stored, POLL).not.toContain("<interface");
    await on(home, "quorate disarm --for 5m && virsh snapshot-revert vm1 first && quorate arm");
    await expect.poll(stored, POLL).toContain("<interface");
    expect(await on(home, "virsh checkpoint-create-as vm1 backup && virsh dumpxml vm1")).toContain("werror");
    expect(await bootName()).toBe(snapshotBoot);
  });

  it("drops the domain on the host that returns", async () => {
    await product.lab.start(4);
    powered = [2, 4, 8];
    await product.converged();
    await expect.poll(definedOn, POLL).toEqual([home]);
    expect(await snapshots()).toBe("first");
  });

  it.each([
    { tool: "Terraform's provider", lookup: "domname $uuid", edit: "/<uuid>/d" },
    { tool: "Ansible's module", lookup: "domuuid vm1", edit: "" },
  ])("lets $tool make no second VM on the old host", async ({ lookup, edit }) => {
    const uuid = await on(home, "virsh domuuid vm1");
    expect(await said(4, `uuid=${uuid}; virsh ${lookup}`)).toContain("failed to get domain");
    await on(4, `sed '${edit}' ${DEFINITION_DIRECTORY}/vm1.xml > /tmp/again.xml`);
    const created = await said(4, "virsh 'define /tmp/again.xml; autostart vm1; start vm1'");
    expect(created).toContain("quorate vm move vm1");
    // Both remove a VM like this.
    await said(4, "virsh 'destroy vm1; undefine vm1 --nvram --managed-save --snapshots-metadata'");
    expect([await bootName(), await snapshots()]).toEqual([snapshotBoot, "first"]);
  });

  it("takes Terraform's update, which undefines the domain first, as an edit", async () => {
    await on(
      home,
      "virsh dumpxml --inactive vm1 | sed 's|</uuid>|&<description>applied</description>|' > /tmp/edit.xml",
    );
    await on(home, "virsh 'undefine vm1; define /tmp/edit.xml'");
    await expect.poll(stored, POLL).toContain("applied");
  });

  it("takes neither an edit nor a stop from a host that is cut off", async () => {
    const stale = home;
    await product.lab.cut(stale);
    await on(stale, "virsh desc vm1 --config --title Lost");
    await expect.poll(() => on(stale, "virsh desc vm1 --config --title"), POLL).toBe("Shop");
    await on(stale, `grep -q Lost ${EDITS}/vm1.*.undone.xml && rm ${EDITS}/* && virsh destroy vm1`);
    expect(await said(stale, "virsh start vm1")).toContain("no quorum");
    await product.lab.heal();
    await expect.poll(definedOn, POLL).toEqual([expect.toSatisfy((node) => node !== stale)]);
    [home = 0] = await definedOn();
    await expect.poll(shown, POLL).toMatchObject({ wanted: "running", state: "running" });
  });

  it("leaves a transient domain with libvirt_tools: ignore", async () => {
    const before = await bootName();
    await on(home, "quorate config set libvirt_tools=ignore");
    await expect.poll(definedOn, POLL).toEqual([]);
    expect(await bootName()).toBe(before);
  });
});
