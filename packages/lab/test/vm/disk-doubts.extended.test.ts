/** A VM whose host dies around a snapshot or a block job waits, until one of the printed commands is typed. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { isNotOurs } from "../../src/chaos/faults/host.ts";
import { DEFINITION_DIRECTORY, tinyDomainXml } from "../../src/guest/guests.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";
import { bootNameOf } from "../support/boot-name.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";

const POLL = { timeout: LIMIT_MS, interval: 500 };
const BASE = "/var/lib/disks/base";
const OVERLAY = "/var/lib/disks/overlay";
const SNAPSHOT = `virsh snapshot-create-as tiny --disk-only --no-metadata --diskspec vda,file=${OVERLAY}`;
const TINY = tinyDomainXml("tiny", 2).replace(`${DEFINITION_DIRECTORY}/tiny.raw`, BASE);
const write = (pattern: number) =>
  `virsh qemu-monitor-command tiny --hmp 'qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend "write -f -P ${pattern} 0 64k"'`;

let product: ProductLab;

const diskOfTiny = () => product.shell(2, "virsh -q domblklist tiny || true");

/** Returns the command for the other image, and the one for the stored image. */
async function choicesFor(vm: string): Promise<string[]> {
  const choices = async () => {
    const { degraded = [] } = (await product.status(4)) ?? {};
    const pattern = new RegExp(`quorate vm start ${vm} --image ('[^']*'|\\S+)`, "g");
    return degraded.flatMap(({ message }) => message.match(pattern) ?? []);
  };
  await expect.poll(choices, POLL).toHaveLength(2);
  return await choices();
}

async function crashUnseenAfter(script: string): Promise<void> {
  await product.lab.freeze(2, isNotOurs);
  await product.shell(2, `set -e; ${script}; kill -KILL $(cat /run/libvirt/qemu/tiny.pid)`);
  // Until libvirt has noticed the end, Quorate could still read the running domain's disks.
  await expect.poll(() => product.shell(2, "virsh list --name"), POLL).not.toContain("tiny");
  await product.lab.thaw(2);
}

describe.runIf(process.arch === "x64")("a VM whose newest image is in doubt", { timeout: 300_000 }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("disk-doubts", { ...SIDE_BY_SIDE, guests: 1 });
    await product.converged();
    await product.shell(2, `mkdir -m 777 /var/lib/disks; truncate -s 1M ${BASE}; chmod 666 ${BASE}`);
    await product.shell(2, `echo "${TINY}" | quorate vm define - && quorate vm start --wait tiny`);
  });
  afterAll(() => product.down());

  it("starts from the overlay of a snapshot that nobody has seen", async () => {
    await crashUnseenAfter(`${SNAPSHOT}; ${write(1)}`);
    const [other = ""] = await choicesFor("tiny");
    await product.shell(4, "quorate vm start tiny");
    await expect(product.shell(4, "quorate vm start tiny --image /x")).rejects.toThrow(OVERLAY);
    expect(await diskOfTiny()).not.toContain(BASE);
    await product.shell(4, `${other} --wait`);
    expect(await diskOfTiny()).toContain(OVERLAY);
  });

  it("starts from the image into which nobody has seen it merged", async () => {
    await crashUnseenAfter(`virsh blockcommit tiny vda --active --pivot; ${write(2)}`);
    const [other = ""] = await choicesFor("tiny");
    await product.shell(4, `${other} --wait`);
    expect(await diskOfTiny()).toContain(BASE);
  });

  it("takes a copy of its definition from before a snapshot and its merge", async () => {
    const stored = () => product.shell(2, "quorate vm dumpxml tiny");
    await product.shell(2, `quorate vm stop --force --wait tiny; echo "${TINY}" | quorate vm define -`);
    await product.shell(2, "quorate vm start --wait tiny; quorate vm dumpxml tiny > /tmp/copy.xml");
    await product.shell(2, `rm -f ${OVERLAY}; ${SNAPSHOT}`);
    await expect.poll(stored, POLL).toContain(OVERLAY);
    await product.shell(2, `virsh blockcommit tiny vda --active --pivot && rm ${OVERLAY}`);
    await expect.poll(stored, POLL).not.toContain(OVERLAY);
    await product.shell(2, "sed 's,</uuid>,&<title>Edited</title>,' /tmp/copy.xml | quorate vm define -");
    await product.shell(4, "quorate vm stop --force tiny");
  });

  it("fails over from its stored image after a copy that had not switched", async () => {
    await product.shell(2, `quorate vm define --node 2 ${DEFINITION_DIRECTORY}/vm1.xml`);
    const before = await bootNameOf(product, 1);
    await product.shell(2, "virsh blockcopy vm1 vda /var/lib/disks/copy --wait");
    await expect.poll(() => product.shell(4, "quorate vm show vm1"), POLL).toContain("/var/lib/disks/copy");
    await product.lab.kill(2);
    const [, stored = ""] = await choicesFor("vm1");
    await product.shell(8, `${stored} --wait`);
    expect(await bootNameOf(product, 1)).not.toBe(before);
  });
});
