import { MigrationProgressSchema } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { z } from "zod";
import { question } from "../../src/cluster/query.ts";
import { domainXml, guestOf } from "../../src/guest/guests.ts";
import { ProductLab } from "../product-lab.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";

const POLL = { timeout: 90_000, interval: 500 };
const IMAGES = "/var/lib/libvirt/images";
const OTHER = "/var/lib/libvirt/other images";
const COLD = "/var/lib/libvirt/stopped";
const [SOURCE, TARGET, THIRD] = [2, 4, 8];

/** What virt-install makes of a cloud image, and a second, raw disk. */
const DISKS = `<disk type='file' device='disk'><driver name='qemu' type='qcow2'/>
  <source file='${IMAGES}/vm1.qcow2'/><target dev='vda' bus='virtio'/>
  <backingStore type='file'><format type='qcow2'/><source file='${IMAGES}/base.qcow2'/></backingStore></disk>
<disk type='file' device='disk'><driver name='qemu' type='raw'/>
  <source file='${IMAGES}/data.raw'/><target dev='vdb' bus='virtio'/></disk>
<disk type='file' device='cdrom'><driver name='qemu' type='raw'/>
  <source file='${IMAGES}/seed.iso'/><target dev='hda' bus='ide'/><readonly/></disk>`;

const ListSchema = z.object({
  machines: z.array(
    z.object({ node: z.int().nullable(), state: z.string(), migration: MigrationProgressSchema.optional() }),
  ),
});
const AnswerSchema = z.object({ run: z.string(), number: z.int() });

let product: ProductLab;
let firstRun: string;
/** What an adoption with --replicate has said, and the unmanaged VMs after it. Lab hosts have no DRBD. */
let withoutDrbd: string;

