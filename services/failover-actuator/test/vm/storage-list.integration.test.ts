import { QuorateError, type StorageCatalog } from "@quorate/contracts";
import { readDefinition } from "@quorate/host";
import { Metrics } from "@quorate/runtime";
import { mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { exportStorages } from "../../src/metrics.ts";
import { groupByStorage, storageUsesOf } from "../../src/vm/storage/storage-uses.ts";
import { StorageWatcher } from "../../src/vm/watchers/storage-watcher.ts";
import { configFor, definitionOf, localDefinitionOf, type VmHost, VmSite } from "./support/vm-site.ts";

const POLL = { timeout: 20_000 };
const PORTAL = "10.0.9.7:3260";
const TARGET = `${PORTAL}/iqn.2026-01.test:a`;

const withDisk = (index: number, type: string, source: string) =>
  definitionOf(`vm${index}`, index).replace(
    /<disk [^]*<\/disk>/,
    `<disk type='${type}' device='disk'>${source}<target dev='vda'/></disk>`,
  );
const onIscsi = (index: number) =>
  withDisk(
    index,
    "network",
    `<source protocol='iscsi' name='iqn.2026-01.test:a/${index}'><host name='10.0.9.7'/></source>`,
  );

describe("a host's answer about storages", () => {
  let site: VmSite;
  let hosts: [VmHost, VmHost];
  beforeEach(async () => {
    site = new VmSite();
    await site.start();
    const config = configFor([2, 4]);
    hosts = [await site.host(2, config), await site.host(4, config)];
    for (const host of hosts) host.publishQuorum({ leader: 4, members: [2, 4] });
    await until("both have reported", () =>
      hosts.every(
        ({ components }) =>
          components.inventory.reports.filter(({ memoryMib }) => memoryMib > 0).length === 2,
      ),
    );
  });
  afterEach(() => site.remove());

  const ask = (host: VmHost) =>
    host.bus.request("failover-actuator", "machine-storages", host.id, { withCatalog: true }, 5000);
  const used = async (host: VmHost): Promise<StorageCatalog["storages"]> =>
    ((await ask(host)).catalog?.storages ?? []).filter(({ vms }) => vms.length > 0);

  it("covers another host's VMs and its own probes, and agrees with its metrics", async () => {
    const [two, four] = hosts;
    four.storages.refusing.add(PORTAL);
    await two.define("vm1", 1, onIscsi(1));
    await two.define("vm2", 2, localDefinitionOf("vm2", 2));
    await expect
      .poll(() => used(four), POLL)
      .toEqual([
        { name: TARGET, kind: "iscsi", fencing: "lease", probes: [PORTAL], vms: ["vm1"] },
        { name: "local", kind: "local", fencing: "local", node: 2, probes: [], vms: ["vm2"] },
      ]);
    await expect
      .poll(async () => (await ask(four)).probes.failing, POLL)
      .toEqual([{ name: PORTAL, isGone: true, why: mentioning("refused") }]);
    await expect.poll(async () => (await ask(two)).probes.answering, POLL).toContain(PORTAL);
    expect((await ask(four)).catalog).toMatchObject({ unreadVms: [], olderHosts: [] });

    const samples = (host: VmHost) => {
      const metrics = new Metrics("failover-actuator", host.id);
      exportStorages(metrics, () => host.components);
      const lines = metrics.text().matchAll(/^quorate_storage_(\w+)\{.*kind="(iscsi|local)".*\} (.*)$/gm);
      return [...lines].map((match) => match.slice(1).join(" "));
    };
    expect(samples(two)).toEqual(["vms iscsi 1", "vms local 1", "answering_ratio iscsi 1"]);
    expect(samples(four)).toEqual(["vms iscsi 0", "answering_ratio iscsi 0"]);
  });

  it("has both storages of a VM that was redefined while it runs", async () => {
    const [two, four] = hosts;
    await two.define("vm1", 1);
    await until("it runs", () => two.state("vm1") === "running");
    await two.define("vm1", 1, onIscsi(1));
    await expect
      .poll(async () => (await used(four)).map(({ kind }) => kind).sort(), POLL)
      .toEqual(["iscsi", "nbd"]);
    const { devices } = await four.bus.request(
      "failover-actuator",
      "machine-devices",
      4,
      { vm: "vm1" },
      5000,
    );
    expect(devices).toMatchObject({
      disks: [{ target: "vda", kind: "nbd", fencing: "lease" }],
      nics: [{ kind: "bridge", isGated: true }],
      differAtNextStart: true,
    });
  });
});

describe("the storages of definitions", () => {
  const usesOf = (xml: string) => storageUsesOf(readDefinition(xml, "test", ["/srv/vms"]), ["/srv/vms"]);
  const monitors = "<host name='10.0.9.1'/><host name='10.0.9.2'/>";
  const onCeph = (more: string) =>
    usesOf(withDisk(1, "network", `<source protocol='rbd' name='vms/a'>${monitors}${more}</source>`));

  it("include those that no kind knows", () => {
    const gluster = "<source protocol='gluster' name='v/a'><host name='10.0.9.3' port='24007'/></source>";
    expect([
      ...usesOf(withDisk(1, "file", "<source file='/srv/vms/web/a.qcow2'/>")),
      ...usesOf(withDisk(1, "network", gluster)),
    ]).toEqual([
      { name: "/srv/vms", kind: "shared_mount", fencing: "proof", probes: [] },
      { name: "10.0.9.3:24007", kind: "gluster", fencing: "proof", probes: ["10.0.9.3:24007"] },
    ]);
  });

  it("list a VM as needing proof until both its instance and its next start are fenced", () => {
    const [unfenced, fenced] = [onCeph(""), onCeph("<host name='10.0.9.0/24' port='6789-7568'/>")];
    const all = [
      { vm: "a", node: 2, uses: [...fenced, ...unfenced] },
      { vm: "b", node: 2, uses: [...unfenced, ...fenced] },
      { vm: "c", node: 4, uses: [...fenced, ...fenced] },
    ];
    expect(groupByStorage(all, ["10.0.9.2:6789", PORTAL])).toMatchObject([
      { kind: "ceph", fencing: "proof", probes: ["10.0.9.1:6789", "10.0.9.2:6789"], vms: ["a", "b"] },
      { kind: "ceph", fencing: "lease", vms: ["c"] },
      { kind: "configured", name: PORTAL, vms: [] },
    ]);
  });
});

describe("a storage's probe", () => {
  it("runs beside at most fifteen others, and the results reach the core together", async () => {
    const names = Array.from({ length: 200 }, (_, index) => `10.0.9.1:${index + 1}`);
    const probes = { running: 0, most: 0 };
    const check = async () => {
      probes.running += 1;
      probes.most = Math.max(probes.most, probes.running);
      await Promise.resolve();
      probes.running -= 1;
      return { kind: "answers" } as const;
    };
    const watcher = new StorageWatcher({
      node: 2,
      names: () => names,
      nowUs: () => 0,
      probe: { check, close: async () => {} },
      kinds: { canProbe: () => false, probe: check },
      goneChanged: () => {},
      onReasons: () => {},
    });
    watcher.start();
    await until("all have answered", () => watcher.probes.answering.length === names.length);
    expect(probes.most).toBe(16);
    expect(watcher.recorder.steps).toBeLessThan(20);
    await watcher.close();
  });

  it("counts as an answer only when there is a recent one", async () => {
    let nowUs = 0;
    const pending = Promise.withResolvers<{ kind: "answers" }>();
    const broken = new QuorateError("TOOL_MISSING", "perl is missing.", "Install it.");
    const watcher = new StorageWatcher({
      ...{ node: 2, names: () => ["10.0.9.1:1", "10.0.9.1:2"], nowUs: () => nowUs },
      probe: {
        check: ({ port }) => (port === 1 ? pending.promise : Promise.reject(broken)),
        close: async () => {},
      },
      kinds: { canProbe: () => false, probe: () => Promise.reject(broken) },
      ...{ goneChanged: () => {}, onReasons: () => {} },
    });
    watcher.start();
    await until("one probe has failed", () => watcher.probes.failing.length > 0);
    const failing = [{ name: "10.0.9.1:2", isGone: false, why: broken.message }];
    expect(watcher.probes).toEqual({ answering: [], failing });
    pending.resolve({ kind: "answers" });
    await until("the other has answered", () => watcher.probes.answering.length > 0);
    nowUs = 60_000_000;
    expect(watcher.probes).toEqual({ answering: [], failing });
    await watcher.close();
  });
});
