import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { doubleStarts } from "../../src/guest/double-starts.ts";
import { GuestWatch, type Observer, StorageWatch } from "../../src/index.ts";
import { versionOn } from "./manual.ts";
import { startReleasedNodes } from "./released-nodes.ts";
import { firstCluster, startHosts, untilConverged } from "./stock-cluster.ts";
import { LOW_PROBE_RATE } from "../support/probe-rate.ts";

const LIMIT_MS = 120_000;
/** The timeout covers six sequential installations, each followed by a rolling restart of the node. */
const UPGRADES_LIMIT_MS = 900_000;

const ListSchema = z.object({
  machines: z.array(z.object({ vm: z.string(), node: z.int().nullable(), state: z.string() })),
});

let hosts: DebianHosts;
let cluster: readonly DebianHost[];
let observer: Observer;

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("Debian hosts that run the first release", () => {
  beforeAll(async () => {
    hosts = await startHosts({ guests: 3 });
    cluster = firstCluster(hosts);
    observer = await hosts.observer();
    await startReleasedNodes(cluster);
  });
  afterAll(() => hosts?.stop());

  it(
    "are upgraded and rolled back while their VMs run, despite a power cut",
    async () => {
      const guests = await GuestWatch.start(hosts.network, LOW_PROBE_RATE);
      const storage = await StorageWatch.start(hosts.network);
      const [answers, traffic, window] = [guests.observe(), storage.observe(), observer.observe()];
      const runOf = async (vm: string) => (await guests.waitFor(({ guest }) => guest === vm, LIMIT_MS))?.run;
      const runs = async () => [await runOf("vm1"), await runOf("vm2")];
      expect(await runs()).not.toContain(undefined);
      const unlucky = await hostWithoutVms();
      const before = await runs();

      const [first] = cluster;
      await first?.run("cp dist/quorate_*_amd64.deb ~/quorate.deb");
      const typed = hosts.follow("upgrade-directory").catch(String);
      await cutWhileUnpacking(unlucky);
      // The error names the host, unless the host returns before the upgrade notices.
      expect((await typed) ?? unlucky.address).toContain(unlucky.address);
      await hosts.follow("upgrade-directory");
      await untilConverged(cluster);
      expect(new Set(await Promise.all(cluster.map(versionOn))).size).toBe(1);
      expect(await runs()).toEqual(before);

      await hosts.follow("upgrade-directory-back");
      expect(await runs()).not.toContain(undefined);
      for (const host of cluster) expect(await host.run("quorate --version")).toBe("0.1.0\n");
      const disks = guests.verify();
      expect(doubleStarts(answers.report(), disks, traffic.report())).toEqual([]);
      expect(disks.flatMap(({ lost }) => lost)).toEqual([]);
      const { dualMs, silence } = window.report();
      expect({ dualMs, isSilent: silence.http.open }).toEqual({ dualMs: 0, isSilent: false });
      for (const watch of [guests, storage]) await watch.stop();
    },
    UPGRADES_LIMIT_MS,
  );
});

/** Cuts the power while dpkg is unpacking, and boots the host again at once. */
async function cutWhileUnpacking(host: DebianHost): Promise<void> {
  await host.run("until [ -e /usr/lib/quorate/node.dpkg-new ]; do sleep 0.02; done");
  await host.cutPower();
  await host.boot();
}

/** Returns a host without VMs, other than the first host, on which the commands run. */
async function hostWithoutVms(): Promise<DebianHost> {
  const [first, ...others] = cluster;
  if (first === undefined) throw new Error("a cluster has hosts");
  const { machines: vms } = ListSchema.parse(JSON.parse(await first.run("quorate vm list --json")));
  const free = others.find(({ id }) => vms.every(({ node }) => node !== id));
  if (free !== undefined) return free;
  const vm = vms.find(({ node }) => node === others[0]?.id)?.vm;
  // That release can migrate live only if libvirt listens on TCP, which it does not here.
  await first.run(`quorate vm policy ${vm} --move restart && quorate vm move ${vm} ${first.id}`);
  return await hostWithoutVms();
}
