/** A flush of nftables, with guests that write only when asked, so that no refused write pauses them. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { DEFINITION_DIRECTORY, domainXml, guestOf, STORAGE_ADDRESS } from "../../src/guest/guests.ts";
import { startIscsi, withIscsiDisk } from "../../src/guest/iscsi.ts";
import { defineGuests, guestsServe } from "../../src/guest/managed-vms.ts";
import { VmWatchers } from "../../src/guest/watchers.ts";
import { DEFAULT_TOPOLOGY, type GuestAnswer } from "../../src/index.ts";
import { isOutsideNode } from "../../src/processes.ts";
import { ProductLab } from "../product-lab.ts";
import { LOW_PROBE_RATE } from "../support/probe-rate.ts";

const POLL = { timeout: 90_000, interval: 250 };
const WRITE_EVERY_MS = 3_600_000;
const GUESTS = [guestOf(1), guestOf(2)] as const;
const FLUSH = "nft flush ruleset";

let product: ProductLab;
let watchers: VmWatchers;

describe.runIf(process.arch === "x64")("quiet guests on NBD and iSCSI", { timeout: 300_000 }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("fence", { ...DEFAULT_TOPOLOGY, tokenMs: 3000, guests: 2 });
    await startIscsi(product.lab.record());
    watchers = await VmWatchers.start(product.lab, LOW_PROBE_RATE);
    const { master } = await product.converged();
    const [onNbd, onIscsi] = GUESTS;
    const definitions = {
      vm1: domainXml(onNbd),
      vm2: withIscsiDisk(domainXml(onIscsi), onIscsi, STORAGE_ADDRESS),
    };
    for (const [name, xml] of Object.entries(definitions)) {
      const quiet = xml.replace(/write_ms=\d+/, `write_ms=${WRITE_EVERY_MS}`);
      await product.shell(master, `cat > ${DEFINITION_DIRECTORY}/${name}.xml <<'XML'\n${quiet}XML`);
    }
    await defineGuests(product.lab, master, [master], POLL.timeout);
  }, 180_000);

  afterAll(async () => {
    await watchers?.stop();
    await product?.down();
  });

  it("do not notice a flush beside a healthy node", async () => {
    const [host, before] = [await gatherVms(), await answers()];
    const changes = () => product.shell(host, "cat /sys/class/net/qv*/carrier_changes");
    const changesBefore = await changes();
    await product.shell(host, FLUSH);
    await expectWritesAfter(before);
    expect(await changes()).toBe(changesBefore);
    expect(await problemsOf(host)).not.toContain("VM_GATE_MISSING");
  });

  it.each([
    { state: "frozen", flush: "after their failover" },
    { state: "dead", flush: "after their failover" },
    { state: "dead", flush: "before their gates end" },
  ])("stay cut off beside a $state node if the flush comes $flush", async ({ state, flush }) => {
    const [host, before] = [await gatherVms(), await answers()];
    await product.lab.freeze(host, isOutsideNode);
    // The supervisor stays frozen, or the node would be restarted.
    if (state === "dead")
      await product.lab.killAll(host, (each) => isOutsideNode(each) || each.command.includes(" node run"));
    if (flush === "before their gates end") await product.shell(host, FLUSH);
    const others = product.ids.filter((id) => id !== host);
    const running = (id: number) => product.shell(id, "virsh list --name --state-running");
    await expect.poll(async () => (await Promise.all(others.map(running))).join(""), POLL).toContain("vm");
    const traffic = watchers.storage.observe();
    const frames = () => product.shell(host, "cat /sys/class/net/qv*/statistics/rx_packets");
    await product.shell(host, FLUSH);
    const framesBefore = await frames();
    await useDisks(host, "aio_write");
    // The old guests would answer this broadcast.
    for (const { address } of GUESTS)
      await product.shell(host, `ip neighbour flush to ${address}; ping -c 1 -W 1 ${address} || true`);
    const isNew = ({ run }: GuestAnswer) => before.every((each) => each.run !== run);
    for (const { name } of GUESTS) await answerOf(name, isNew);
    const writers = traffic.report().filter((each) => each.host === host);
    expect.soft(writers).toEqual([]);
    expect.soft(await frames()).toBe(framesBefore);

    await product.lab.thaw(host);
    await expect.poll(() => product.shell(host, "virsh list --name"), POLL).not.toContain("vm");
    await expect
      .poll(() => product.shell(host, "ip rule; ip link"), POLL)
      .not.toMatch(/uidrange|quorate-drop/);
    await product.shell(host, "nft list table inet quorate_machines");
    expect(traffic.report().filter((each) => each.host === host)).toEqual([]);
    traffic.close();
    await expect.poll(() => problemsOf(host), { timeout: 10_000 }).toContain("VM_GATE_MISSING");
    expect(await problemsOf(host)).not.toContain("VM_NOT_FENCED");
  });

  it("get their gates back on a node that has lost its quorum, and go on when it returns", async () => {
    const [host, before] = [await gatherVms(), await answers()];
    await waitForLostHosts(host);
    for (const id of product.ids.filter((each) => each !== host)) await product.lab.partition([id]);
    await expect
      .poll(() => product.shell(host, "virsh list --name --state-paused"), POLL)
      .toMatch(/vm[^]*vm/);
    // The pause on iSCSI never completes if a request was in flight, and that VM then stays isolated.
    await expect.poll(() => product.shell(host, "ip rule"), POLL).not.toMatch(/uidrange[^]*uidrange/);
    await product.shell(host, FLUSH);
    await expect.poll(() => product.shell(host, "nft list tables"), POLL).toContain("inet quorate_machines");
    await product.lab.heal();
    await expectWritesAfter(await expectWritesAfter(before));
  });

  it("go on with their memory when all nodes return", async () => {
    const [host, before] = [await gatherVms(), await answers()];
    await waitForLostHosts(host);
    for (const id of product.ids) await product.lab.freeze(id, isOutsideNode);
    await expect.poll(() => product.shell(host, "ip rule | grep -c uidrange || true"), POLL).toBe("2\n");
    // The closed gates reset the connections, and libiscsi tries to reconnect.
    await useDisks(host, "aio_read");
    await expect.poll(() => product.shell(host, "ss -Htn state syn-sent"), POLL).toContain(":3260");
    await product.shell(host, FLUSH);
    for (const id of product.ids) await product.lab.thaw(id);
    await expectWritesAfter(await expectWritesAfter(before));
    expect(await product.shell(host, "ip rule; ip link")).not.toMatch(/uidrange|quorate-drop/);
  });
});

