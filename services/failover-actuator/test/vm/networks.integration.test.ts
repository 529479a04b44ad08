import { type Network, type Peer, receivedCode } from "@quorate/contracts";
import { type Carrier, readDefinition } from "@quorate/host";
import { describe, expect, it } from "vitest";
import { Networks } from "../../src/vm/watchers/networks.ts";
import { idleLoop, recordOf, reportOf } from "./support/idle-loop.ts";
import { configFor, definitionOf, nodeOf } from "./support/vm-site.ts";

const peersWith = (networks: Network[], links: Peer["links"] = []) => ({
  ...{ stampUs: 1, node: 2, bootId: "0123456789abcdef", incarnation: 1, patience: 1, networks },
  peers: [
    {
      ...{ node: 4, state: "joined" as const, sinceUs: 1, lastHeardUs: 1, bootId: null, incarnation: 1 },
      ...{ config: null, links, reason: { code: receivedCode("JOINED"), message: "" } },
    },
  ],
});
const network = (sides: number[][]): Network => ({
  ...{ device: "vmbr0", addresses: [], ring: 0, sides, unknown: [] },
});

const UNUSED = { withdraw: () => {}, logFailure: () => {}, carrier: { inspect: async () => "up" as const } };

function networks(watched: string[][] = [], carrier: Carrier = UNUSED.carrier) {
  const vmLoop = idleLoop([recordOf("vm1")]);
  const xml = definitionOf("vm1", 1);
  const known = { digest: "", xml, parsed: readDefinition(xml, "vm1", []) };
  const nodes = [nodeOf(2), nodeOf(4, { addresses: ["10.0.0.4", "10.1.0.4"] })];
  const config = configFor([], { nodes });
  return {
    vmLoop,
    networks: new Networks({
      ...UNUSED,
      carrier,
      vmLoop,
      definitions: { peek: () => known },
      config: () => config,
      watch: (devices) => watched.push([...devices]),
    }),
  };
}

describe("a host's networks", () => {
  it("count as lost, with their VMs, while only the other hosts reach each other on them", () => {
    const { vmLoop, networks: seen } = networks();
    seen.onPeers(peersWith([network([[4, 8], [2]])]));
    expect(vmLoop.host.network).toEqual({ gone: ["vmbr0"], cutOff: { vm1: ["vmbr0"] }, used: ["vmbr0"] });
    seen.onPeers(peersWith([network([[2, 4, 8]])]));
    expect(vmLoop.host.network).toEqual({ gone: [], cutOff: {}, used: ["vmbr0"] });
  });

  it.each([
    ["the same bridge", "vmbr0", { vm1: ["vmbr0"] }],
    ["another bridge", "vmbr1", {}],
    ["an unknown bridge", undefined, {}],
  ])("are compared for a VM on a libvirt network that the others map to %s", (_name, theirs, cutOff) => {
    const vmLoop = idleLoop([recordOf("vm1")]);
    const xml = definitionOf("vm1", 1);
    const parsed = readDefinition(xml, "vm1", []);
    const nics = parsed.nics.map((nic) => ({ ...nic, network: "lan" }));
    new Networks({
      vmLoop,
      definitions: { peek: () => ({ digest: "", xml, parsed: { ...parsed, nics } }) },
      config: () => configFor([2, 4, 8]),
      bridgeOf: (_network, node) => ([4, 8].includes(node) ? theirs : "vmbr0"),
      watch: () => {},
      ...UNUSED,
    }).onPeers(peersWith([network([[4, 8], [2]])]));
    expect(vmLoop.host.network.cutOff).toEqual(cutOff);
  });

  it("are named as each host maps a VM's libvirt network, whatever its definition says", () => {
    const bridges: Record<number, string> = { 2: "br2", 4: "br2", 6: "br2", 8: "br8" };
    const { nics } = readDefinition(definitionOf("vm1", 1), "vm1", []);
    const loss = new Networks({
      vmLoop: idleLoop([]),
      definitions: { peek: () => undefined },
      config: () => configFor([2, 4, 6, 8]),
      bridgeOf: (_network, node) => bridges[node],
      watch: () => {},
      ...UNUSED,
    }).lossFor(
      nics.map((nic) => ({ ...nic, network: "lan" })),
      4,
      [{ ...network([[2, 6, 8], [4]]), device: "br2" }],
    );
    expect(loss).toEqual({ used: ["br2"], cutOff: ["br2"], cutOffAs: { 8: ["br8"] } });
  });

  it.each([
    ["bridge", ["vmbr0"], ["vmbr0"]],
    ["direct", ["vmbr0"], ["vmbr0"]],
    ["bridge (openvswitch)", ["vmbr0"], []],
    ["user", [], []],
  ])(
    "are watched for a NIC of the kind %s as %j, and lost with their carrier as %j",
    (kind, used, cutOff) => {
      const loss = networks().networks.lossFor([{ kind, source: "vmbr0" }], 2, [], ["vmbr0"]);
      expect(loss).toMatchObject({ used, cutOff });
    },
  );

  it("are watched if any host has a VM on them and they carry no cluster address, until membership complies", () => {
    const watched: string[][] = [];
    const { vmLoop, networks: seen } = networks(watched);
    seen.onPeers(peersWith([]));
    expect(watched).toEqual([["vmbr0"]]);
    seen.onPeers(peersWith([network([[2, 4]])]));
    expect(watched).toHaveLength(1);
    seen.onPeers(peersWith([{ ...network([[2, 4]]), addresses: ["10.0.0.100"] }]));
    expect(watched).toHaveLength(1);
    const report = { ...reportOf(4, []), bridges: ["vmbr3"] };
    vmLoop.toMaster({ kind: "report", report });
    seen.onPeers(peersWith([network([[2, 4]])]));
    expect(watched[1]).toEqual(["vmbr0", "vmbr3"]);
  });

  it("count as lost without a carrier, but only while the host lacks ring 0", async () => {
    const { vmLoop, networks: seen } = networks([], { inspect: async () => "down" });
    const link = (ring: number, works: boolean) => ({ ring, hears: works, heard: works, lossPercent: 0 });
    seen.onPeers(peersWith([], [link(0, true), link(1, true)]));
    seen.onPeers(peersWith([], [link(0, false), link(1, true)]));
    await expect.poll(() => vmLoop.host.network.cutOff).toEqual({ vm1: ["vmbr0"] });
    seen.onPeers(peersWith([], [link(0, true), link(1, true)]));
    expect(vmLoop.host.network).toEqual({ gone: [], cutOff: {}, used: ["vmbr0"] });
  });

  it("carry a live migration over the lowest ring that works in both directions", () => {
    const { networks: seen } = networks();
    expect(seen.migrationAddress(4)).toBe("10.0.0.4");
    const link = (ring: number, heard: boolean) => ({ ring, hears: true, heard, lossPercent: 0 });
    seen.onPeers(peersWith([], [link(0, false), link(1, true)]));
    expect(seen.migrationAddress(4)).toBe("10.1.0.4");
    expect(seen.migrationAddress(9)).toBeNull();
  });
});
