/** From a block job that a host reports, through its failure, to the start from the image that was chosen. */
import { mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { configFor, type VmHost, VmSite } from "./support/vm-site.ts";

const COPY = "nbd:copy 10.99.0.7:10809";
const OVERLAY = "/var/lib/libvirt/snap/o.qcow2";
const NBD_SOURCE = /<source protocol[^]*?<.source>/;

let site: VmSite;
let two: VmHost;
let four: VmHost;

const xmlOn = (host: VmHost) => host.libvirt.guests.get("vm1")?.xml ?? "";
const heard = () => four.components.vmLoop.cluster.reports[2]?.records[0];
const details = () => [...two.logged.slice(-10), ...four.logged.slice(-10)].join("\n");
const choose = (...images: string[]) =>
  four.bus.request("failover-actuator", "machine-choose-images", 4, { vm: "vm1", images }, 20_000);
const untilWaiting = () =>
  until("it waits", () => four.logged.join().includes("VM_DISK_IN_DOUBT"), { details });

const release = () =>
  two.bus.request("failover-actuator", "machine-release", 2, { vm: "vm1", action: "check" }, 20_000);
const rename = () =>
  two.bus.request("failover-actuator", "machine-rename", 2, { vm: "vm1", to: "vm2" }, 20_000);

function change(edit: (xml: string) => string): void {
  const guest = two.libvirt.guests.get("vm1");
  if (guest !== undefined) guest.xml = edit(guest.xml);
  two.libvirt.changed();
}

async function beginCopy(): Promise<void> {
  const source = "<source protocol='nbd' name='copy'><host name='10.99.0.7' port='10809'/></source>";
  change((xml) => xml.replace("</disk>", `<mirror type='network' job='copy'>${source}</mirror>$&`));
  await until("the master knows", () => heard()?.diskDoubts !== undefined, { details });
}

async function loseHost(): Promise<void> {
  two.publishQuorum(null);
  await two.controller.close();
  four.publishQuorum({ members: [4], fenced: [2], number: 2 });
}

beforeEach(async () => {
  site = new VmSite();
  await site.start();
  const config = configFor([2, 4]);
  [two, four] = [await site.host(2, config), await site.host(4, config)];
  for (const host of [two, four]) host.publishQuorum({ members: [2, 4], leader: 4 });
  await two.define("vm1", 1);
  await until("it runs", () => two.isOpen(1) && two.state("vm1") === "running", { details });
});
afterEach(() => site.remove());

it.each(["other", "stored"] as const)(
  "fails over to the %s image of a copy once it is chosen",
  async (side) => {
    await beginCopy();
    await expect(choose(COPY)).rejects.toThrow(mentioning("node 2"));
    const image = heard()?.diskDoubts?.disks[0]?.[side] ?? "";
    await loseHost();
    await untilWaiting();
    await expect(choose("/elsewhere")).rejects.toThrow(mentioning(COPY));
    expect(four.state("vm1")).toBe("none");
    await choose(image);
    await until("it runs", () => four.isOpen(1), { details });
    expect(xmlOn(four).includes("10.99.0.7")).toBe(side === "other");
  },
);

it("fails over by itself once the job has ended", async () => {
  const plain = xmlOn(two);
  await beginCopy();
  change(() => plain);
  await until("the master knows", () => heard()?.diskDoubts === undefined);
  await loseHost();
  await until("it runs", () => four.isOpen(1), { details });
});

it("restarts without the overlay whose merge had switched over", async () => {
  change((xml) =>
    xml.replace(/<disk type="network"/, '<disk type="file"').replace(NBD_SOURCE, (base) => {
      const mirror = `<mirror type='network' job='active-commit'>${base}</mirror>`;
      return `<source file='${OVERLAY}'/><backingStore type='network'>${base}</backingStore>${mirror}`;
    }),
  );
  await until("the master knows", () => heard()?.diskDoubts !== undefined, { details });
  const base = heard()?.diskDoubts?.disks[0]?.other ?? "";
  two.libvirt.end("vm1");
  await untilWaiting();
  await choose(base);
  await until("it runs", () => two.isOpen(1) || four.isOpen(1), { details });
  expect(xmlOn(two) + xmlOn(four)).not.toContain(OVERLAY);
});

async function stopInDoubt(): Promise<void> {
  await beginCopy();
  two.libvirt.end("vm1");
  await untilWaiting();
  await two.bus.request(
    "failover-actuator",
    "machine-wish",
    2,
    { vm: "vm1", wanted: "stopped", prio: null, move: null },
    20_000,
  );
  await until("it is stopped", () => heard()?.wanted === "stopped", { details });
}

it.each([
  ["release", release],
  ["rename", rename],
])("refuses to %s a stopped VM whose image is in doubt", async (_, command) => {
  await stopInDoubt();
  await expect(command()).rejects.toMatchObject({ code: "UNSAFE", hint: expect.stringContaining(COPY) });
});

it("examines the images of a VM that has crashed before it is released", async () => {
  await stopInDoubt();
  const disks = heard()?.diskDoubts?.disks ?? [];
  await choose(COPY);
  await until("it is chosen", () => heard()?.chosenImages !== undefined, { details });
  vi.spyOn(two.components.presence, "doubtsBeforeStart").mockResolvedValueOnce(disks);
  await expect(release()).rejects.toMatchObject({ code: "UNSAFE", hint: mentioning("quorate vm start vm1") });
  await expect(release()).resolves.toMatchObject({ isRunning: false });
});

it("keeps the cluster from going back to 1.1.0 until the image is chosen", async () => {
  const inUse = async () => (await four.ask()).featuresInUse;
  await beginCopy();
  await loseHost();
  await untilWaiting();
  expect(await inUse()).toMatchObject([{ feature: "safe-defaults", remedy: expect.stringContaining(COPY) }]);
  await choose(COPY);
  await until("it runs", () => four.isOpen(1), { details });
  await expect.poll(inUse, { timeout: 10_000 }).toEqual([]);
});

it("has the images examined at the next start under a new name too", async () => {
  await stopInDoubt();
  await choose(COPY);
  await until("it is chosen", () => heard()?.chosenImages !== undefined, { details });
  await rename();
  const renamed = () => four.components.vmLoop.inventory.recordOf("vm2");
  await until("it is renamed", () => renamed() !== null, { details });
  expect(renamed()).toMatchObject({ mayBeStale: true, chosenImages: [COPY] });
});
