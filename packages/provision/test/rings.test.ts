import { revisionDigest } from "@quorate/corosync-conf";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import {
  type Cluster,
  type ClusterSpec,
  describeRings,
  evaluateSpec,
  type HostFacts,
  type Hosts,
  linkFindings,
  openPortsScript,
  stepsLeft,
  unusedNetworks,
  withDefaultRings,
  withoutFailedRings,
} from "../src/index.ts";
import {
  type interfaceOf,
  runningHosts,
  SPEC,
  stockHost,
  stockHosts,
  withInterface,
  withRings,
} from "./hosts.ts";

type Interface = Parameters<typeof interfaceOf>;

const [ONE, TWO] = ["10.1.0.0/24", "10.2.0.0/24"];
const ETH1: Interface = ["eth1", "10.1.0.#/24"];
const ETH2: Interface = ["eth2", "10.2.0.#/24"];

function clusterOn(hosts: Hosts, part: Partial<ClusterSpec> = {}): Cluster {
  const { cluster, findings } = evaluateSpec({ ...SPEC, ...part }, hosts);
  if (cluster === null) throw new Error(JSON.stringify(findings));
  return cluster;
}

const addressesOf = ({ config }: Cluster) => config.nodes.map(({ addresses }) => addresses.join(" "));
const having = (hosts: Hosts, ...added: Interface[]) =>
  added.reduce((all, each) => withInterface(all, each), new Map(hosts));

describe("the unused networks", () => {
  const unusedOn = (hosts: Hosts) => unusedNetworks(clusterOn(hosts), hosts);

  it("are those that all hosts share, on a network card or a bridge with one", () => {
    const bridge: Interface[] = [
      ["eth2", null],
      ["br2", "10.2.0.#/24", { kind: "bridge", lower: ["eth2"] }],
    ];
    const hosts = withInterface(having(stockHosts(), ETH1, ...bridge), ["eth3", "10.3.0.#/24"], ["a", "b"]);
    expect(unusedOn(hosts)).toEqual([
      { network: ONE, drawback: null },
      { network: TWO, drawback: null },
    ]);
  });

  it.each<[string, Interface[]]>([
    [
      "a bridge with only guests",
      [
        ["vnet0", null, { kind: "virtual" }],
        ["virbr1", "10.1.0.#/24", { kind: "bridge", lower: ["vnet0"] }],
      ],
    ],
    [
      "a bridge with the same address everywhere",
      [
        ["veth0", null],
        ["docker0", "172.17.0.1/16", { kind: "bridge", lower: ["veth0"] }],
      ],
    ],
    ["a tunnel", [["wg0", "10.1.0.#/24", { kind: "virtual" }]]],
    [
      "a veth pair",
      [
        ["va", "10.1.0.#/24", { lower: ["vb"] }],
        ["vb", null, { lower: ["va"] }],
      ],
    ],
  ])("do not include %s", (_, added) => {
    expect(unusedOn(having(stockHosts(), ...added))).toEqual([]);
  });

  const own = (kind: "static" | "dynamic" | "floating", address = "10.1.0.2") => ({
    address,
    prefixLength: 24,
    kind,
  });
  const onB = (part: Interface[2]) =>
    withInterface(withInterface(stockHosts(), ETH1, ["a", "c"]), ["eth1", "10.1.0.#/24", part], ["b"]);

  it.each<[string, Interface[2]]>([
    ["DHCP", { addresses: [own("dynamic")] }],
    ["several addresses", { addresses: [own("static"), own("static", "10.1.0.50")] }],
    ["no link", { hasCarrier: false }],
    ["same cable", { lower: ["eth0"] }],
  ])("have a drawback if one host has %s", (what, part) => {
    expect(unusedOn(onB(part))).toEqual([
      { network: ONE, drawback: expect.stringMatching(mentioning("b", what)) },
    ]);
  });

  it("do not count a floating address", () => {
    expect(unusedOn(onB({ addresses: [own("floating")] }))).toEqual([]);
    const hosts = onB({ addresses: [own("floating", "10.1.0.50"), own("static")] });
    expect(unusedOn(hosts)).toEqual([{ network: ONE, drawback: null }]);
    expect(addressesOf(clusterOn(hosts, { rings: [ONE] }))[1]).toBe("10.0.0.2 10.1.0.2");
  });

  it("give one ring for each cable, with IPv4", () => {
    const hosts = having(stockHosts(), ["eth1.6", "fd00::#/64", { lower: ["eth1"] }], ETH1);
    expect(unusedOn(hosts)).toEqual([
      { network: ONE, drawback: null },
      { network: "fd00::/64", drawback: expect.any(String) },
    ]);
  });

  it("leave the last ring to a witness", () => {
    const added = [1, 2, 3, 4, 5, 6, 7].map((n): Interface => [`eth${n}`, `10.${n}.0.#/24`]);
    const hosts = having(stockHosts(), ...added);
    const unused = unusedOn(hosts);
    expect(unused.filter(({ drawback }) => drawback === null)).toHaveLength(6);
    expect(evaluateSpec({ ...SPEC, rings: unused.map(({ network }) => network) }, hosts).cluster).toBeNull();
  });
});