describe.runIf(process.arch === "x64")("a move with disks", { timeout: 240_000 }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("disk-moves", { ...SIDE_BY_SIDE, guests: 1 });
    await product.converged();
    for (const id of product.ids) await product.shell(id, `mkdir -p ${IMAGES} '${OTHER}'`);
    const xml = domainXml(guestOf(1)).replace(/<disk .*<\/disk>/s, DISKS);
    await product.shell(
      SOURCE,
      `set -e; cd ${IMAGES}
      qemu-img create -f qcow2 base.qcow2 2G; qemu-io -c 'write -P 7 1G 24M' base.qcow2
      qemu-img create -f qcow2 -F qcow2 -b ${IMAGES}/base.qcow2 vm1.qcow2
      truncate -s 1G data.raw; qemu-io -f raw -c 'write -P 9 500M 4M' data.raw
      head -c 1000K /dev/urandom > seed.iso; truncate -s 100M seed.iso; echo end >> seed.iso
      cat > /tmp/vm1.xml <<"END"\n${xml}\nEND`,
    );
    await vi.waitFor(() => product.shell(SOURCE, "virsh define /tmp/vm1.xml && virsh start vm1"), POLL);
    const replicating = "quorate vm adopt vm1 --replicate --yes 2>&1; quorate vm discover";
    withoutDrbd = await vi.waitFor(() => product.shell(SOURCE, replicating), POLL);
    await vi.waitFor(() => succeeds(SOURCE, "vm", "adopt", "vm1", "--yes"), POLL);
    await vi.waitUntil(async () => (await line())?.state === "running", POLL);
    firstRun = (await answer()).run;
  }, 300_000);
  afterAll(() => product.down());

  it("is not begun for a replication that the hosts lack the tools for, and neither is the adoption", () => {
    expect(withoutDrbd).toEqual(mentioning("apt-get install drbd-utils", "quorate vm adopt vm1 --replicate"));
  });

  it("is refused with a remedy, and neither that nor a dry run changes a file", async () => {
    const refusal = async (...options: string[]) => (await move(TARGET, ...options)).stderr;
    expect(await refusal()).toEqual(mentioning(`quorate vm move vm1 ${TARGET} --with-disks`));
    expect(await refusal("--with-disks", "/missing")).toEqual(mentioning("mkdir -p /missing"));
    expect(await refusal("--with-disks", "/tmp")).toEqual(mentioning("/tmp", "memory"));
    await product.shell(TARGET, `echo mine > ${IMAGES}/data.raw`);
    expect(await refusal("--with-disks")).toEqual(mentioning(`${IMAGES}/data.raw`, "exists"));
    expect(await product.shell(TARGET, `cat ${IMAGES}/data.raw; rm ${IMAGES}/data.raw`)).toBe("mine\n");
    const twin = `<domain type='qemu'><name>twin</name><memory>16384</memory><os><type>hvm</type></os><devices>
      <disk type='file'><source file='/tmp/link.raw'/><target dev='vda'/></disk></devices></domain>`;
    await product.shell(
      SOURCE,
      `ln -s ${IMAGES}/data.raw /tmp/link.raw; echo "${twin}" > /tmp/twin.xml; virsh define /tmp/twin.xml`,
    );
    expect(await refusal("--with-disks")).toEqual(mentioning("twin", `${IMAGES}/data.raw`));
    await product.shell(SOURCE, "virsh undefine twin");
    const snapshot = (verb: string) =>
      product.shell(
        SOURCE,
        `virsh qemu-monitor-command vm1 '{"execute":"blockdev-snapshot-${verb}-sync","arguments":{"device":"'$(virsh dumpxml vm1 | sed -n "s/.*vm1.qcow2' index='\\([0-9]*\\)'.*/libvirt-\\1-format/p")'","name":"monday"}}'`,
      );
    await snapshot("internal");
    expect(await refusal("--with-disks")).toEqual(mentioning("internal snapshots", "monday"));
    await snapshot("delete-internal");
    const { stdout } = await move(TARGET, "--with-disks", "--dry-run");
    expect(stdout).toEqual(mentioning(`${IMAGES}/vm1.qcow2`, `${IMAGES}/data.raw`, `${IMAGES}/seed.iso`));
    expect(await filesOn(TARGET)).toEqual([]);
  });

  it("keeps other users from the target's disks, and leaves nothing there when it is cancelled", async () => {
    const { ended } = await beginSlowMove();
    const peers = await product.shell(SOURCE, "ss -Htnp state established | awk '/qemu/ { print $4 }'");
    expect(peers).toMatch(/^(127\.\S+\n){2}$/);
    const stranger = await product.lab.exec(TARGET, [
      "setpriv",
      "--reuid=64055",
      "qemu-nbd",
      "--list",
      ...nbdServerOf(peers),
    ]);
    expect(stranger.stderr).toContain("refused");
    const define = await product.shell(SOURCE, "quorate vm define /tmp/vm1.xml 2>&1 || true");
    expect(define).toEqual(mentioning("vm1", "with its disks"));
    await succeeds(THIRD, "vm", "cancel", "vm1");
    expect((await ended).stdout).toMatch(/disks: \d+ of \d+ MiB sent/);
    await expectUndone();
  });

  it.each([
    ["source", SOURCE],
    ["target", TARGET],
  ])("is undone when the failover-actuator of the %s is killed", async (_role, id) => {
    // A master that is killed forgets the cause.
    if ((await product.status(THIRD))?.leader === TARGET)
      await succeeds(THIRD, "master", "move", String(SOURCE));
    const { ended } = await beginSlowMove();
    await product.lab.signalNamed(id, "failover-actuator", "SIGKILL");
    const { code, stderr } = await ended;
    expect(code).not.toBe(0);
    if (id === TARGET) expect(stderr).toContain("target host");
    await expectUndone();
  });

  it("is undone when the target loses its power", async () => {
    const { ended } = await beginSlowMove();
    await product.lab.kill(TARGET);
    expect((await ended).code).not.toBe(0);
    expect((await answer()).run).toBe(firstRun);
    await product.lab.start(TARGET);
    await product.converged();
    await expectUndone();
  });

  it("gives the target flat, sparse disks and the medium, and deletes only the top images on the source", async () => {
    // With their holes, the disks would take five minutes at this rate.
    await vi.waitFor(
      () => succeeds(THIRD, "vm", "move", "vm1", String(TARGET), "--with-disks", "--bandwidth", "10"),
      POLL,
    );
    expect((await answer()).run).toBe(firstRun);
    await expect.poll(() => filesOn(SOURCE), POLL).toEqual(["base.qcow2", "seed.iso"]);
    await expect.poll(() => filesOn(TARGET), POLL).toEqual(["data.raw", "seed.iso", "vm1.qcow2"]);
    const checksum = (id: number) => product.shell(id, `sha256sum ${IMAGES}/seed.iso`);
    expect(await checksum(TARGET)).toBe(await checksum(SOURCE));
    expect(await product.shell(TARGET, `qemu-img info -U ${IMAGES}/vm1.qcow2`)).not.toContain("backing");
    expect(Number.parseInt(await product.shell(TARGET, `du -sm ${IMAGES}`), 10)).toBeLessThan(34);
    await product.shell(
      TARGET,
      `cd ${IMAGES}; qemu-io -rU -c 'read -P 7 1G 24M' vm1.qcow2 && qemu-io -rU -f raw -c 'read -P 9 500M 4M' data.raw`,
    );
    expect(await succeeds(THIRD, "vm", "dumpxml", "vm1")).not.toContain("base.qcow2");
  });

  it("puts the disks into a directory, from which the VM starts with every write after a power cut", async () => {
    const stdout = await succeeds(THIRD, "vm", "move", "vm1", String(SOURCE), "--with-disks", OTHER);
    expect(stdout).toEqual(mentioning("already", `${IMAGES}/seed.iso`));
    const before = await answer();
    expect(before.run).toBe(firstRun);
    await product.lab.kill(SOURCE);
    await product.lab.start(SOURCE);
    const after = await answer();
    expect(after.run).not.toBe(firstRun);
    expect(after.number).toBeGreaterThan(before.number);
    expect(await product.shell(SOURCE, "virsh domblklist vm1")).toContain(`${OTHER}/vm1.qcow2`);
    expect(
      await product.shell(SOURCE, "grep -a begins /var/log/quorate-guests/vm1.log | tail -1"),
    ).not.toContain("after number 0,");
    await expect.poll(() => filesOn(TARGET), POLL).toEqual(["seed.iso"]);
    await product.converged();
  });

  it("is part of a drain and of the way back, unless those are told to leave the VM", async () => {
    const { run } = await answer();
    const drain = (...options: string[]) => succeeds(THIRD, "node", "drain", String(SOURCE), ...options);
    expect(JSON.parse(await drain("--leave-local", "--json"))).toMatchObject({ left: ["vm1"] });
    // Only one host has the directory.
    await product.shell(TARGET, `rmdir '${OTHER}'`);
    expect(await drain()).toMatch(/vm1 go along: \d+ MiB.* is empty/s);
    expect([(await line())?.node, (await answer()).run]).toEqual([THIRD, run]);
    const bringBack = (...options: string[]) =>
      succeeds(THIRD, "node", "undrain", String(SOURCE), "--bring-back", ...options);
    expect(await vi.waitFor(() => bringBack("--leave-local"), POLL)).toContain("vm1 stays where it is");
    await expect.poll(() => product.shell(SOURCE, `ls '${OTHER}'`), POLL).not.toContain("vm1.qcow2");
    expect(await bringBack()).toMatch(/vm1 go along: \d+ MiB.*1 VM was live-migrated/s);
    expect([(await line())?.node, (await answer()).run]).toEqual([SOURCE, run]);
    expect(await bringBack()).toContain("Nothing is brought back");
  });

  describe("of a stopped VM", () => {
    let from: number;
    let before: { boots: string[]; files: string; number: number };
    const boots = () =>
      Promise.all(
        product.ids.map((id) =>
          product.shell(id, "cat /var/log/libvirt/qemu/vm1.log 2>/dev/null | grep -c 'starting up' || :"),
        ),
      );
    const imagesOn = (id: number) =>
      product.shell(id, "find /var/lib/libvirt -name vm1.qcow2 -o -name data.raw | sort");
    const expectUnmoved = async () => {
      await expect.poll(() => filesOn(TARGET, COLD), POLL).toEqual([]);
      await expect.poll(line, POLL).toEqual({ node: null, state: "stopped" });
      await expect.poll(() => product.shell(TARGET, "pgrep -c qemu-nbd || :"), POLL).toBe("0\n");
      expect(await imagesOn(from)).toBe(before.files);
    };

    beforeAll(async () => {
      from = (await line())?.node ?? SOURCE;
      const { number } = await answer();
      await succeeds(THIRD, "vm", "stop", "vm1", "--force", "--wait");
      await product.shell(TARGET, `mkdir ${COLD}; rm -f ${IMAGES}/seed.iso`);
      before = { boots: await boots(), files: await imagesOn(from), number };
    }, 120_000);

    it("shows its progress, and leaves nothing on the target when it is cancelled", async () => {
      expect((await move(TARGET)).stderr).toContain(`quorate vm move vm1 ${TARGET} --with-disks`);
      const { ended } = await beginSlowMove(COLD);
      await succeeds(THIRD, "vm", "cancel", "vm1");
      expect(await ended).toMatchObject({
        stdout: expect.stringMatching(/disks: \d+ of \d+ MiB sent/),
        stderr: mentioning(`stays on node ${from}`, "cancelled"),
      });
      await expectUnmoved();
    });

    it.each(["source", "target"])(
      "is undone when the failover-actuator of the %s is killed",
      async (role) => {
        const { ended } = await beginSlowMove(COLD);
        await product.lab.signalNamed(role === "source" ? from : TARGET, "failover-actuator", "SIGKILL");
        expect((await ended).code).not.toBe(0);
        await expectUnmoved();
      },
    );

    it("fails if another program writes to an image meanwhile", async () => {
      const { ended } = await beginSlowMove(COLD, 4);
      await product.shell(from, "find /var/lib/libvirt -name vm1.qcow2 -exec touch {} +");
      expect((await ended).stderr).toContain("another program");
      await expectUnmoved();
    });

    it("copies the disks and a large medium without a guest, which later starts there with every write", async () => {
      const checksum = await product.shell(from, `sha256sum <${IMAGES}/seed.iso`);
      expect(await succeeds(THIRD, "vm", "move", "vm1", String(TARGET), "--with-disks", COLD)).toContain(
        "is stopped",
      );
      expect(await line()).toEqual({ node: null, state: "stopped" });
      await expect.poll(() => imagesOn(from), POLL).toBe("");
      await expect.poll(() => filesOn(TARGET, COLD), POLL).toEqual(["data.raw", "seed.iso", "vm1.qcow2"]);
      expect(await product.shell(TARGET, `sha256sum <${COLD}/seed.iso`)).toBe(checksum);
      expect(Number.parseInt(await product.shell(TARGET, `du -sm ${COLD}`), 10)).toBeLessThan(34);
      await product.shell(
        TARGET,
        `cd ${COLD}; qemu-img check vm1.qcow2 && qemu-io -r -c 'read -P 7 1G 24M' vm1.qcow2 && qemu-io -r -f raw -c 'read -P 9 500M 4M' data.raw`,
      );
      expect(await boots()).toEqual(before.boots);
      expect(await succeeds(THIRD, "vm", "move", "vm1", String(TARGET), "--with-disks")).toContain("already");
      await succeeds(THIRD, "vm", "start", "vm1");
      expect((await answer()).number).toBeGreaterThan(before.number);
      expect(await boots()).not.toEqual(before.boots);
      expect(await product.shell(TARGET, "virsh domblklist vm1")).toContain(`${COLD}/vm1.qcow2`);
    });
  });
});

