import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { defineGuests, guestsServe } from "../../src/guest/managed-vms.ts";
import { DEFINITION_DIRECTORY, domainXml, guestOf, STORAGE_ADDRESS } from "../../src/guest/guests.ts";
import { ISCSI_GROUP_ADDRESS, startIscsi, withIscsiDisk } from "../../src/guest/iscsi.ts";
import { VmWatchers } from "../../src/guest/watchers.ts";
import { DEFAULT_TOPOLOGY, type GuestAnswer } from "../../src/index.ts";
import { isOutsideNode, waitUntil } from "../../src/processes.ts";
import { ProductLab } from "../product-lab.ts";
import { LOW_PROBE_RATE } from "../support/probe-rate.ts";

const LIMIT_MS = 60_000;
const TOKEN_MS = DEFAULT_TOPOLOGY.tokenMs;
const GUEST = guestOf(1);
const CONSOLE =
  "<serial type='tcp'><source mode='bind' host='0.0.0.0' service='7000'/><protocol type='telnet'/></serial>";

let product: ProductLab;
let watchers: VmWatchers;

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")(
  "a VM whose iSCSI target redirects it to a portal that nothing names",
  () => {
    beforeAll(async () => {
      product = await ProductLab.up("iscsi", { ...DEFAULT_TOPOLOGY, guests: 1 });
      await startIscsi(product.lab.record());
      watchers = await VmWatchers.start(product.lab, LOW_PROBE_RATE);
    });

    afterAll(async () => {
      await watchers?.stop();
      await product?.down();
    });

    it("starts, and migrates live", async () => {
      const { master } = await product.converged();
      const xml = withIscsiDisk(domainXml(GUEST), GUEST, ISCSI_GROUP_ADDRESS).replace(
        "<controller",
        `${CONSOLE}$&`,
      );
      await product.shell(master, `cat > ${DEFINITION_DIRECTORY}/vm1.xml <<'XML'\n${xml}XML`);
      await defineGuests(product.lab, master, product.ids, LIMIT_MS);
      const [from, before] = [await owner(), await answer()];
      const to = product.ids.find((id) => id !== from) ?? from;
      await typed(to, `quorate vm move vm1 ${to}`);
      expect([await owner(), (await answer()).run]).toEqual([to, before.run]);
      // A TCP serial port greets each client with its telnet options.
      expect(await product.shell(to, "bash -c 'head -c 3 </dev/tcp/127.0.0.1/7000' | wc -c")).toBe("3\n");
    });

    it("never writes from a frozen host, even after its ruleset is flushed and it thaws", async () => {
      const [host, before] = [await owner(), await answer()];
      await product.lab.freeze(host, isOutsideNode);
      // The last lease was granted before the last process froze. QEMU keeps running and tries to write.
      const traffic = watchers.storage.observe(Date.now() + TOKEN_MS);
      const after = await watchers.guests.waitFor(({ run }) => run !== before.run, LIMIT_MS);
      expect(after?.number, product.logTails()).toBeGreaterThan(before.number);
      await product.shell(host, "nft flush ruleset");
      const user = "$(awk '/^Uid/ { print $2 }' /proc/$(cat /run/libvirt/qemu/vm1.pid)/status)";
      const connect = `setpriv --reuid ${user} timeout 1 bash --norc -c '</dev/tcp/${STORAGE_ADDRESS}/3260'`;
      expect(await product.shell(host, `${connect} || echo $?`), "the attempt times out").toBe("124\n");
      await product.lab.thaw(host);
      const isGone = async () => (await product.shell(host, "virsh list --all --name")).trim() === "";
      expect(await waitUntil(isGone, LIMIT_MS, 100), product.logTails()).toBe(true);
      const senders = new Set(traffic.report().map((each) => each.host));
      traffic.close();
      expect([...senders]).toEqual([await owner()]);
      expect(watchers.guests.verify()).toMatchObject([{ lost: [], torn: [], interleaved: false }]);
    });

    it("keeps its memory when its host is cut off until its gates have closed", async () => {
      const [host, before] = [await owner(), await answer()];
      await typed(host, "quorate vm policy vm1 --relocate-after 60s");
      const gates = () => product.shell(host, "nft list set inet quorate_machines user");
      await expect.poll(gates, { timeout: LIMIT_MS }).toMatch(/timeout 2\ds/);
      await product.lab.partition([host]);
      const hasNoLease = async () => !(await gates()).includes("expires");
      expect(await waitUntil(hasNoLease, LIMIT_MS, 100)).toBe(true);
      await product.lab.heal();
      expect([await owner(), (await answer()).run]).toEqual([host, before.run]);
      expect(watchers.guests.verify()).toMatchObject([{ lost: [], torn: [], interleaved: false }]);
    });

    it("has that portal reported on another host, with a command that names it", async () => {
      const [host, before] = [await owner(), await answer()];
      const other = product.ids.find((id) => id !== host) ?? host;
      const hint = async () => /\(quorate config show.*$/m.exec(await typed(other, "quorate vm list"))?.[0];
      expect(await waitUntil(async () => (await hint()) !== undefined, LIMIT_MS, 500)).toBe(true);
      const isDegraded = async () =>
        (await typed(other, "quorate status --json || true")).includes("PORTAL_UNNAMED");
      expect(await waitUntil(isDegraded, LIMIT_MS, 500)).toBe(true);
      const command = (await hint()) ?? "";
      expect(command).toContain(STORAGE_ADDRESS);
      await typed(other, command);
      expect(await waitUntil(async () => (await hint()) === undefined, LIMIT_MS, 500)).toBe(true);
      await product.converged(["VM_GATE_MISSING"]);
      expect((await answer()).run).toBe(before.run);
      watchers.check();
    });
  },
);

/** Runs a command line as an administrator types it on that host. */
function typed(host: number, line: string): Promise<string> {
  const program = product.lab.record().quorate.join(" ");
  return product.shell(host, `HOME=/tmp; quorate() { command ${program} "$@"; }; ${line}`);
}

/** The cluster is degraded by the unnamed portal, so this waits only for all hosts to be joined. */
async function owner(): Promise<number> {
  const [first = 0] = product.ids;
  const areJoined = async () =>
    (await product.status(first))?.summary.includes("3 of 3 nodes joined") === true;
  expect(await waitUntil(areJoined, LIMIT_MS, 200), product.logTails()).toBe(true);
  const [vm] = (await guestsServe(product.lab, watchers.guests, first, LIMIT_MS)) ?? [];
  const node = vm?.node ?? null;
  if (node === null) throw new Error(`vm1 does not serve\n${product.logTails()}`);
  return node;
}

async function answer(): Promise<GuestAnswer> {
  const found = await watchers.guests.waitFor(() => true, LIMIT_MS);
  if (found === null) throw new Error(`vm1 does not answer\n${product.logTails()}`);
  return found;
}