describe("the rings of a new cluster", () => {
  const hosts = having(stockHosts(), ETH1, ETH2);

  it("are ring 0 and then the named networks", () => {
    const cluster = clusterOn(hosts, { rings: [TWO, "10.0.0.0/24", ONE] });
    expect(addressesOf(cluster)[0]).toBe("10.0.0.1 10.2.0.1 10.1.0.1");
    expect(describeRings(cluster, hosts)).toMatchObject([
      { network: "10.0.0.0/24", devices: ["vmbr0"], guestDevices: ["vmbr0"] },
      { network: TWO, devices: ["eth2"], guestDevices: [] },
      { network: ONE },
    ]);
  });

  it("all avoid corosync's port, and are all opened in a firewall", () => {
    const { config } = clusterOn(hosts, { rings: [ONE], clusterPorts: { heartbeats: 5415, routes: 5417 } });
    expect(config.rings.map(({ mcastport }) => mcastport)).toEqual([5415, 5415]);
    const script = openPortsScript({ ...(hosts.get("a") as HostFacts), firewall: "ufw" }, config);
    expect(script).toContain("from 10.1.0.1/24 to any port 5415 proto udp");
    expect(script).not.toContain("10.2.0.");
  });

  it.each([
    ["ufw", "ufw allow from 10.0.0.1/24 to any proto esp"],
    ["firewalld", "source address=10.0.0.1/24 protocol value=esp accept"],
  ] as const)("admit ESP in %s only on ring 0, where disks are replicated", (firewall, rule) => {
    const { config } = clusterOn(hosts, { rings: [ONE] });
    const facts = hosts.get("a") as HostFacts;
    const units = { ...facts.units, libvirtd: { isThere: true, isActive: true, isEnabled: true } };
    const script = openPortsScript({ ...facts, units, firewall }, { ...config, machines: {} as never });
    expect(script).toContain(rule);
    expect(script).not.toMatch(/10\.1\.0\.1\/24 (to any proto |protocol value=)esp/);
  });

  it("leave out a host that lacks the network, with a note", () => {
    const partly = withInterface(having(stockHosts(), ETH2), ETH1, ["a", "c"]);
    const spec = { ...SPEC, rings: [ONE, TWO] };
    expect(addressesOf(clusterOn(partly, spec))).toEqual([
      "10.0.0.1 10.1.0.1 10.2.0.1",
      "10.0.0.2",
      "10.0.0.3 10.1.0.3 10.2.0.3",
    ]);
    expect(evaluateSpec(spec, partly).findings).toMatchObject([{ host: "b", isFatal: false }]);
  });

  it.each<[string, Hosts]>([
    ["ADDRESS_MISSING", withInterface(stockHosts(), ETH1, ["a"])],
    ["ADDRESS_IN_USE", having(stockHosts(), ["virbr0", "10.1.0.1/24"])],
  ])("are refused with %s if the network does not connect hosts", (code, lacking) => {
    expect(evaluateSpec({ ...SPEC, rings: [ONE] }, lacking)).toMatchObject({
      cluster: null,
      findings: [{ code, isFatal: true }],
    });
  });
});

