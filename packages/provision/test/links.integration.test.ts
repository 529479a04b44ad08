import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";
import { promisify } from "node:util";
import { describe, expect, it } from "vitest";
import {
  suggestedToken,
  linkFindings,
  newcomerScript,
  nodeScript,
  type Probed,
  probeScript,
  readNewcomer,
  readNode,
  readProbe,
  DEFAULT_CLUSTER_PORTS,
} from "../src/index.ts";
import { stockHost } from "./hosts.ts";

const HOSTS = ["127.0.81.1", "127.0.81.2", "127.0.81.3"];

function probed(change: (peer: Probed["probe"]["peers"][number]) => void, worstMs = 0.4): Probed[] {
  const all = HOSTS.map((address, index) => ({
    host: `h${index + 1}`,
    address,
    probe: {
      lateMs: 0.2,
      peers: HOSTS.filter((peer) => peer !== address).map((peer) => {
        return { address: peer, isHeard: true, isHeardFull: true, connects: true, worstMs };
      }),
    },
  }));
  const [first] = all[1]?.probe.peers ?? [];
  if (first !== undefined) change(first);
  return all;
}

describe("the hosts' probes of each other", () => {
  const probe = async (own: string, peers: readonly string[], mostMs: number) => {
    const limits = { leastMs: 300, lingerMs: 700, mostMs };
    const script = probeScript(
      "mark",
      { mtu: 1500, address: own, ports: DEFAULT_CLUSTER_PORTS },
      peers,
      limits,
    );
    return readProbe((await promisify(execFile)("sh", ["-c", script])).stdout, "mark")?.peers;
  };
  const seen = (address: string, isThere: boolean) =>
    expect.objectContaining({ address, isHeard: isThere, isHeardFull: isThere, connects: isThere });

  it("hear each other, by real datagrams and connections", async () => {
    const others = (own: string) => HOSTS.filter((peer) => peer !== own);
    const result = await Promise.all(HOSTS.map((own) => probe(own, others(own), 30_000)));
    expect(result).toEqual(HOSTS.map((own) => others(own).map((peer) => seen(peer, true))));
  });

  it("work beside a running node that has the ports", async () => {
    const [own, node] = ["127.0.84.1", "127.0.84.2"];
    const [heartbeats, routes] = [createSocket("udp4").bind(5405, node), createServer().listen(5407, node)];
    await Promise.all([once(heartbeats, "listening"), once(routes, "listening")]);
    // The node does not answer, so the other probe waits for its whole time.
    const result = await Promise.all([probe(own, [node], 3000), probe(node, [own], 30_000)]).finally(() => {
      heartbeats.close();
      routes.close();
    });
    expect(result).toEqual([[seen(node, true)], [seen(own, true)]]);
  });

  it("let a newcomer and the nodes that run find each other's ports", async () => {
    // On a real node, the running services hold the cluster ports. Here nothing listens on them for the new host's
    // traffic.
    const [newcomer = "", ...nodes] = HOSTS;
    const ports = { heartbeats: 5405, routes: 5417 };
    const run = async (script: string) => (await promisify(execFile)("sh", ["-c", script])).stdout;
    const servers = nodes.map((address) => createServer().listen(ports.routes, address));
    const result = await Promise.all([
      run(newcomerScript("mark", { address: newcomer, mtu: 1500 }, ports, nodes)),
      ...nodes.map((address) => run(nodeScript("mark", { address, mtu: 1500 }, ports, newcomer))),
    ]);
    for (const server of servers) server.close();
    expect(readNewcomer(result[0] ?? "", "mark")).toEqual(nodes.map((address) => seen(address, true)));
    for (const text of result.slice(1)) expect(readNode(text, "mark")).toEqual([seen(newcomer, true)]);
  });

  it("distinguish a node that drops a newcomer's datagrams from one that never gets them", () => {
    const result = (before: string, after: string) =>
      readNode(`\nmark\npeer 10.0.0.4 0 0 1\nbefore ${before}\nafter ${after}\n`, "mark")?.[0]?.isHeard;
    const counters = (count: number) => `"refused":{"refused_version":9,"refused_truncated":${count}}`;
    expect(result(counters(3), counters(8))).toBe(true);
    expect(result('"refused":{}', counters(1))).toBe(true);
    expect(result(counters(3), counters(3))).toBe(false);
    expect(result("", "")).toBe(true);
  });

  it("hear nothing from an absent host", async () => {
    expect(await probe("127.0.82.1", ["127.0.82.2"], 300)).toEqual([seen("127.0.82.2", false)]);
  });

  it.each<[string, (peer: Probed["probe"]["peers"][number]) => void]>([
    ["receives nothing from h1 on UDP 5405", (peer) => (peer.isHeard = false)],
    ["cannot connect to h1 on TCP 5407", (peer) => (peer.connects = false)],
    ["receives only small frames from h1, no full-sized ones", (peer) => (peer.isHeardFull = false)],
  ])("are reported by direction: h2 %s", (what, change) => {
    expect(linkFindings(probed(change), DEFAULT_CLUSTER_PORTS)).toMatchObject([
      { host: "h2", what, isFatal: true },
    ]);
  });

  it.each([
    [0.4, 300],
    [15, 1000],
    [60, 3000],
    [5000, 3000],
  ])("with %d ms of delay propose a token of %d ms", (worstMs, tokenMs) => {
    expect(
      suggestedToken(
        probed(() => undefined, worstMs),
        [stockHost(1)],
      ),
    ).toEqual({ tokenMs, worstMs });
  });

  it.each([
    [0.4, 1000],
    [60, 3000],
  ])("with %d ms of delay propose a token of %d ms if a host has libvirt", (worstMs, tokenMs) => {
    const units = { libvirtd: { isThere: true, isActive: false, isEnabled: true } };
    const hosts = [stockHost(1), { ...stockHost(2), units }];
    expect(
      suggestedToken(
        probed(() => undefined, worstMs),
        hosts,
      ).tokenMs,
    ).toBe(tokenMs);
  });
});
