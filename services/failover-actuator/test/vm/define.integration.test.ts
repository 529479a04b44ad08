import { DEFINITION_LIMIT_BYTES } from "@quorate/contracts";
import { mentioning, until } from "@quorate/testing";
import { definitionDigest } from "@quorate/host/resources";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import {
  configFor,
  definitionOf,
  localDefinitionOf,
  VMS_CONFIG,
  type VmHost,
  VmSite,
  uuidOf,
} from "./support/vm-site.ts";

let site: VmSite;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
});
afterEach(() => site.remove());

describe("a definition that is too large", () => {
  it("is refused without being parsed, so that leases are still renewed", async () => {
    const host = await site.host(4, configFor([4]));
    const filled = (content: string) =>
      definitionOf("vm1", 1).replace("<devices>", `<metadata>${content}</metadata><devices>`);
    await expect(host.define("vm1", 1, filled("<a/>".repeat(5000)))).rejects.toMatchObject({
      code: "DEFINITION_BROKEN",
      message: mentioning("4000 tags"),
    });
    await expect(host.define("vm1", 1, filled("ä".repeat(DEFINITION_LIMIT_BYTES / 2)))).rejects.toMatchObject(
      {
        code: "DEFINITION_BROKEN",
        message: mentioning("256 KiB"),
      },
    );
    // The request's schema has the same limit, so the bus rejects this one.
    await expect(host.define("vm1", 1, filled("x".repeat(DEFINITION_LIMIT_BYTES)))).rejects.toMatchObject({
      code: "MESSAGE_INVALID",
    });
  });
});

describe("a VM with another VM's UUID", () => {
  it("is refused, however the UUID is written", async () => {
    const host = await site.host(4, configFor([4]));
    await host.define("vm1", 1);
    const bare = definitionOf("vm2", 1).replace(uuidOf(1), uuidOf(1).replaceAll("-", ""));
    await expect(host.define("vm2", 1, bare)).rejects.toMatchObject({
      code: "MACHINE_EXISTS",
      message: mentioning("vm1", "node 4", uuidOf(1)),
    });
  });
});

describe("a definition without a UUID", () => {
  it("gets one, which the VM keeps", async () => {
    const host = await site.host(4, configFor([4]));
    const bare = definitionOf("vm1", 1).replace(/<uuid>.*<\/uuid>/, "");
    const uuid = () => {
      const { definition = "" } = host.components.vmLoop.host.vms["vm1"]?.record ?? {};
      return host.components.definitions.peek(definition)?.parsed.uuid;
    };
    await host.define("vm1", 1, bare);
    const first = uuid();
    expect(first).toMatch(/^[\da-f-]{36}$/);
    await host.define("vm1", 1, bare.replace("<vcpu>1<", "<vcpu>2<"));
    expect(uuid()).toBe(first);
  });
});

describe("a VM with another VM's MAC address", () => {
  it("is refused on the same bridge, on whichever node", async () => {
    const config = configFor([2, 4]);
    const [two, four] = [await site.host(2, config), await site.host(4, config)];
    const withMac = (index: number, bridge = "vmbr0") =>
      definitionOf(`vm${index}`, index).replace(
        /<source bridge='\w+'\/>/,
        `<source bridge='${bridge}'/><mac address='52:54:00:AA:00:01'/>`,
      );
    await two.define("vm1", 1, withMac(1));
    await until("node 4 knows", () => four.components.inventory.all().length > 0);
    await expect(four.define("vm2", 2, withMac(2))).rejects.toMatchObject({
      code: "MACHINE_EXISTS",
      message: mentioning("vm1", "node 2", "52:54:00:aa:00:01", "vmbr0"),
    });
    await four.define("vm2", 2, withMac(2, "vmbr1"));
    await four.define("vm3", 3);
  });
});

