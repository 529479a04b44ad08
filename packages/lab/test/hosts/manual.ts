import { beforeAll, expect, it } from "vitest";
import { z } from "zod";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { checkConsoleAccess } from "./console-access.ts";
import { expectConsoleTrustedBy, OldSecrets, openConsole } from "./removed-host.ts";
import { addService, firstCluster, untilConverged } from "./stock-cluster.ts";

/** An additional host, which is initially off. */
export const NEW = { id: 9, address: "172.31.223.49" };

/** The timeout covers six sequential installations, each followed by a rolling restart of the node. */
const UPGRADES_LIMIT_MS = 480_000;

let hosts: DebianHosts;
/** The hosts of the first cluster. */
let cluster: readonly DebianHost[];

export function describeManual(bed: () => DebianHosts): void {
  beforeAll(() => {
    hosts = bed();
    cluster = firstCluster(hosts);
  });

  it("make a first cluster, whose address and service answer", async () => {
    const observer = await hosts.observer();
    const answer = await observer.waitFor(({ kind }) => kind === "http", 30_000);
    expect(answer?.host).toBe(await untilConverged(cluster));
    expect(observer.failure).toBeNull();
  });

  it("end a login on another host, and copy the audit trail to journald", () =>
    checkConsoleAccess(hosts.host(2), hosts.host(4)));

  it("add a node", async () => {
    const [first] = cluster;
    const added = hosts.host(NEW.id);
    if (first === undefined) throw new Error("a cluster has hosts");
    await added.boot();
    await addService(added);
    await first.run(`scp -q ~/quorate.deb root@${NEW.address}:`);
    await hosts.follow("install", [added]);
    await hosts.follow("add");
    await untilConverged(hosts.hosts);
  });

  it("remove that node, whose old secrets then open nothing", async () => {
    const [first, added] = [hosts.host(2), hosts.host(NEW.id)];
    const expectRevoked = async (remove: () => Promise<unknown>) => {
      const secrets = await OldSecrets.copyFrom(added);
      expect(await secrets.openAt(first)).toEqual(["route", "login", "certificate"]);
      await remove();
      expect(await added.run("ls -d /etc/quorate /var/lib/quorate 2>&1 || true")).not.toMatch(/^\//m);
      for (const host of cluster) expect(await secrets.openAt(host)).toEqual([]);
      for (const host of cluster) await expectConsoleTrustedBy(host);
      await secrets.expectHeartbeatsRefusedBy(first);
    };
    await openConsole(first);
    // The manual's cluster has the common key until the first removal, and then each host has its own.
    await expectRevoked(() => hosts.follow("remove"));
    await hosts.follow("add");
    await expectRevoked(() => first.run(`quorate node remove ${NEW.address} --yes`));
    await added.cutPower();
    await untilConverged(cluster);
  });

  it("readmit a node with a new disk", async () => {
    const node = hosts.host(8);
    await node.run("systemctl stop quorate; rm -r /var/lib/quorate");
    await hosts.follow("lost-disk");
    await untilConverged(cluster);
  });

  it(
    "upgrade host by host and roll back, and the address never has two holders",
    async () => {
      const observer = await hosts.observer();
      const window = observer.observe();
      const adminHost = hosts.host(2);
      const before = await versionOn(adminHost);
      const next = await makeNextRelease(adminHost);
      // With this host as master, the other two are upgraded first.
      if ((await untilConverged(cluster)) !== adminHost.id) await adminHost.run("quorate master move 2");
      await untilConverged(cluster);

      await hosts.follow("upgrade");
      expect(await Promise.all(cluster.map(versionOn))).toEqual(cluster.map(() => next));

      await hosts.follow("upgrade-back");
      expect(await Promise.all(cluster.map(versionOn))).toEqual(cluster.map(() => before));
      await untilConverged(cluster);
      const { dualMs, silence } = window.report();
      window.close();
      expect(dualMs).toBe(0);
      expect(silence.arp.open).toBe(false);
    },
    UPGRADES_LIMIT_MS,
  );

  it("measure the loss of the master's host, and bring it back", async () => {
    const observer = await hosts.observer();
    if ((await untilConverged(cluster)) !== 4) await hosts.host(2).run("quorate master move 4");
    const window = observer.observe();
    await hosts.follow("host-loss");
    expect(await untilConverged(cluster)).not.toBe(4);
    const { dualMs } = window.report();
    window.close();
    expect(dualMs).toBe(0);
    expect(await hosts.host(2).run("quorate drill --list --json")).toContain('"isLoss": true');
  });

  it("rotate the keys, and a host that was off rejoins with its old key", async () => {
    const keys = async () =>
      [...(await hosts.host(2).run("quorate config show")).matchAll(/host_key: .*/g)].map(String);
    const before = await keys();
    const oldCa = await hosts.host(2).run("cat /etc/quorate/ca.crt");
    await hosts.host(8).cutPower();
    await hosts.follow("new-keys");
    expect(await hosts.host(2).run("cat /etc/quorate/ca.crt")).not.toBe(oldCa);
    const after = await keys();
    expect(after.map((key) => before.includes(key))).toEqual([false, false, true]);
    await hosts.host(8).boot();
    await untilConverged(cluster);
    await expectConsoleTrustedBy(hosts.host(8));
    const ownKeys = () => hosts.host(2).run("grep -c '^# ' /etc/quorate/node-2.key");
    await expect.poll(ownKeys, { timeout: 60_000 }).toBe("1\n");
  });

  it("continue with one host of three, and the two that return form no cluster of their own", async () => {
    const observer = await hosts.observer();
    const gone = [hosts.host(4), hosts.host(8)];
    await Promise.all(gone.map((host) => host.cutPower()));
    await hosts.follow("lost-quorum");
    const window = observer.observe();
    await Promise.all(gone.map((host) => host.boot()));
    expect(await untilConverged(cluster)).toBe(2);
    const { dualMs, holders } = window.report();
    window.close();
    expect({ dualMs, holders: [...new Set(holders.map(({ host }) => host))] }).toEqual({
      dualMs: 0,
      holders: [2],
    });
    // As the manual describes, each returning host is given its vote again.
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

/** Repackages the same programs under a newer version in this host's checkout, and returns that version. */
async function makeNextRelease(host: DebianHost): Promise<string> {
  return await host.run(`dpkg-deb --raw-extract dist/quorate_*_amd64.deb /tmp/next
sed -i 's/^Version: .*/&.1/' /tmp/next/DEBIAN/control
mount -t tmpfs dist dist
dpkg-deb --build -Zgzip -z1 /tmp/next dist/quorate_next_amd64.deb > /dev/null
rm -r /tmp/next
dpkg-deb --show --showformat '\${Version}' dist/quorate_next_amd64.deb`);
}