/** A lab's VMs are otherwise restarted as soon as the other hosts have a quorum. */
async function waitForLostHosts(host: number): Promise<void> {
  for (const { name } of GUESTS)
    expect(await product.quorate(host, "vm", "policy", name, "--relocate-after", "30s")).toMatchObject({
      code: 0,
    });
}

/** Makes each QEMU send a request to its storage, as for its guest. */
async function useDisks(host: number, request: "aio_read" | "aio_write"): Promise<void> {
  const command = `qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend "${request} 0 512"`;
  for (const { name } of GUESTS)
    expect((await product.shell(host, `virsh qemu-monitor-command ${name} --hmp '${command}'`)).trim()).toBe(
      "",
    );
}

/** Moves both VMs to one host, and returns it. */
async function gatherVms(): Promise<number> {
  const [first = 0] = product.ids;
  await expect
    .poll(async () => (await product.status(first))?.summary, POLL)
    .toContain("3 of 3 nodes joined");
  const [one, other] = (await guestsServe(product.lab, watchers.guests, first, POLL.timeout)) ?? [];
  const host = one?.node ?? null;
  if (host === null) throw new Error(`the guests do not serve\n${product.logTails()}`);
  if (other?.node !== host)
    expect(await product.quorate(host, "vm", "move", "vm2", String(host))).toMatchObject({ code: 0 });
  return host;
}

async function answerOf(name: string, isWanted: (answer: GuestAnswer) => boolean): Promise<GuestAnswer> {
  const found = await watchers.guests.waitFor((each) => each.guest === name && isWanted(each), POLL.timeout);
  if (found === null) throw new Error(`${name} does not answer as expected\n${product.logTails()}`);
  return found;
}

function answers(): Promise<GuestAnswer[]> {
  return Promise.all(GUESTS.map(({ name }) => answerOf(name, () => true)));
}

/** Resolves when each of these runs has written again. */
function expectWritesAfter(before: readonly GuestAnswer[]): Promise<GuestAnswer[]> {
  return Promise.all(
    before.map(({ guest, run, number }) =>
      answerOf(guest, (each) => each.run === run && each.number > number),
    ),
  );
}

async function problemsOf(host: number): Promise<string> {
  return (await product.quorate(host, "status", "--json")).stdout;
}
