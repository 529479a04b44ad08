import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type ManagedVm, defineGuests, guestsServe } from "../../src/guest/managed-vms.ts";
import { DEFINITION_DIRECTORY, guestOf, STORAGE_ADDRESS } from "../../src/guest/guests.ts";
import { VmWatchers } from "../../src/guest/watchers.ts";
import { DEFAULT_TOPOLOGY, type GuestAnswer } from "../../src/index.ts";
import { isHypervisor, waitUntil } from "../../src/processes.ts";
import { CephStorage } from "../ceph-storage.ts";
import { ProductLab } from "../product-lab.ts";

/** The timeout includes the new host's wait for Ceph to time out the old host's client. */
const LIMIT_MS = 90_000;
const TOKEN_MS = DEFAULT_TOPOLOGY.tokenMs;

const NETWORK = `machines {\n\tstorage_network {\n\t\tnetwork: ${STORAGE_ADDRESS}/32\n\t}\n}\n`;

let product: ProductLab;
let watchers: VmWatchers;
let ceph: CephStorage;

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("a VM whose disk is in Ceph", () => {
  beforeAll(async () => {
    product = await ProductLab.up("ceph", { ...DEFAULT_TOPOLOGY, guests: 1 }, (plan) => {
      for (const host of plan.hosts) host.program.configuration += NETWORK;
      return plan;
    });
    ceph = await CephStorage.start(product.lab);
    watchers = await VmWatchers.start(product.lab);
  });

  afterAll(async () => {
    await watchers?.stop();
    await product?.down();
  });

  it("runs, and can fail over by lease alone", async () => {
    const { master } = await product.converged();
    const disk = "s#protocol='nbd' name='#protocol='rbd' name='vms/#; s#port='10809'#port='6789'#";
    await product.shell(master, `sed -i "${disk}" ${DEFINITION_DIRECTORY}/vm1.xml`);
    await defineGuests(product.lab, master, product.ids, LIMIT_MS);
    expect((await vmNow()).node).toBe(product.ids[0]);
    const { stdout } = await product.quorate(master, "vm", "list");
    expect(stdout).toMatch(/^vm1 .* yes$/m);
  });

  it("migrates live, together with the Ceph lock on its image", async () => {
    const [from, before] = [(await vmNow()).node, await answer()];
    const to = product.ids.find((id) => id !== from) ?? from;
    const { stdout } = await product.quorate(to, "vm", "move", "vm1", String(to));
    expect(stdout).toContain(`vm1 runs on node ${to}`);
    expect((await answer()).run).toBe(before.run);
    // The target would have had to shut out a source that kept its lock.
    expect(await ceph.run("ceph", "osd", "blocklist", "ls")).not.toContain(":0/");
  });

  it("never writes from a frozen host, even after it thaws", async () => {
    const [host, before] = [(await vmNow()).node, await answer()];
    await product.lab.freeze(host, isHypervisor);
    // The last lease was granted before the last process froze. QEMU keeps running and tries to write.
    const old = watchers.storage.observe(Date.now() + TOKEN_MS);
    await begunAfter(before);
    expect(bytesFrom(host, old)).toBe(0);
    await product.lab.thaw(host);
    const listed = async () => (await product.shell(host, "virsh list --all --name")).trim();
    expect(await waitUntil(async () => (await listed()) === "", LIMIT_MS, 100)).toBe(true);
    expect(bytesFrom(host, old)).toBe(0);
    old.close();
    await expectNoViolations();
  });

  it("fails over when its host dies, with every acknowledged write", async () => {
    const [host, before] = [(await vmNow()).node, await answer()];
    await product.lab.kill(host);
    await begunAfter(before);
    await expectNoViolations();
    await product.lab.start(host);
    await product.converged();
  });
});

/** Waits until a new run answers and continues the count from the disk. */
async function begunAfter({ run, number }: GuestAnswer): Promise<void> {
  const found = await watchers.guests.waitFor((each) => each.run !== run, LIMIT_MS);
  if (found === null) throw new Error(`vm1 does not answer elsewhere\n${product.logTails()}`);
  expect(found.number).toBeGreaterThan(number);
}

async function vmNow(): Promise<ManagedVm & { node: number }> {
  const { master } = await product.converged();
  const [vm] = (await guestsServe(product.lab, watchers.guests, master, LIMIT_MS)) ?? [];
  const node = vm?.node ?? null;
  if (vm === undefined || node === null) throw new Error(`vm1 does not serve\n${product.logTails()}`);
  return { ...vm, node };
}

async function answer(): Promise<GuestAnswer> {
  const found = await watchers.guests.waitFor(() => true, LIMIT_MS);
  if (found === null) throw new Error("vm1 does not answer");
  return found;
}

function bytesFrom(host: number, window: ReturnType<VmWatchers["storage"]["observe"]>): number {
  return window.report().reduce((sum, traffic) => sum + (traffic.host === host ? traffic.bytes : 0), 0);
}

/** Asserts that no acknowledged write was lost and that no two runs interleaved their writes. */
async function expectNoViolations(): Promise<void> {
  const last = await answer();
  await ceph.copyOut(guestOf(1));
  const [verdict] = watchers.guests.verify();
  expect(verdict).toMatchObject({ torn: [], interleaved: false });
  expect(verdict?.newest).toBeGreaterThanOrEqual(last.number);
  // Later numbers may be missing, because the guest kept writing during the export.
  expect(verdict?.lost.filter(({ number }) => number <= last.number)).toEqual([]);
  watchers.check();
}