describe("the default rings", () => {
  const dhcp = { addresses: [{ address: "10.3.0.9", prefixLength: 24, kind: "dynamic" as const }] };
  const hosts = withInterface(
    withInterface(having(stockHosts(), ETH1, ETH2), ["eth3", "10.3.0.#/24"], ["a", "b"]),
    ["eth3", null, dhcp],
    ["c"],
  );
  const peers = [{ address: "10.1.0.1", isHeard: false, isHeardFull: false, connects: false, worstMs: 0 }];
  const failedOn = (ring: number) =>
    linkFindings([{ host: "b", address: "10.1.0.2", probe: { lateMs: 0, peers } }], SPEC.clusterPorts, ring);

  it("are the unused networks without a drawback, unless the user names some", () => {
    expect(withDefaultRings(SPEC, hosts).rings).toEqual([ONE, TWO]);
    expect(withDefaultRings({ ...SPEC, rings: [] }, hosts).rings).toEqual([]);
  });

  it("are none for a single host, and do not apply to a running cluster", () => {
    expect(withDefaultRings({ ...SPEC, hosts: SPEC.hosts.slice(0, 1) }, hosts).rings).toEqual([]);
    expect(withDefaultRings(SPEC, having(runningHosts(), ETH1)).rings).toBeNull();
  });

  it("lose one that fails its probe, with one note, unless its ports are about to be opened", () => {
    const spec = withDefaultRings(SPEC, hosts);
    expect(withoutFailedRings(spec, failedOn(1))).toMatchObject({
      spec: { rings: [TWO] },
      findings: [{ host: "b", what: expect.stringMatching(mentioning(ONE)), isFatal: false }],
    });
    expect(withoutFailedRings(spec, failedOn(1), [])).toEqual({ spec, findings: failedOn(1) });
  });

  it("excuse neither ring 0 nor a ring that the user has named", () => {
    expect(withoutFailedRings(withDefaultRings(SPEC, hosts), failedOn(0)).findings).toEqual(failedOn(0));
    expect(withoutFailedRings({ ...SPEC, rings: [ONE] }, failedOn(1)).findings).toEqual(failedOn(1));
  });
});

describe("the rings of a running cluster", () => {
  const listening = (hosts: Hosts, address: string) =>
    new Map(
      [...hosts].map(([name, facts]): [string, HostFacts] => [
        name,
        { ...facts, listeners: [{ protocol: "tcp", address, port: 5407, program: "nats-server" }] },
      ]),
    );
  const hosts = listening(having(runningHosts(), ETH1, ETH2), "10.0.0.1");
  const stepsOn = (all: Hosts, rings: string[] | null) =>
    stepsLeft(clusterOn(all, { rings }), all).map((batch) =>
      batch.map(({ kind, host }) => `${kind} ${host}`).join(),
    );

  it("stay as they are without the option", () => {
    expect(stepsOn(hosts, null)).toEqual([]);
    expect(stepsOn(listening(withRings(hosts, [ONE]), "*"), null)).toEqual([]);
  });

  it("gain one by a commit, and then by a rolling restart of one host at a time", () => {
    const restarts = ["restart a", "restart b", "restart c"];
    expect(stepsOn(hosts, [ONE])).toEqual(["rings a", ...restarts]);
    expect(clusterOn(hosts, { rings: [ONE] }).replaces?.digest).toBe(
      revisionDigest(hosts.get("a")?.file ?? ""),
    );
    expect(stepsOn(withRings(hosts, [ONE]), [ONE])).toEqual(restarts);
    expect(stepsOn(listening(withRings(hosts, [ONE]), "*"), [ONE])).toEqual([]);
  });

  it("lose those that are not named, and keep the order of the others", () => {
    const three = withRings(hosts, [ONE, TWO]);
    expect(clusterOn(three, { rings: [TWO, ONE] }).replaces).toBeUndefined();
    expect(addressesOf(clusterOn(three, { rings: [TWO] }))[0]).toBe("10.0.0.1 10.2.0.1");
    expect(addressesOf(clusterOn(withRings(three, [TWO]), { rings: [ONE, TWO] }))[0]).toBe(
      "10.0.0.1 10.2.0.1 10.1.0.1",
    );
    expect(clusterOn(three, { rings: [] }).document).toBe(hosts.get("a")?.file);
  });

  it("take in a host that has joined with only ring 0", () => {
    const partly = withRings(withInterface(runningHosts(), ETH1, ["a", "b"]), [ONE]);
    expect(addressesOf(clusterOn(withInterface(partly, ETH1, ["c"]), { rings: [ONE] }))[2]).toBe(
      "10.0.0.3 10.1.0.3",
    );
  });

  it("are not changed while another program has the port of the bus on some address", () => {
    const b = hosts.get("b") as HostFacts;
    const other = { protocol: "tcp" as const, address: "10.2.0.2", port: 5407, program: "nc" };
    const taken = new Map(hosts).set("b", { ...b, listeners: [...b.listeners, other] });
    expect(evaluateSpec({ ...SPEC, rings: [ONE] }, taken)).toMatchObject({
      cluster: null,
      findings: [{ code: "PORT_TAKEN", host: "b" }],
    });
  });

  it("are not changed unless all hosts are named and run", () => {
    const two = { ...SPEC, hosts: SPEC.hosts.slice(0, 2), rings: [ONE] };
    expect(evaluateSpec(two, hosts).cluster).toBeNull();
    const stopped = new Map(hosts).set("c", { ...(hosts.get("c") as HostFacts), units: stockHost(3).units });
    expect(evaluateSpec({ ...SPEC, rings: [ONE] }, stopped)).toMatchObject({
      cluster: null,
      findings: [{ host: "c", isFatal: true }],
    });
  });
});
