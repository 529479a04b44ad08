/** The rings of stock Debian 12 hosts with several networks, from `quorate up` to the loss of ring 0. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { bridgeOf, ipBatch, setLinks } from "../../src/switch.ts";
import { startHosts, statusOf, untilConverged } from "./stock-cluster.ts";

const LONG = { timeoutMs: 300_000 };
const POLL = { timeout: 60_000, interval: 500 };
const [CONNECTED, UNCONNECTED, FROM_DHCP] = ["10.1.0.0/24", "10.2.0.0/24", "10.3.0.0/24"];

describe("hosts with several networks", () => {
  let hosts: DebianHosts;
  let first: DebianHost;
  let second: DebianHost;
  /** It is the witness at first, and a node later. */
  let third: DebianHost;
  let up: string;

  async function connect(host: DebianHost): Promise<void> {
    await host.plug("eth1", bridgeOf(1));
    await host.run(`ip address add 10.1.0.${host.id}/24 dev eth1`);
  }

  beforeAll(async () => {
    hosts = await startHosts();
    [first, second, third] = [hosts.host(2), hosts.host(4), hosts.host(8)];
    up = `quorate up ${first.address} ${second.address} --token 3000 --yes`;
    await ipBatch(hosts.network.switchPid(), [`link add ${bridgeOf(1)} up type bridge`]);
    for (const host of [first, second]) {
      await connect(host);
      await host.plug("eth2", null);
      await host.plug("eth3", bridgeOf(1));
      await host.run(`set -e; ip address add 10.2.0.${host.id}/24 dev eth2
        ip address add 10.3.0.${host.id}/24 dev eth3 valid_lft 3600 preferred_lft 3600
        ip link add docker0 up type bridge; ip address add 172.17.0.1/16 dev docker0`);
    }
    await hosts.follow("install");
  });
  afterAll(() => hosts?.stop());

  const ring1 = async () => (await first.run("quorate config show")).match(/(?<=ring1_addr: ).*/g) ?? [];

  /** Types the command that `quorate check` advises, and expects the master and the view to outlast it. */
  async function followCheck(cluster: readonly DebianHost[]): Promise<void> {
    await untilConverged(cluster);
    const before = await statusOf(first);
    const [advice = "false"] = /quorate up .*/.exec(await first.run("quorate check", LONG)) ?? [];
    await first.run(`${advice} --yes`, LONG);
    await untilConverged(cluster);
    expect(await statusOf(first)).toMatchObject({ leader: before?.leader, view: before?.view });
  }

  async function invite(host: DebianHost, options: string): Promise<void> {
    await first.run("rm -f /tmp/invitation");
    const line = "until grep -Eos 'quorate (witness )?join .*' /tmp/invitation; do sleep 0.3; done";
    const join = async () => host.run(await first.run(line), LONG);
    await Promise.all([first.run(`quorate invite ${options} 2> /tmp/invitation`, LONG), join()]);
  }

  it("are refused a ring that does not connect them", async () => {
    const { code, stderr } = await first.try(`${up} --rings ${UNCONNECTED}`, LONG);
    expect(code).not.toBe(0);
    expect(stderr).toContain("10.2.0.4");
    await first.run("test ! -e /etc/quorate/cluster.conf");
  });

  it("get a second ring by default, from the one further network that suits and works", async () => {
    const plan = await first.run(up, LONG);
    expect(await ring1()).toEqual(["10.1.0.2", "10.1.0.4"]);
    expect(plan).toMatch(/^Ring 0 .*guests on vmbr0/m);
    expect(plan).toMatch(new RegExp(`^Unused +${FROM_DHCP}: .*DHCP`, "m"));
    expect(plan).toMatch(new RegExp(`^Ring 1 +${CONNECTED}`, "m"));
    expect(plan).toMatch(new RegExp(`^Note: .*${UNCONNECTED}`, "m"));
    expect(plan).not.toContain("172.17.");
    await untilConverged([first, second]);
    for (const host of [first, second]) await host.run("ip link delete eth2");
  });

  it("admit a witness that has only ring 0, lose the second ring on request, and get it back only on request", async () => {
    await invite(third, "--witness");
    await first.run(`${up} --rings none`, LONG);
    await first.run(up, LONG);
    expect(await ring1()).toEqual([]);
    await followCheck([first, second]);
    expect(await ring1()).toHaveLength(2);
    await first.run("quorate witness remove");
  });

  it("admit a host that has only ring 0, and give it the second ring later", async () => {
    await first.run(`quorate node add ${third.address} --yes`, LONG);
    expect(await ring1()).toHaveLength(2);
    await connect(third);
    await followCheck(hosts.hosts);
    expect(await ring1()).toContain("10.1.0.8");
    expect(await first.run("quorate check", LONG)).not.toMatch(/\bring\b/);
  });

  it("take commands while the switch of ring 0 is away", async () => {
    await setLinks(hosts.network.switchPid(), [bridgeOf(0)], "down");
    await expect
      .poll(async () => (await third.try(`quorate node prio ${third.address} 42`)).code, POLL)
      .toBe(0);
    await setLinks(hosts.network.switchPid(), [bridgeOf(0)], "up");
    await untilConverged(hosts.hosts);
  });

  it("put an invited host on both rings", async () => {
    await first.run(`quorate node remove ${third.address} --yes`, LONG);
    await invite(third, "--yes");
    expect(await ring1()).toContain("10.1.0.8");
    await untilConverged(hosts.hosts);
  });
});
