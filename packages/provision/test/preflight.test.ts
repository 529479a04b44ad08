import { readClusterConfig } from "@quorate/corosync-conf";
import { mentioning } from "@quorate/testing";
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

  it.each<[string[], (b: HostFacts) => void]>([
    [["b:", "same host", "a"], (b) => (b.bootId = "boot-1")],
    [["b:", "glibc 2.36"], (b) => (b.glibcMinor = 35)],
    [["b:", "dpkg", "rpm"], (b) => (b.packageFormat = null)],
    [["b:", "systemd"], (b) => b.missing.push("systemd")],
    [["b:", "3 MB", "/var/lib", "64 MB"], (b) => (b.freeKb["/var/lib"] = 3500)],
    [["b:", "corosync"], (b) => (b.units["corosync"] = RUNS)],
    [["b:", "vmmgr.service"], (b) => delete b.units["vmmgr"]],
    [
      ["b:", "nc", "udp", "5405"],
      (b) => b.listeners.push({ protocol: "udp", address: "0.0.0.0", port: 5405, program: "nc" }),
    ],
    [["b:", "no address", ADDRESS], (b) => (b.interfaces = [])],
    [["b:", ADDRESS, "eno1", "vmbr0"], (b) => b.interfaces.forEach((each) => (each.name = "eno1"))],
    [
      ["b:", ADDRESS, "vmbr0"],
      (b) => b.interfaces[0]?.addresses.push({ address: ADDRESS, prefixLength: 24, kind: "floating" }),
    ],
    [["b:", "02:aa", ADDRESS], (b) => (b.claim = "02:aa")],
    [
      ["b:", "configuration", "read"],
      (b) => (b.memory = { kind: "used", node: 4, document: null, ref: null }),
    ],
  ])("refuse: %s", (named, change) => {
    expect(found((_, b) => change(b))).toEqual({ isRefused: true, reported: [mentioning(...named)] });
  });

  it.each<[string[], (b: HostFacts) => void]>([
    [["b:", "host-1"], (b) => (b.hostName = "host-1")],
    [["null:", "31536000 s"], (b) => (b.clockAheadMs += 31_536_000_000)],
    [["b:", "MTU", "9000", "1500"], (b) => b.interfaces.forEach((each) => (each.mtu = 9000))],
    [["b:", "keepalived"], (b) => (b.units["keepalived"] = RUNS)],
  ])("only warn: %s", (named, change) => {
    expect(found((_, b) => change(b))).toEqual({ isRefused: false, reported: [mentioning(...named)] });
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
      reported: [mentioning("null:", "two hosts")],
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
    expect(found(() => undefined, { ...SPEC, file, hosts: SPEC.hosts.slice(1) }).reported).toContainEqual(
      mentioning("null:", "node 4", "corosync.conf", "10.0.0.1"),
    );
  });
});