async function succeeds(host: number, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await product.quorate(host, ...args);
  if (code !== 0) throw new Error(`quorate ${args.join(" ")}: ${stderr || stdout}`);
  return stdout;
}

function move(to: number, ...options: string[]) {
  return product.lab.exec(THIRD, ["quorate", "vm", "move", "vm1", String(to), ...options], 150_000);
}

/** Resolves once data is on its way. The master refuses a move for some seconds after one has failed. */
function beginSlowMove(directory?: string, mibPerS = 1) {
  return vi.waitFor(async () => {
    const ended = move(
      TARGET,
      "--bandwidth",
      String(mibPerS),
      "--with-disks",
      ...(directory ? [directory] : []),
    );
    let result: unknown = null;
    void ended.then((each) => (result = each));
    await vi.waitUntil(
      async () => result !== null || ((await line())?.migration?.disks?.sentMib ?? 0) > 1,
      POLL,
    );
    expect(result).toBeNull();
    return { ended };
  }, POLL);
}

async function expectUndone(): Promise<void> {
  await expect.poll(() => filesOn(TARGET), POLL).toEqual([]);
  await expect.poll(() => product.shell(TARGET, "nft list tables"), POLL).not.toContain("quorate_move");
  await expect.poll(line, POLL).toEqual({ node: SOURCE, state: "running" });
  expect((await answer()).run).toBe(firstRun);
  expect(await filesOn(SOURCE)).toEqual(["base.qcow2", "data.raw", "seed.iso", "vm1.qcow2"]);
}

async function line() {
  return ListSchema.parse(JSON.parse(await product.shell(THIRD, question("vms").join(" ")))).machines[0];
}

/** The guest has written the number to its disk. */
function answer() {
  const ask = `curl --silent --fail --max-time 2 http://${guestOf(1).address}/`;
  return vi.waitFor(async () => AnswerSchema.parse(JSON.parse(await product.shell(THIRD, ask))), POLL);
}

async function filesOn(id: number, directory = IMAGES): Promise<string[]> {
  return (await product.shell(id, `ls -A ${directory}`)).split("\n").filter((name) => name !== "");
}

/** QEMU has the same loopback address and port on both hosts. */
function nbdServerOf(peers: string): string[] {
  const [address = "", port = ""] = peers.split(/[:\n]/);
  return ["--bind", address, "--port", port];
}