/** There is no master unless a test sends grants, so a defined VM stays where it is. */
describe("a VM with another VM's disk", () => {
  const DISK = "<target dev='vda'/>";
  /** Clones vm1's XML as vm2, with its own name and UUID but vm1's disk. */
  const cloned = (xml: string) => xml.replace("<name>vm1<", "<name>vm2<").replace(uuidOf(1), uuidOf(2));
  const ofVm1 = (node: number, disk: string) => ({
    code: "MACHINE_EXISTS",
    message: `vm1 of node ${node} has the disk ${disk}, which is vm2's vda: two VMs that write to the same disk destroy it.`,
    hint: expect.stringContaining("quorate vm forget vm1"),
  });

  it("is refused where both write, on whichever node, stopped or running", async () => {
    const config = configFor([2, 4]);
    const two = await site.host(2, config);
    const four = await site.host(4, config);
    const xml = definitionOf("vm1", 1);
    await two.define("vm1", 1);
    await until("node 4 knows", () => four.components.inventory.all().length > 0);
    await expect(four.define("vm2", 2, cloned(xml))).rejects.toMatchObject(ofVm1(2, "nbd:vm1"));
    await expect(two.define("vm2", 2, cloned(xml))).rejects.toMatchObject(ofVm1(2, "nbd:vm1"));
    const shared = cloned(xml).replace(DISK, `${DISK}<shareable/>`);
    await expect(four.define("vm2", 2, shared)).rejects.toMatchObject(ofVm1(2, "nbd:vm1"));
    expect(Object.keys(four.components.vmLoop.host.vms)).not.toContain("vm2");
    // A disk on another server, or a read-only one, is no conflict.
    await four.define("vm2", 2, cloned(xml).replace("10.99.0.1", "10.99.0.2"));
    await four.define("vm2", 2, cloned(xml).replace(DISK, `${DISK}<readonly/>`));
    await expect(four.define("vm2", 2, cloned(xml))).rejects.toMatchObject(ofVm1(2, "nbd:vm1"));
  });

  it("is refused for one of them where both are defined at once", async () => {
    const host = await site.host(4, configFor([4]));
    const xml = definitionOf("vm1", 1);
    const both = await Promise.allSettled([host.define("vm1", 1), host.define("vm2", 2, cloned(xml))]);
    // Disk timing decides which definition is stored first, and therefore which one is refused.
    const stored = Object.keys(host.components.vmLoop.host.vms);
    expect(stored).toHaveLength(1);
    expect(both.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
    expect(both.find(({ status }) => status === "rejected")).toMatchObject({
      reason: {
        code: "MACHINE_EXISTS",
        message: mentioning(String(stored[0]), "node 4", "nbd:vm1"),
      },
    });
  });

  it("is accepted if both mark the disk as shareable", async () => {
    const host = await site.host(4, configFor([4]));
    const xml = definitionOf("vm1", 1).replace(DISK, `${DISK}<shareable/>`);
    await host.define("vm1", 1, xml);
    await host.define("vm2", 2, cloned(xml));
  });

  it("is refused for the same path on one host, and under a shared mount on any host", async () => {
    const machines = { ...VMS_CONFIG, sharedMounts: ["/srv/machines"] };
    const config = configFor([2, 4], { machines });
    const two = await site.host(2, config);
    const four = await site.host(4, config);
    const own = localDefinitionOf("vm1", 1);
    const shared = own.replace("/var/lib/vm/", "/srv/machines/");
    await two.define("vm1", 1, own);
    await until("node 4 knows", () => four.components.inventory.all().length > 0);
    const folded = "/var/lib/other/../vm/vm1";
    await expect(two.define("vm2", 2, cloned(own).replace("/var/lib/vm/vm1", folded))).rejects.toMatchObject(
      ofVm1(2, folded),
    );
    await four.define("vm2", 2, cloned(own));
    await two.define("vm1", 1, shared);
    const digest = () => two.components.vmLoop.host.vms["vm1"]?.record?.definition;
    await until("node 4 knows that too", () =>
      four.components.inventory
        .all()
        .some(({ record }) => record.vm === "vm1" && record.definition === digest()),
    );
    await expect(four.define("vm2", 2, cloned(shared))).rejects.toMatchObject(ofVm1(2, "/srv/machines/vm1"));
  });

  it("is refused while the other VM still runs on the disk, although its next start would not use it", async () => {
    const host = await site.host(4, configFor([4]));
    host.publishQuorum({});
    const xml = definitionOf("vm1", 1);
    await host.define("vm1", 1);
    await until("it runs", () => host.isOpen(1));
    await host.define("vm1", 1, xml.replace("name='vm1'", "name='new'"));
    await expect(host.define("vm2", 2, cloned(xml))).rejects.toMatchObject(ofVm1(4, "nbd:vm1"));
  });

  it("is refused if one VM writes to the backing image of the other", async () => {
    const config = configFor([2, 4]);
    const [two, four] = [await site.host(2, config), await site.host(4, config)];
    const xml = definitionOf("vm1", 1);
    const onTop = xml
      .replace("type='network'", "type='file'")
      .replace(/<source.*<.source>/s, "<source file='/b1'/><backingStore type='network'>$&</backingStore>");
    await two.define("vm1", 1, onTop);
    await until("node 4 knows", () => four.components.inventory.all().length > 0);
    const refused = (message: RegExp) => ({
      code: "MACHINE_EXISTS",
      message,
    });
    const snapshot = mentioning("vm1", "node 2", "nbd:vm1", "vm2's vda", "based");
    await expect(four.define("vm2", 2, cloned(xml))).rejects.toMatchObject(refused(snapshot));
    // Two overlays on an image that no VM writes to are allowed.
    await two.define("vm2", 2, cloned(onTop).replace("/b1", "/b2"));
    await two.define("vm3", 3, definitionOf("vm3", 3));
    const overThird = onTop
      .replace("<name>vm1", "<name>vm4")
      .replace(uuidOf(1), uuidOf(4))
      .replace("='vm1'", "='vm3'");
    await expect(two.define("vm4", 4, overThird.replace("/b1", "/b4"))).rejects.toMatchObject(
      refused(mentioning("vm3", "node 2", "nbd:vm3", "vm4's vda", "based")),
    );
    // Once the overlay's host is lost, the base image may be reused.
    four.publishQuorum({ members: [4], leader: 4 });
    await until("node 2 is out", () => four.components.vmLoop.cluster.members?.length === 1);
    await four.define("vm5", 5, definitionOf("vm5", 5).replace("name='vm5'", "name='vm1'"));
  });

  it("is refused until the forgotten VM has ended", async () => {
    const host = await site.host(4, configFor([4], { machines: { ...VMS_CONFIG, shutdownGraceMs: 1000 } }));
    host.publishQuorum({});
    const xml = definitionOf("deaf1", 1);
    const clone = xml.replace("<name>deaf1<", "<name>vm2<").replace(uuidOf(1), uuidOf(2));
    await host.define("deaf1", 1);
    await until("it runs", () => host.isOpen(1));
    await host.setDesired("deaf1", "undefined");
    await expect(host.define("vm2", 2, clone)).rejects.toMatchObject({
      code: "MACHINE_BUSY",
      message: mentioning("deaf1", "removed"),
    });
    await until("it is over", () => host.components.vmLoop.host.vms["deaf1"]?.saved?.released != null);
    await host.define("vm2", 2, clone);
  });
});

describe("VMs of the same name that are defined on several nodes at once", () => {
  const NODES = [2, 4, 8];

  async function definedAtOnce() {
    const hosts: VmHost[] = [];
    const config = configFor(NODES, { tokenMs: 3000 });
    for (const id of NODES) hosts.push(await site.host(id, config));
    for (const host of hosts) host.publishQuorum({ members: NODES, leader: 4 });
    const everybodyHeard = () =>
      hosts.every(({ components }) => components.inventory.reports.length === NODES.length);
    await until("everybody has heard of everybody", everybodyHeard);
    const xmls = hosts.map(({ id }) => definitionOf("vm1", id));
    const ends = await Promise.allSettled(
      hosts.map((host, index) => host.define("vm1", host.id, xmls[index])),
    );
    const digests = xmls.map((xml) => definitionDigest(xml));
    return { hosts, ends, digests };
  }

  it("yield one VM and the accepted definition is the one that runs", async () => {
    const { hosts, ends, digests } = await definedAtOnce();
    const counting = ends.flatMap(({ status }, index) => (status === "fulfilled" ? digests[index] : []));
    expect(counting).toHaveLength(1);
    await until("it runs", () => hosts.some((host) => host.state("vm1") === "running"));
    const [two] = hosts;
    await until(
      "all know that one",
      () => two?.components.inventory.all()[0]?.record.definition === counting[0],
    );
  });
});

describe("a repeated definition", () => {
  const bare = definitionOf("vm1", 1).replace(/<uuid>.*<\/uuid>/, "");
  const larger = bare.replace("<vcpu>1<", "<vcpu>2<");
  const recordOf = (host: VmHost) => host.components.vmLoop.host.vms["vm1"]?.record;
  const ask = (host: VmHost, verb: "machine-define" | "machine-define-check", change: object) =>
    host.bus.request(
      "failover-actuator",
      verb,
      4,
      { xml: bare, prio: null, wanted: null, ...change },
      20_000,
    );

  it("writes nothing unless something differs, and names what does", async () => {
    const host = await site.host(4, configFor([4]));
    const define = async (change: object) => (await ask(host, "machine-define", change)).changes;
    expect(await define({ prio: 5, wanted: "stopped" })).toEqual(["new"]);
    const first = recordOf(host)?.revision;
    expect(await define({})).toEqual([]);
    expect(await define({ prio: 5, wanted: "stopped" })).toEqual([]);
    expect(await define({ xml: `${bare.replaceAll("'", '"').replaceAll("><", ">\n  <")}\n` })).toEqual([]);
    expect(recordOf(host)?.revision).toBe(first);
    expect(await define({ prio: 6 })).toEqual(["prio"]);
    expect(await define({ xml: larger })).toEqual(["definition"]);
    expect(recordOf(host)).toMatchObject({ prio: 6, vcpus: 2, wanted: "stopped" });
  });

  it("is checked for a disk that the VM would lose", async () => {
    const host = await site.host(4, configFor([4]));
    const local = localDefinitionOf("vm1", 1);
    const check = (xml: string) => ask(host, "machine-define-check", { xml });
    await host.define("vm1", 1, local.replace("/vm/vm1", "/vm/copy"));
    expect(await check(local)).toMatchObject({ replaces: ["the disk /var/lib/vm/copy"] });
    const sameDisk = local.replace("/vm/vm1", "/vm/copy").replace("<vcpu>1<", "<vcpu>2<");
    expect(await check(sameDisk)).toMatchObject({ changes: ["definition"], replaces: [] });
  });

  it("is refused for a resource of Pacemaker, also by the check", async () => {
    const host = await site.host(4, configFor([4]));
    host.libvirt.resources.pacemakerVms = async () => ["vm1"];
    for (const verb of ["machine-define-check", "machine-define"] as const)
      await expect(ask(host, verb, {})).rejects.toThrow("Pacemaker");
  });

  it("can be checked without effect, and is then refused as it would be", async () => {
    const host = await site.host(4, configFor([4]));
    const check = (change: object) => ask(host, "machine-define-check", change);
    expect(await check({})).toMatchObject({ vm: "vm1", changes: ["new"] });
    expect(recordOf(host)).toBeUndefined();
    await host.define("vm1", 1, bare);
    const first = recordOf(host)?.revision;
    expect(await check({})).toMatchObject({ changes: [] });
    expect(await check({ xml: larger, wanted: "stopped" })).toMatchObject({
      changes: ["definition", "wanted"],
    });
    await expect(check({ xml: bare.replace("<name>vm1", "<name>vm2") })).rejects.toMatchObject({
      code: "MACHINE_EXISTS",
    });
    expect(recordOf(host)?.revision).toBe(first);
  });
});
