import { readClusterConfig } from "@quorate/corosync-conf";
import { describe, expect, it } from "vitest";
import type { HostFacts } from "../src/plan/inspect/facts.ts";
import { isBeingStarted, evaluateSpec, type ClusterSpec } from "../src/index.ts";
import { ADDRESS, stockHosts, SPEC } from "./hosts.ts";

const RUNS = { isThere: true, isActive: true, isEnabled: true };

/** Returns the findings after one change to the hosts or the spec. */
function found(change: (hosts: Map<string, HostFacts>, b: HostFacts) => void, spec: ClusterSpec = SPEC) {
  const hosts = stockHosts();
  const b = hosts.get("b") as HostFacts;
  change(hosts, b);
  const { cluster, findings } = evaluateSpec(spec, hosts);
  return { isRefused: cluster === null, reported: findings.map(({ host, what }) => `${host}: ${what}`) };
}

describe("the preflight checks", () => {
  it("find nothing on stock hosts", () => {
    expect(found(() => undefined)).toEqual({ isRefused: false, reported: [] });
  });

  it.each<[string, (b: HostFacts) => void]>([
    ["b: is the same host as a", (b) => (b.bootId = "boot-1")],
    [
      "b: runs Debian GNU/Linux 11 (bullseye)",
      (b) => (b.system = { id: "debian", version: "11", name: "Debian GNU/Linux 11 (bullseye)" }),
    ],
    ["b: has 3 MB free in /var/lib; 64 MB are needed", (b) => (b.freeKb["/var/lib"] = 3500)],
    ["b: runs corosync", (b) => (b.units["corosync"] = RUNS)],
    ["b: has no unit vmmgr.service", (b) => delete b.units["vmmgr"]],
    [
      "b: has nc on udp port 5405",
      (b) => b.listeners.push({ protocol: "udp", address: "0.0.0.0", port: 5405, program: "nc" }),
    ],
    [`b: has no address in the network of ${ADDRESS}`, (b) => (b.interfaces = [])],
    [
      `b: has ${ADDRESS}'s network on eno1, and a on vmbr0`,
      (b) => b.interfaces.forEach((each) => (each.name = "eno1")),
    ],
    [
      `b: has ${ADDRESS} on vmbr0`,
      (b) => b.interfaces[0]?.addresses.push({ address: ADDRESS, prefixLength: 24 }),
    ],
    [
      `b: finds that a computer with the MAC address 02:aa answers for ${ADDRESS}`,
      (b) => (b.claim = "02:aa"),
    ],
    [
      "b: has been a node of a cluster, but its configuration cannot be read",
      (b) => (b.memory = { kind: "used", node: 4, document: null, ref: null }),
    ],
  ])("refuse: %s", (reported, change) => {
    expect(found((_, b) => change(b))).toEqual({ isRefused: true, reported: [reported] });
  });

  it.each<[string, (b: HostFacts) => void]>([
    ["b: has the same host name as another one: host-1", (b) => (b.hostName = "host-1")],
    ["null: The hosts' clocks are 31536000 s apart.", (b) => (b.clockAheadMs += 31_536_000_000)],
    ["b: has an MTU of 9000, and a of 1500", (b) => b.interfaces.forEach((each) => (each.mtu = 9000))],
    ["b: runs keepalived", (b) => (b.units["keepalived"] = RUNS)],
  ])("only warn: %s", (reported, change) => {
    expect(found((_, b) => change(b))).toEqual({ isRefused: false, reported: [reported] });
  });

  it("do not report an address conflict with one of the hosts while they are being started", () => {
    const hosts = stockHosts();
    const b = hosts.get("b") as HostFacts;
    expect(isBeingStarted(hosts)).toBe(false);
    b.claim = "02:00:00:00:00:01";
    expect(isBeingStarted(hosts)).toBe(true);
    expect(evaluateSpec(SPEC, hosts).findings).toEqual([]);
    b.claim = "02:aa";
    expect(isBeingStarted(hosts)).toBe(false);
  });

  it("warn about two hosts alone, and accept a third that only votes", () => {
    const two = { ...SPEC, hosts: SPEC.hosts.slice(0, 2) };
    expect(found(() => undefined, two)).toEqual({
      isRefused: false,
      reported: [
        "null: There are only two hosts: if either fails, the other stops too, because it has no majority.",
      ],
    });
    const hosts = stockHosts();
    const voter = evaluateSpec({ ...SPEC, hosts: [...two.hosts, { name: "c", isVoter: true }] }, hosts);
    expect(voter.cluster?.config.nodes.map(({ prio }) => prio)).toEqual([100, 99, 0]);
  });

  it("adopt a corosync.conf, and add what it lacks", () => {
    const nodes = [4, 2, 8].map((id, index) => `node {\nring0_addr: 10.0.0.${index + 1}\nnodeid: ${id}\n}\n`);
    const text = `totem {\nversion: 2\n}\nnodelist {\n${nodes.join("")}}\n`;
    const read = readClusterConfig(text, "corosync.conf");
    if (!read.ok) throw new Error("the file is good");
    const file = { name: "corosync.conf", document: read.document, config: read.config };
    const { cluster } = evaluateSpec({ ...SPEC, file }, stockHosts());
    expect(cluster?.members.map(({ host, node }) => [host, node])).toEqual([
      ["a", 4],
      ["b", 2],
      ["c", 8],
    ]);
    const made = readClusterConfig(cluster?.document ?? "", "cluster.conf");
    expect(made).toMatchObject({
      ok: true,
      config: {
        clusterIps: [{ address: ADDRESS, device: "vmbr0", prefixLength: 24 }],
        managedService: { kind: "unit", unit: "vmmgr.service" },
      },
    });
    expect(found(() => undefined, { ...SPEC, file, hosts: SPEC.hosts.slice(1) }).reported).toContain(
      "null: Node 4 of corosync.conf (10.0.0.1) is not one of the named hosts.",
    );
  });
});
