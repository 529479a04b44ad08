/** A running cluster of 1.1.0 with `libvirt_tools: follow` and a snapshot is upgraded host by host. One host goes back. */
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { DEFINITION_DIRECTORY } from "../../src/guest/guests.ts";
import { withRelease } from "../../src/releases.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";
import { bootNameOf } from "../support/boot-name.ts";
import { formatAsQcow2 } from "../support/qcow2-disk.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";
import { changeVersion } from "./change-version.ts";
import { withOwnVersion } from "./interfaces.ts";

const POLL = { timeout: LIMIT_MS, interval: 500 };

let product: ProductLab;

const on = (node: number, script: string) =>
  withOwnVersion(product, node, script).then((text) => text.trim());
const bootName = () => bootNameOf(product, 1);
const snapshots = (node: number) => on(node, "virsh -q snapshot-list vm1 --name --topological || true");
const persistentXml = (node: number) => on(node, "virsh dumpxml --inactive vm1");

async function expectEditStored(node: number, title: string): Promise<void> {
  await on(node, `virsh desc vm1 --config --title ${title}`);
  await expect.poll(() => on(8, "quorate vm dumpxml vm1"), POLL).toContain(`<title>${title}<`);
}

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("a VM that 1.1.0 follows", { timeout: 300_000 }, () => {
  let firstBoot = "";

  beforeAll(async () => {
    const topology = { ...SIDE_BY_SIDE, guests: 1 };
    product = await ProductLab.up("upgrade-follow", topology, (plan) => withRelease(plan, "1.1.0"));
    await formatAsQcow2(product);
    await product.converged();
  });
  afterAll(() => product.down());
  beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(`${product.logTails()}\n`)));

  it("gets a snapshot and an edit in that version", async () => {
    await on(2, "quorate config set libvirt_tools=follow");
    await on(2, `sed s/raw/qcow2/ ${DEFINITION_DIRECTORY}/vm1.xml | quorate vm define --node 2 -`);
    firstBoot = await bootName();
    await expect.poll(() => on(2, "virsh -q list --persistent --name"), POLL).toBe("vm1");
    await on(2, "virsh snapshot-create-as vm1 old");
    await expectEditStored(2, "Released");
  });

  it("runs on while its host is upgraded, and so does a subscriber to events", async () => {
    const events = await product.events(2);
    await changeVersion(product, [2], "checkout");
    expect(await on(2, "virsh desc vm1 --config --title")).toBe("Released");
    await expect.poll(() => persistentXml(2), POLL).toContain("werror");
    await expectEditStored(2, "Mixed");
    await on(2, "virsh snapshot-create-as vm1 new");
    expect(await bootName()).toBe(firstBoot);
    const mark = events.mark();
    await on(8, "quorate node prio 8 50");
    await events.next(mark, "an old host's event", ({ nodeid }) => nodeid === 8);
  });

  it("takes its snapshots to an old host, and runs on while the rest is upgraded", async () => {
    await on(2, "quorate vm move vm1 4");
    await expect.poll(() => snapshots(4), POLL).toBe("old\nnew");
    await changeVersion(product, [8, 4], "checkout");
    expect(await on(4, "virsh desc vm1 --config --title")).toBe("Mixed");
    await expectEditStored(4, "Upgraded");
    expect([await bootName(), await snapshots(4)]).toEqual([firstBoot, "old\nnew"]);
  });

  it("returns to the memory of the old snapshot after a restart", async () => {
    await on(4, "virsh 'destroy vm1; start vm1'");
    await expect.poll(bootName, POLL).not.toBe(firstBoot);
    await on(4, "virsh snapshot-revert vm1 old");
    expect(await bootName()).toBe(firstBoot);
    await expectEditStored(4, "Reverted");
    await product.converged();
  });

  it("loses the error defaults on a host that goes back, whose tools then start and revert it", async () => {
    expect(await on(4, "virsh snapshot-create-as vm1 last; virsh snapshot-dumpxml vm1 last")).toContain(
      "werror",
    );
    await expect
      .poll(() => on(4, "cat /var/lib/quorate/log/failover-actuator.log"), POLL)
      .toContain("snapshots (3)");
    await changeVersion(product, [4], "1.1.0");
    await expect.poll(() => persistentXml(4), POLL).not.toContain("werror");
    await expect.poll(() => on(4, "virsh snapshot-dumpxml vm1 last"), POLL).not.toContain("werror");
    await on(4, "virsh 'destroy vm1; start vm1'");
    await expect.poll(bootName, POLL).not.toBe(firstBoot);
    await on(4, "virsh snapshot-revert vm1 last");
    expect(await bootName()).toBe(firstBoot);
    await expectEditStored(4, "Back");
    expect(await on(8, "quorate vm dumpxml vm1")).not.toContain("werror");
    await product.converged();
  });
});
