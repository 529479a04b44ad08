import { beforeAll, expect, it } from "vitest";
import { z } from "zod";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { addService, firstCluster, untilWhole } from "./stock-cluster.ts";

/** Has no power at first. */
export const NEW = { id: 9, address: "172.31.223.49" };

/** Six installations, one after the other, each with the renewal of a node behind it. */
const UPGRADES_LIMIT_MS = 480_000;

/** What a host has that was set up by the folder of an earlier version; the package has to come before it. */
const DIRECTORY_OF_BEFORE = `program=/opt/quorate/packages/cli/bin/quorate
printf "[Service]\\nExecStart=$program node run\\n" > /etc/systemd/system/quorate.service
ln -s $program /usr/local/bin/quorate`;

let hosts: DebianHosts;
/** Those of the first cluster. */
let cluster: readonly DebianHost[];

export function describeManual(bed: () => DebianHosts): void {
  beforeAll(() => {
    hosts = bed();
    cluster = firstCluster(hosts);
  });

  it("make a first cluster, whose address and service answer", async () => {
    const observer = await hosts.observer();
    const answer = await observer.waitFor(({ kind }) => kind === "http", 30_000);
    expect(answer?.host).toBe(await untilWhole(cluster));
    expect(observer.failure).toBeNull();
  });

  it("add a node, and remove it", async () => {
    const [first] = cluster;
    const added = hosts.host(NEW.id);
    if (first === undefined) throw new Error("a cluster has hosts");
    await added.boot();
    await addService(added);
    await first.run(`scp -q ~/quorate.deb root@${NEW.address}:`);
    await added.run(DIRECTORY_OF_BEFORE);
    await hosts.follow("install", [added]);
    await hosts.follow("add");
    await untilWhole(hosts.hosts);

    await hosts.follow("remove");
    expect(await added.run("ls -d /etc/quorate /var/lib/quorate 2>&1 || true")).not.toMatch(/^\//m);
    await added.cutPower();
    await untilWhole(cluster);
  });

  it("give a node with a new disk its place again", async () => {
    const node = hosts.host(8);
    await node.run("systemctl stop quorate; rm -r /var/lib/quorate");
    await hosts.follow("lost-disk");
    await untilWhole(cluster);
  });

  it(
    "upgrade one host after the other, and go back, and never is the address there twice",
    async () => {
      const observer = await hosts.observer();
      const window = observer.observe();
      const typist = hosts.host(2);
      const before = await versionOn(typist);
      const next = await makeNextRelease(typist);
      // So the other two get it first.
      if ((await untilWhole(cluster)) !== typist.id) await typist.run("quorate master move 2");
      await untilWhole(cluster);

      await hosts.follow("upgrade");
      expect(await Promise.all(cluster.map(versionOn))).toEqual(cluster.map(() => next));

      await hosts.follow("upgrade-back");
      expect(await Promise.all(cluster.map(versionOn))).toEqual(cluster.map(() => before));
      await untilWhole(cluster);
      const { dualMs, silence } = window.report();
      window.close();
      expect(dualMs).toBe(0);
      expect(silence.arp.open).toBe(false);
    },
    UPGRADES_LIMIT_MS,
  );

  it("measure what the loss of the master's host costs, and have it back", async () => {
    const observer = await hosts.observer();
    if ((await untilWhole(cluster)) !== 4) await hosts.host(2).run("quorate master move 4");
    const window = observer.observe();
    await hosts.follow("host-loss");
    expect(await untilWhole(cluster)).not.toBe(4);
    const { dualMs } = window.report();
    window.close();
    expect(dualMs).toBe(0);
    expect(await hosts.host(2).run("quorate drill --list")).toMatch(
      /Node \d cut off, node \d took over: new master after/,
    );
  });

  it("change the keys, and a host that was away meanwhile comes back with its own", async () => {
    const keys = async () =>
      [...(await hosts.host(2).run("quorate config show")).matchAll(/host_key: .*/g)].map(String);
    const before = await keys();
    await hosts.host(8).cutPower();
    await hosts.follow("new-keys");
    const after = await keys();
    expect(after.map((key) => before.includes(key))).toEqual([false, false, true]);
    await hosts.host(8).boot();
    await untilWhole(cluster);
  });

  it("go on with one host of three, and the two that come back make no cluster of their own", async () => {
    const observer = await hosts.observer();
    const gone = [hosts.host(4), hosts.host(8)];
    await Promise.all(gone.map((host) => host.cutPower()));
    await hosts.follow("lost-quorum");
    const window = observer.observe();
    await Promise.all(gone.map((host) => host.boot()));
    expect(await untilWhole(cluster)).toBe(2);
    const { dualMs, holders } = window.report();
    window.close();
    expect({ dualMs, holders: [...new Set(holders.map(({ host }) => host))] }).toEqual({
      dualMs: 0,
      holders: [2],
    });
    // As the manual says of hosts that are back: each gets its vote again.
    for (const { address } of gone) await hosts.host(2).run(`quorate node add ${address} --yes`);
    const { votes } = z
      .object({ votes: z.object({ present: z.int() }) })
      .parse(JSON.parse(await hosts.host(2).run("quorate status --json")));
    expect(votes.present).toBe(3);
  });
}

export async function versionOn(host: DebianHost | undefined): Promise<string | undefined> {
  return await host?.run("dpkg-query --show --showformat '${Version}' quorate");
}

/** The same programs under a newer version, in the checkout that this host sees. Gives the version. */
async function makeNextRelease(host: DebianHost): Promise<string> {
  return await host.run(`dpkg-deb --raw-extract dist/quorate_*_amd64.deb /tmp/next
sed -i 's/^Version: .*/&.1/' /tmp/next/DEBIAN/control
mount -t tmpfs dist dist
dpkg-deb --build -Zgzip -z1 /tmp/next dist/quorate_next_amd64.deb > /dev/null
rm -r /tmp/next
dpkg-deb --show --showformat '\${Version}' dist/quorate_next_amd64.deb`);
}
