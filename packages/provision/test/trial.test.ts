import { describe, expect, it } from "vitest";
import { evaluateSpec, freePorts, portsOf } from "../src/index.ts";
import { interfaceOf, SPEC, stockHosts } from "./hosts.ts";

const TRIAL = { ...SPEC, address: null, service: null, ports: [] };

/** libvirt's bridge and a storage network come before the network of the default route. */
function hostsWithNetworks(names?: string[]) {
  const hosts = stockHosts(names);
  for (const [index, { interfaces }] of [...hosts.values()].entries())
    interfaces.unshift(
      interfaceOf("virbr0", "192.168.122.1/24", { kind: "bridge" }),
      interfaceOf("storage", `10.9.0.${index + 1}/24`),
    );
  return hosts;
}

describe("a cluster without an address", () => {
  it.each([
    [
      ["a", "b"],
      ["10.0.0.1", "10.0.0.2"],
    ],
    [
      ["root@10.9.0.1", "10.9.0.2"],
      ["10.9.0.1", "10.9.0.2"],
    ],
  ])("of %j uses %j", (names, addresses) => {
    const { cluster } = evaluateSpec(
      { ...TRIAL, hosts: names.map((name) => ({ name, isVoter: false })) },
      hostsWithNetworks(names),
    );
    expect(cluster?.config).toMatchObject({
      clusterIps: [],
      nodes: addresses.map((address) => ({ addresses: [address] })),
    });
  });

  it("is refused if the hosts have only libvirt's bridge in common", () => {
    const hosts = hostsWithNetworks();
    hosts.get("b")?.interfaces.splice(1);
    expect(evaluateSpec(TRIAL, hosts)).toMatchObject({
      cluster: null,
      findings: [{ code: "INTERFACE_MISSING" }],
    });
  });

  it("takes the next free ports beside corosync", () => {
    const hosts = stockHosts();
    for (const { units, listeners } of hosts.values()) {
      units["corosync"] = { isThere: true, isActive: true, isEnabled: true };
      listeners.push({ protocol: "udp", address: "0.0.0.0", port: 5415, program: "corosync" });
    }
    const { cluster } = evaluateSpec({ ...TRIAL, clusterPorts: freePorts([...hosts.values()]) }, hosts);
    expect(cluster && portsOf(cluster.config)).toEqual({ heartbeats: 5425, routes: 5427 });
  });
});
