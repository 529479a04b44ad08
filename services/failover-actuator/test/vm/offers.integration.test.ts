import { type HostOffer, HostOfferSchema } from "@quorate/contracts";
import type { HostResources, Verdict } from "@quorate/host/resources";
import { mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { planForNetwork } from "../../src/vm/commands/plan-failures.ts";
import { hugepagePools } from "../../src/vm/offers/hugepage-pools.ts";
import { indexOffer, summariseOffers } from "../../src/vm/offers/offer-summary.ts";
import { OwnOffer } from "../../src/vm/offers/own-offer.ts";
import {
  configFor,
  definitionOf,
  localDefinitionOf,
  VMS_CONFIG,
  type VmHost,
  VmSite,
} from "./support/vm-site.ts";

describe("three hosts", () => {
  let site: VmSite;
  let hosts: [VmHost, VmHost, VmHost];
  beforeEach(async () => {
    site = new VmSite();
    await site.start();
    const config = configFor([2, 4, 8]);
    hosts = [await site.host(2, config), await site.host(4, config), await site.host(8, config)];
    for (const host of hosts) host.publishQuorum({ leader: 4, members: [2, 4, 8] });
    await until("all have reported", () =>
      hosts.every(
        ({ components }) =>
          components.inventory.reports.filter(({ memoryMib }) => memoryMib > 0).length === 3,
      ),
    );
  });
  afterEach(() => site.remove());

  it("keep reporting what they lack for another host's VM, and every host's core knows it", async () => {
    const [two, four, eight] = hosts;
    two.libvirt.resources.missing.add("vmbr0");
    eight.libvirt.resources.unknown.add("vmbr0");
    await four.define("vm1", 1);
    await until("node 8 knows it", () => eight.components.vmLoop.master.lacks?.["vm1"] !== undefined);
    expect(eight.components.vmLoop.master.lacks).toEqual({
      vm1: [{ what: mentioning("bridge", "vmbr0"), nodes: [2] }],
    });
    await expect
      .poll(async () => (await four.ask()).offers, { timeout: 10_000 })
      .toMatchObject({
        hosts: [2, 4, 8],
        lacking: [{ kind: "bridge", nodes: [2], vms: ["vm1"] }],
        unchecked: [{ nodes: [8], vms: ["vm1"] }],
      });
    two.libvirt.resources.missing.clear();
    two.components.offers.own.linksChanged();
    await until("the master knows it", () => four.components.vmLoop.master.lacks?.["vm1"] === undefined);
  });

  it("need the bridge of an attached NIC for a live migration only, and plan for its loss", async () => {
    const [, four] = hosts;
    await four.define("vm1", 1);
    await until("it runs", () => four.state("vm1") === "running");
    for (const host of hosts) if (host !== four) host.libvirt.resources.missing.add("br9");
    const change = (from: string | RegExp, to: string) => {
      for (const guest of four.libvirt.guests.values()) guest.xml = guest.xml.replace(from, to);
      four.libvirt.changed();
    };
    const nic = `<interface type='bridge'><mac address='52:54:00:a1:3d:f9'/><source bridge='br9'/><target dev='vnet0'/></interface>`;
    const { master } = four.components.vmLoop;
    change("</devices>", `${nic}$&`);
    await expect
      .poll(() => master.lacks?.["vm1"], { timeout: 10_000 })
      .toEqual([{ what: mentioning("br9"), nodes: [2, 8], only: "live" }]);
    expect(JSON.stringify(master.planDrain(4, undefined))).toContain("br9");
    expect(master.planWithout([4]).placed).toMatchObject([{ vm: "vm1" }]);
    expect(JSON.stringify(await planForNetwork(four.components, { node: 4, device: "br9" }))).toContain(
      "vm1",
    );
    change("br9", "vmbr0");
    await until("it is withdrawn", () => master.lacks?.["vm1"] === undefined);
    expect(four.logged.join()).not.toContain("other disks");
  });

  it("report for which VMs they would refuse a start, until they no longer would", async () => {
    const [two, four, eight] = hosts;
    await four.define("vm1", 1);
    await four.define("vm2", 2);
    const lacks = () => four.components.vmLoop.master.lacks ?? {};
    two.components.offers.own.setRefusals("all", [{ kind: "a", what: "room", remedy: "" }]);
    eight.components.offers.own.setRefusals("one", [{ kind: "b", what: "a name", remedy: "", vms: ["vm2"] }]);
    await until("the master knows both", () => lacks()["vm2"]?.length === 2);
    expect(lacks()).toEqual({
      vm1: [{ what: "room", nodes: [2] }],
      vm2: [
        { what: "room", nodes: [2] },
        { what: "a name", nodes: [8] },
      ],
    });
    two.components.offers.own.setRefusals("all", []);
    await until("the first is withdrawn", () => lacks()["vm1"] === undefined);
    expect((await four.ask()).offers?.lacking).toMatchObject([{ kind: "b", nodes: [8], vms: ["vm2"] }]);
  });

  it("refuse a definition that libvirt rejects, and report a stored one for starts only", async () => {
    const [two, four] = hosts;
    two.libvirt.resources.invalid.add("<title>");
    const titled = (vm: string, index: number) =>
      definitionOf(vm, index).replace("</name>", "$&<title>a</title>");
    await expect(two.define("vm2", 2, titled("vm2", 2))).rejects.toMatchObject({ code: "DEFINITION_BROKEN" });
    expect(two.components.inventory.find("vm2")).toBeUndefined();
    await four.define("vm1", 1);
    await until("it has started", () => four.components.inventory.recordOf("vm1")?.started != null);
    await four.define("vm1", 1, titled("vm1", 1));
    const lacks = () => four.components.vmLoop.master.lacks?.["vm1"];
    await until("the master knows it", () => lacks() !== undefined);
    expect(lacks()).toEqual([{ what: mentioning("vm1", "libvirt"), nodes: [2], only: "start" }]);
    await four.define("vm1", 1);
    await until("it is withdrawn", () => lacks() === undefined);
  });

  it("report a host on which a start has failed, and an empty domain too", async () => {
    const [two, four] = hosts;
    two.libvirt.resources.refusal = "virtlogd is down.";
    for (const { source } of two.components.definitions.read(definitionOf("vm1", 1), "vm1").disks)
      two.libvirt.unreachable.add(source);
    await two.define("vm1", 1);
    await expect
      .poll(async () => (await four.ask()).offers?.lacking, { timeout: 20_000 })
      .toMatchObject([{ nodes: [2], vms: ["vm1"], remedy: mentioning("virtlogd") }]);
  });

  it("all report the failover obstacles of a third host's VM, under the current configuration", async () => {
    const [two, , eight] = hosts;
    const named = async () => (await eight.ask()).obstacles;
    const { obstacles } = await two.define("vm1", 1, localDefinitionOf("vm1", 1));
    expect(obstacles).toHaveLength(1);
    await expect.poll(named, { timeout: 20_000 }).toEqual([{ vm: "vm1", obstacles, replicable: true }]);
    const digest = eight.components.inventory.recordOf("vm1")?.definition ?? "";
    expect(eight.components.definitions.peek(digest)).toBeUndefined();
    await eight.controller.configure(
      configFor([2, 4, 8], { machines: { ...VMS_CONFIG, sharedMounts: ["/var/lib/vm"] } }),
    );
    await until("it is read again", () => eight.components.offers.notesOf(digest) !== undefined);
    expect(eight.components.offers.notesOf(digest)?.obstacles).not.toEqual(obstacles);
  });

  it("report at once what they lack for a VM that is not managed yet", async () => {
    const [two, four] = hosts;
    two.libvirt.resources.missing.add("vmbr0");
    const body = { xml: definitionOf("vm1", 1) };
    const { offers } = await four.bus.request("failover-actuator", "machine-needs", 4, body, 5000);
    expect(offers).toMatchObject({ lacking: [{ nodes: [2], vms: ["vm1"] }], unchecked: [] });
  });
});

describe("the bridge of a libvirt network", () => {
  it("is offered while it exists, and remembered when it is deleted", async () => {
    let verdict: Verdict = { has: true, bridge: "br7" };
    const none = async () => null;
    const resources: HostResources = {
      ...{
        network: none,
        pool: none,
        volumePath: none,
        poolDirectories: async () => [],
        changeStamp: async () => "",
      },
      ...{
        fullDirectory: none,
        rejection: none,
        pacemakerVms: async () => [],
        testStart: none,
        guestFlags: none,
        spaceOf: async () => new Map(),
        memoryUse: none,
      },
      check: async () => new Map([["key", verdict]]),
    };
    const own = new OwnOffer(resources);
    own.add(new Map([["key", { kind: "network", name: "lan", resolvedAs: "bridge", portgroup: "" }]]));
    const known = async () => {
      own.linksChanged();
      await own.refresh();
      return [own.bridgeOf("lan"), indexOffer(HostOfferSchema.parse(own.offer)).bridges.get("lan")];
    };
    expect(await known()).toEqual(["br7", "br7"]);
    const { digest } = own.offer;
    verdict = { has: true, bridge: "br8" };
    expect(await known()).toEqual(["br8", "br8"]);
    expect(own.offer.digest).not.toBe(digest);
    verdict = { has: false, what: "the bridge br8", remedy: "" };
    expect(await known()).toEqual(["br8", undefined]);
  });
});

describe("the summary of offers", () => {
  const offer = (has: string[], lacks: Record<string, string> = {}): HostOffer => ({
    digest: "",
    has,
    lacks: Object.entries(lacks).map(([key, kind]) => ({ key, kind, what: key, remedy: "" })),
  });
  const needs = { keys: ["a"], home: null, runsOn: null };

  it("names a bridge that 2000 VMs need on 49 hosts once", () => {
    const nodes = Array.from({ length: 50 }, (_, index) => index + 1);
    const offers = new Map(
      nodes.map((node) => [node, indexOffer(node === 1 ? offer(["a"]) : offer([], { a: "bridge" }))]),
    );
    const vms = Array.from({ length: 2000 }, (_, index) => ({ ...needs, vm: `vm${index}` }));
    const { lacking, unchecked } = summariseOffers(vms, offers);
    expect([lacking.length, lacking[0]?.nodes.length, lacking[0]?.vms.length, unchecked]).toEqual([
      1,
      49,
      2000,
      [],
    ]);
  });

  it("treats a host without an offer, and a VM without its definition, as unchecked", () => {
    const offers = new Map([
      [1, indexOffer(offer(["a"]))],
      [2, undefined],
    ]);
    const { lacking, unchecked } = summariseOffers(
      [
        { ...needs, vm: "x" },
        { ...needs, vm: "y", keys: null },
      ],
      offers,
    );
    expect([lacking, unchecked]).toEqual([
      [],
      [
        { nodes: [2], vms: ["x"] },
        { nodes: [1, 2], vms: ["y"] },
      ],
    ]);
  });

  it("adds up what each VM takes from the hosts' pools of hugepages", async () => {
    const none = async () => null;
    const offerWith = async (freeKib: number) => {
      const own = new OwnOffer({
        ...{
          network: none,
          pool: none,
          poolDirectories: async () => [],
          volumePath: none,
          fullDirectory: none,
          rejection: none,
          pacemakerVms: async () => [],
          guestFlags: async () => null,
          spaceOf: async () => new Map(),
          memoryUse: none,
          testStart: none,
        },
        changeStamp: async () => "",
        check: async (asked) =>
          new Map(
            [...asked.keys()].map((key) => [
              key,
              { has: true, hugepages: [{ pool: "p", neededKib: 4, freeKib }] },
            ]),
          ),
      });
      own.add(
        new Map(["a", "b"].map((key) => [key, { kind: "hugepages", name: "", sizeKib: 2, totalKib: 4 }])),
      );
      await own.refresh();
      return indexOffer(HostOfferSchema.parse(own.offer));
    };
    const offers = new Map([
      [1, await offerWith(6)],
      [2, await offerWith(8)],
      [3, undefined],
    ]);
    expect(offers.get(1)?.digest).not.toBe(offers.get(2)?.digest);
    const other = { ...needs, vm: "y", keys: ["c"] };
    expect(hugepagePools([{ ...needs, vm: "x", keys: ["a", "b"], runsOn: 1 }, other], offers)).toEqual({
      free: { 1: { p: 6 }, 2: { p: 8 } },
      needs: { x: { kib: { p: 8 }, heldOn: 1 } },
    });
    expect(hugepagePools([other], offers)).toBeUndefined();
  });

  it("leaves out the hugepages that a VM uses itself, and hosts that do not have its disk", () => {
    const offers = new Map([1, 2].map((node) => [node, indexOffer(offer([], { a: "hugepages" }))]));
    const { lacking } = summariseOffers(
      [
        { ...needs, vm: "x", runsOn: 1 },
        { ...needs, vm: "y", home: 1 },
      ],
      offers,
    );
    expect(lacking).toMatchObject([
      { nodes: [2], vms: ["x"] },
      { nodes: [1], vms: ["y"] },
    ]);
  });
});
